package import Model

/// How much of the cluster each submitter holds, and how fast tasks are claimed, as one node sees it.
///
/// Source: Ghodsi et al., "Dominant Resource Fairness" (NSDI 2011).
package struct ClusterShares: Sendable {
    /// The cluster's total capacity for tasks.
    package var capacity: Resources
    private var usages: [String: HolderIndex.Usage] = [:]
    /// What all submitters hold together.
    private(set) var total = HolderIndex.Usage()
    private(set) var ageing = Ageing()
    /// The claims in the current period of `ratePeriod`, and in the one before.
    private var claims: (period: Int64, current: Int, previous: Int) = (0, 0, 0)

    private static let ratePeriod: Duration = .milliseconds(250)

    /// A cluster in which nobody holds anything.
    package init(capacity: Resources = .zero) {
        self.capacity = capacity
    }

    /// Some node has claimed a task; `now` must not go back.
    package mutating func claimed(_ resources: Resources, by key: QueueKey, at now: Instant) {
        usages[key.submitter, default: HolderIndex.Usage()].add(resources)
        total.add(resources)
        ageing.claimed(by: key, at: now)
        claims = claims(at: now)
        claims.current += 1
    }

    /// Subtracts a released task's resources from its submitter's share.
    package mutating func released(_ resources: Resources, by key: QueueKey) {
        guard let index = usages.index(forKey: key.submitter) else { return }
        usages.values[index].subtract(resources)
        total.subtract(resources)
        if usages.values[index].count == 0 { usages.remove(at: index) }
    }

    /// Corrects what one of a submitter's tasks reserves.
    mutating func replace(_ former: Resources, with resources: Resources, of key: QueueKey) {
        usages[key.submitter]?.subtract(former)
        usages[key.submitter]?.add(resources)
        total.subtract(former)
        total.add(resources)
    }

    /// The largest fraction of any resource of the cluster that a submitter's tasks reserve.
    package func share(of submitter: String) -> Double {
        usage(of: submitter).resources.dominantShare(of: capacity)
    }

    /// What each submitter's tasks reserve.
    var reserved: [String: Resources] { usages.mapValues(\.resources) }

    func usage(of submitter: String) -> HolderIndex.Usage {
        usages[submitter] ?? HolderIndex.Usage()
    }

    /// How many claims the cluster makes in `span`, at its recent rate.
    func claimCount(in span: Duration, at now: Instant) -> Double {
        let (_, current, previous) = claims(at: now)
        return Double(max(current, previous)) * (span / Self.ratePeriod)
    }

    private func claims(at now: Instant) -> (period: Int64, current: Int, previous: Int) {
        let period = now.nanoseconds / Self.ratePeriod.nanoseconds
        guard period > claims.period else { return claims }
        return (period, 0, period == claims.period + 1 ? claims.current : 0)
    }
}
