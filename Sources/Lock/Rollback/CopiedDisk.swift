import Model
import Raft

/// Detects a disk that is on another machine than where its node joined or had its last session.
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

    /// Whether a node that starts from this disk must not vote, because its original may.
    static func mustNotVote(
        _ image: DurableImage, of node: NodeID, on machine: MachineID, mutation: LockMutation?
    ) -> Bool {
        guard !mutation.isOn(.votesAsCopy), isElsewhere(image, machine),
            let log = try? RaftImage(restoring: image)
        else { return false }
        return soleVoter(in: log) != node
    }

    /// Whether the only voter starts on another machine.
    ///
    /// It may have been moved, and no node could replace it, so it keeps its vote. But the original
    /// may only be paused, and gets one lease to wake up.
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
