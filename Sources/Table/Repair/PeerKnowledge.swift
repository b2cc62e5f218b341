import CRDT
import Model

/// The local revision up to which a peer is known to have all changes.
///
/// A causal context that fits one page gives the revision at once. Larger ones are tracked per
/// bucket: under constant change two contexts are never equal, so waiting for equality would block
/// collection.
struct PeerKnowledge: Sendable {
    /// A bucket of dots whose first part has been compared.
    private struct Beginning {
        var next: Dot
        var revision: UInt64
    }

    /// The peer has all changes of this node up to this one.
    private(set) var revision: UInt64 = 0
    /// The peer's revision for each bucket of dots; empty until a partial comparison.
    private var buckets: [UInt64] = []
    private var beginnings: [Int: Beginning] = [:]

    /// The context that a lagging peer reports for its disk, and since when.
    private struct Lag {
        var context: UInt64
        var since: Instant
        var isStall = false
    }

    private var lag: Lag?

    /// Whether the peer is alive but no longer persists changes.
    var isStalled: Bool { lag?.isStall == true }

    /// The peer's disk holds the same changes as this node's, up to a revision.
    mutating func agree(upTo revision: UInt64) {
        learn(upTo: revision)
        lag = nil
    }

    /// Notes that the peer's persisted context differs from this node's at `durableRevision`.
    ///
    /// Every comparison sends a peer what it lacks. So however rarely nodes compare, only a stalled
    /// disk keeps one context for `TableConfiguration.stallWait`.
    ///
    /// - Returns: Whether the peer has stalled just now.
    mutating func differ(
        holding context: UInt64, from durableRevision: UInt64, at now: Instant
    ) -> Bool {
        guard let known = lag, known.context == context else {
            lag = Lag(context: context, since: now)
            return false
        }
        // If this node's own disk is the stalled one, the peer lacks nothing.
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

    /// Notes that the peer has the changes up to a revision whose dots are in `lower...upper`.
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
