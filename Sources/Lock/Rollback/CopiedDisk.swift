import Model
import Raft

/// Detects a disk whose node joined, or had its last session, on another machine.
///
/// Such a disk may be a copy whose original still votes. Two machines would then act as one voter.
enum CopiedDisk {
    /// Whether the disk was last used on another machine.
    static func isElsewhere(_ image: DurableImage, _ machine: MachineID) -> Bool {
        guard machine != .unknown,
            let row = image.value(of: LockSessionRow.key, in: .session),
            let stored = try? LockSessionRow(decoding: row)
        else { return false }
        return stored.machine != .unknown && stored.machine != machine
    }

    /// Whether the node must not vote, because its disk may be a copy of another running node's.
    static func mustNotVote(
        _ image: DurableImage, of node: NodeID, on machine: MachineID, mutation: LockMutation?
    ) -> Bool {
        guard !mutation.isOn(.votesAsCopy), isElsewhere(image, machine),
            let log = try? RaftImage(restoring: image)
        else { return false }
        return soleVoter(in: log) != node
    }

    /// Whether this node is the cluster's only voter, and its disk was last used on a different
    /// machine.
    ///
    /// The node keeps its vote, since no other could replace it. It first waits for one lease
    /// length, in case the original machine is only paused.
    static func isMovedSoleVoter(
        _ image: DurableImage, _ log: RaftImage, of node: NodeID, on machine: MachineID
    ) -> Bool {
        isElsewhere(image, machine) && soleVoter(in: log) == node
    }

    /// The voter, if all voter sets in the log name the same single node.
    private static func soleVoter(in log: RaftImage) -> NodeID? {
        var sets = [log.snapshot.members]
        for case .members(let members) in log.entries.map(\.content) { sets.append(members) }
        let voters = Set(sets.flatMap { $0.voters + $0.outgoingVoters })
        return voters.count == 1 ? voters.first : nil
    }
}
