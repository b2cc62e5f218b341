package import Model
import Raft

/// A disk that is found on another machine than the one on which its node had its last session, or
/// has joined.
///
/// It may be a copy, and the node it was copied from may go on voting: two machines would keep the
/// promises of one voter.
extension LockNode {
    /// Whether a node that starts from this disk here can't vote: it may be the copy of one that
    /// does, or is to.
    ///
    /// Who voted alone, or with nobody else, may have been moved, and nobody could take its place;
    /// it waits instead (`isQuietCopy`).
    package static func isCopyWithoutVote(
        _ image: DurableImage, of node: NodeID, on machine: MachineID,
        mutation: LockMutation? = nil
    ) -> Bool {
        guard !mutation.isOn(.votesAsCopy), isElsewhere(image, machine),
            let log = try? RaftImage(restoring: image)
        else { return false }
        return soleVoter(in: log) != node
    }

    /// Whether the only voter begins on another machine: the one that it was copied from may only
    /// stand still, and has a lease's time to wake up.
    static func isQuietCopy(
        _ image: DurableImage, _ log: RaftImage, of node: NodeID, on machine: MachineID
    ) -> Bool {
        isElsewhere(image, machine) && soleVoter(in: log) == node
    }

    /// Whether this disk had its last session on another machine, or became a member's there.
    package static func isElsewhere(_ image: DurableImage, _ machine: MachineID) -> Bool {
        guard machine != .unknown,
            let row = image.value(of: LockSessionRow.key, in: .session),
            let stored = try? LockSessionRow(decoding: row)
        else { return false }
        return stored.machine != .unknown && stored.machine != machine
    }

    /// Marks the disk as this machine's, before it has a session: once, and to be written with what
    /// first names the cluster.
    ///
    /// A copy without it would be taken for the node itself, and given a vote.
    package mutating func takeMachineMark() -> [DurableWrite] {
        guard needsMachineMark else { return [] }
        needsMachineMark = false
        let row = LockSessionRow(
            id: .none, leaseUntil: .zero, machine: machine, machineBoot: machineBoot)
        return [.put(.session, key: LockSessionRow.key, value: row.encoded)]
    }

    /// The only node that every set of voters in a log names.
    private static func soleVoter(in log: RaftImage) -> NodeID? {
        var sets = [log.snapshot.members]
        for case .members(let members) in log.entries.map(\.content) { sets.append(members) }
        let voters = Set(sets.flatMap { $0.voters + $0.outgoingVoters })
        return voters.count == 1 ? voters.first : nil
    }
}
