import Cluster
import Model

/// The submitters' shares as each node knows them.
///
/// A node counts a claim or an end once the update has reached it. Nodes differ only in the last
/// few milliseconds of updates, so all older updates are summed in one common value.
struct DelayedShares {
    /// A task was claimed, or has ended.
    struct Change {
        var isClaim: Bool
        var demand: Resources
        var key: QueueKey
        /// When the task was claimed or ended, in nanoseconds.
        var time: Int64
        /// The ring position of the node that claimed or ended the task.
        var origin: Int
        /// When the origin node pushed the change.
        var told: Int64
        /// The index of the sample push in `NewsDelays` whose delays this change uses.
        var pattern: Int
    }

    private var settled: ClusterShares
    /// The claims and task ends that may not have reached every node yet, oldest first.
    private var recent: [Change] = []
    private let delays: NewsDelays

    init(capacity: Resources, delays: NewsDelays) {
        settled = ClusterShares(capacity: capacity)
        self.delays = delays
    }

    /// Adds a change that happens now.
    mutating func record(_ change: Change) {
        let known = recent.prefix { $0.told + delays.longest <= change.time }.count
        for old in recent[..<known] { settled.apply(old) }
        recent.removeFirst(known)
        recent.append(change)
    }

    /// The shares as the node at a ring position knows them; its own changes count at once.
    func view(from place: Int, at now: Int64) -> ClusterShares {
        var shares = settled
        for change in recent
        where change.origin == place
            || change.told + delays.delay(change.pattern, from: change.origin, to: place) <= now
        {
            shares.apply(change)
        }
        return shares
    }
}

extension ClusterShares {
    fileprivate mutating func apply(_ change: DelayedShares.Change) {
        if change.isClaim {
            claimed(change.demand, by: change.key, at: Instant(nanoseconds: change.time))
        } else {
            released(change.demand, by: change.key)
        }
    }
}
