import Execution
import Gossip
import Messaging
import Model
import Table

/// Finds the reasons why a task's checkpoint cannot be stored or copied, in which case stopping the
/// task would lose work.
struct CheckpointObstacles {
    let table: TaskTable
    let membership: Membership

    /// The causes of checkpoint failure that keep a drain from moving a task.
    ///
    /// The remaining causes are the program's own fault, or disappear when the program exits.
    private static let causes: Set<CheckpointFailure.Cause> = [
        .noSpace, .tooLarge, .failed, .timedOut, .notCopied,
    ]

    /// Why the attempt's last checkpoint did not reach two disks, or why its next checkpoint would
    /// not; `nil` if there is no obstacle.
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
        // Look for a peer that can store a copy of the checkpoint. A peer with a full blob store
        // qualifies only if this attempt already has a checkpoint.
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
