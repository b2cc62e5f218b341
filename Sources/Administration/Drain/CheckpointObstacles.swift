import Execution
import Gossip
import Messaging
import Model
import Table

/// Tells why stopping a task now would lose its work: its checkpoint could not be stored or copied.
struct CheckpointObstacles {
    let table: TaskTable
    let membership: Membership

    /// The other causes are the program's, or end when it is stopped.
    private static let causes: Set<CheckpointFailure.Cause> = [
        .noSpace, .tooLarge, .failed, .timedOut, .notCopied,
    ]

    /// What has kept this attempt's last checkpoint from two disks, or would keep its next one.
    func obstacle(for allocation: Allocation) -> CheckpointFailure? {
        guard allocation.spec.checkpoint != nil, allocation.phase == .running else { return nil }
        let attempt = allocation.claim.rank?.attempt ?? allocation.id.token
        let register = table.record(allocation.spec.kind.principal ?? allocation.id.task)?
            .knownCheckpoints
        if let warning = register?.warning, register?.note?.token == attempt,
            Self.causes.contains(warning.cause)
        {
            return warning
        }
        if let own = membership.member(membership.id), has(.diskFailing, own) {
            return CheckpointFailure(.noSpace)
        }
        // A store that is over its budget still takes some copies, as it may have shown.
        let wasCopied = register?.checkpoints.first?.token == attempt
        let hasKeeper = membership.members.contains { peer in
            peer.id != membership.id && (peer.state == .alive || peer.state == .suspect)
                && !has(.diskFailing, peer) && (wasCopied || !has(.blobStoreFull, peer))
        }
        return hasKeeper || membership.isLastMember
            ? nil : CheckpointFailure(.notCopied, detail: "the others are down or full")
    }

    private func has(_ trouble: NodeTrouble, _ member: MemberInfo) -> Bool {
        NodeTrouble.advertised(by: member.metadata)?.contains(trouble) == true
    }
}
