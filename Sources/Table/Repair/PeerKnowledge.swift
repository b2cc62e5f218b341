import CRDT
import Model

/// Tracks the local table revision up to which a peer has all changes.
///
/// Causal contexts too large for one message are compared and tracked bucket by bucket. On a busy
/// cluster two whole contexts are never equal, so waiting for a full match would block collection.
struct PeerKnowledge: Sendable {
    /// The progress of a partly compared bucket of dots.
    private struct Beginning {
        var next: Dot
        var revision: UInt64
    }

    /// The peer has all changes up to this local revision.
    private(set) var revision: UInt64 = 0
    /// For each bucket of dots, the local revision up to which the peer has all changes; empty
    /// until contexts are compared in parts.
    private var buckets: [UInt64] = []
    private var beginnings: [Int: Beginning] = [:]

    /// A lagging peer's persisted causal context, and since when it is unchanged.
    private struct Lag {
        var context: UInt64
        var since: Instant
        var isStall = false
    }

    private var lag: Lag?

    /// Whether the peer is alive but no longer persists changes.
    var isStalled: Bool { lag?.isStall == true }

    /// Notes that the peer's disk matches this node's at `revision`.
    mutating func agree(upTo revision: UInt64) {
        learn(upTo: revision)
        lag = nil
    }

    /// Notes that the peer's persisted context differs from this node's at `durableRevision`.
    ///
    /// Each comparison sends the peer what it lacks, so a context that stays unchanged for
    /// `TableConfiguration.stallWait` means that the peer's disk is stalled.
    ///
    /// - Returns: Whether this call detected the stall.
    mutating func differ(
        holding context: UInt64, from durableRevision: UInt64, at now: Instant
    ) -> Bool {
        guard let known = lag, known.context == context else {
            lag = Lag(context: context, since: now)
            return false
        }
        // A peer that has all of this node's saved changes is not stalled; the stall may be in this
        // node's own disk.
        guard !known.isStall, revision < durableRevision,
            now - known.since >= TableConfiguration.stallWait
        else { return false }
        lag?.isStall = true
        return true
    }

    /// Notes that the peer has all changes up to a revision.
    mutating func learn(upTo revision: UInt64) {
        self.revision = revision
        buckets = []
        beginnings = [:]
    }

    /// Notes that, among the dots in `lower...upper`, the peer has all changes up to `revision`.
    mutating func learn(from lower: Dot, through upper: Dot, upTo revision: UInt64) {
        if buckets.isEmpty {
            buckets = Array(repeating: self.revision, count: DotSet.bucketCount)
        }
        for number in DotSet.bucket(of: lower)...DotSet.bucket(of: upper) {
            let bucket = DotSet.bucket(number)
            let first = max(lower, bucket.lower)
            let last = min(upper, bucket.upper)
            var known = Beginning(next: first, revision: revision)
            if first > bucket.lower {
                guard let before = beginnings[number], before.next == first else { continue }
                known.revision = min(before.revision, revision)
            }
            if last == bucket.upper {
                buckets[number] = known.revision
                beginnings[number] = nil
            } else {
                known.next = last.successor
                beginnings[number] = known
            }
        }
        self.revision = buckets.min() ?? 0
    }
}
