import Cluster
import Model

/// The submitters' resource shares as each node knows them.
///
/// A node accounts for a task's claim or end only once that update has reached the node. The nodes'
/// views differ only by the last few milliseconds of updates, so all older updates are summed in
/// one shared total.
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
        /// Selects which of the sampled pushes in `NewsDelays` supplies this change's delay to each
        /// node.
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

    /// The users' resource shares as seen by the node at ring position `place`.
    ///
    /// The node sees its own changes at once, and other nodes' changes after a delay.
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
