import Model

/// Leader-only state: each member's replication progress, and pending requests.
struct RaftLeading: Sendable {
    /// The leader's record of one peer: how far their logs match, and which appends are in flight.
    struct Progress: Sendable {
        /// The index of the last entry that the follower has on disk.
        var matchIndex: UInt64 = 0
        /// The next entry to send.
        var nextIndex: UInt64
        /// Whether `nextIndex` is a guess, so only one append may be in flight.
        var isProbing = true
        /// For each unacknowledged append with entries, the index of its last entry.
        var inflight: [UInt64] = []
        /// The last heartbeat round that the member answered.
        var answeredRound: UInt64 = 0
        /// How many heartbeats have gone to the member since it last answered anything.
        var unansweredHeartbeats = 0
        /// The snapshot being sent: its log index, the bytes acknowledged so far, and the heartbeat
        /// round in which the latest part was sent.
        var snapshot: (index: UInt64, sentBytes: UInt64, round: UInt64)?

        /// After this many unanswered heartbeats, a member is sent only heartbeats.
        static let unansweredHeartbeatsMax = 8

        /// Whether the member seems down; replication resumes once it answers.
        var isSilent: Bool { unansweredHeartbeats > Progress.unansweredHeartbeatsMax }

        /// Whether the last snapshot part was lost, as shown by a reply to a later heartbeat round.
        var hasLostPart: Bool { snapshot.map { $0.round < answeredRound } ?? false }
    }

    /// A read that waits until a majority has confirmed the leader.
    struct Read: Sendable {
        var context: UInt64
        var index: UInt64
        /// The heartbeat round that can confirm this read: the first to begin after the read's
        /// request.
        var round: UInt64
    }

    /// A change of voters that waits for its learners to catch up.
    struct Change: Sendable {
        var voters: [NodeID]
    }

    var progress: [NodeID: Progress] = [:]
    /// The current heartbeat round; replies echo it.
    var round: UInt64 = 0
    /// When the last heartbeat round began, and for how long it said that the leader may be silent.
    var roundBegan: Instant
    var quiescence: Duration = .zero
    /// When the next heartbeat round must start, so that batched reads are confirmed in time.
    var roundDue: Instant?
    /// The first round of the current check-quorum period, which ends at `quorumDeadline`.
    var quorumRound: UInt64 = 0
    var quorumDeadline: Instant
    var reads: [Read] = []
    /// Reads that wait until an entry of this term is committed.
    var earlyReads: [UInt64] = []
    var change: Change?
    var transferTarget: NodeID?
    /// The log index of this term's first entry.
    var firstIndexOfTerm: UInt64
}
