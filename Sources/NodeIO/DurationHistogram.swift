/// Counts durations in fixed buckets, as Prometheus reads them.
package struct DurationHistogram: Sendable {
    /// The buckets' inclusive upper bounds in seconds, rising; an overflow bucket follows.
    package let bounds: [Double]
    /// How many durations fell into each bucket.
    package private(set) var counts: [UInt64]
    /// All durations together, in seconds.
    package private(set) var sum = 0.0

    /// Bucket bounds for one disk write or network round trip.
    package static let shortBounds = [
        0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
    ]
    /// Bucket bounds for durations from 10 ms to a week.
    package static let longBounds = [
        0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1_800, 3_600,
        10_800, 21_600, 86_400, 604_800,
    ]

    /// Makes an empty histogram.
    package init(bounds: [Double]) {
        self.bounds = bounds
        counts = Array(repeating: 0, count: bounds.count + 1)
    }

    /// Counts one duration.
    package mutating func add(_ duration: Duration) {
        let seconds = duration / .seconds(1)
        counts[bounds.firstIndex { seconds <= $0 } ?? bounds.count] += 1
        sum += seconds
    }
}
