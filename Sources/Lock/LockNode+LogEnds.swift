import Model
import Raft

/// Ends of logs: who starts asks how far the voters' own logs go, and elects nobody behind that.
///
/// A floor is signed once its entries are committed, and may never have left its leader. The
/// voters' logs hold those entries in any case. They may also hold some that nobody has committed:
/// so what they say proves nothing about this node's disk, is not written down, and counts for a
/// lease after the start at most. Who lies, or dies with the longest log, holds nobody up longer.
extension LockNode {
    /// Tells a node how far this node's log goes, if it could lead with it.
    ///
    /// What is not on disk yet counts too: whoever asks may have confirmed it in an earlier life.
    mutating func tellLogEnd(
        to node: NodeID, via channel: Channel = .stream, at now: Instant,
        emit: (LockEffect) -> Void
    ) {
        guard engine.mayCampaign, !isSilent else { return }
        send(.logEnd(engine.logEnd), to: node, via: channel, at: now, emit: emit)
    }

    /// Somebody tells how far its log goes.
    ///
    /// Any member may have become a voter since this node's log was written.
    mutating func heardLogEnd(_ end: RaftLogEnd, from sender: NodeID) {
        guard heedsMembersUntil != nil, voters.contains(sender) || members[sender] != nil else {
            return
        }
        furthestEnd = max(end, furthestEnd ?? end)
    }

    /// Whether this node's log ends before another voter's did when this node started.
    ///
    /// To hear a leader does not change that: it may be gone before its entries are here.
    var isOutdone: Bool {
        guard let furthestEnd, !configuration.mutation.isOn(.leadsBehind) else { return false }
        return engine.logEnd < furthestEnd
    }

    /// Whether a candidate may have this node's vote, as far as others' logs go.
    ///
    /// Once its own log is as long, the engine sees to it.
    func mayElect(_ end: RaftLogEnd) -> Bool {
        !isOutdone || furthestEnd.map { end >= $0 } ?? true
    }
}
