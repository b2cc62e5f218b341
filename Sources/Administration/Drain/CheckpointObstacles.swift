import Execution
import Gossip
import Messaging
import Model
import Table

/// Finds why stopping a task now would lose work: its checkpoint cannot be stored or copied.
struct CheckpointObstacles {
    let table: TaskTable
    let membership: Membership

    /// The checkpoint failures that keep a drain from moving a task.
    ///
    /// Other failures are the program's fault, or clear up when it exits.
    private static let causes: Set<CheckpointFailure.Cause> = [
        .noSpace, .tooLarge, .failed, .timedOut, .notCopied,
    ]

    /// Why the attempt's last checkpoint is not on two disks, or why its next one would not be.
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
