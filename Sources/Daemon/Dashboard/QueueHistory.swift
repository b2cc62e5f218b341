import Cluster
import ControlAPI
import Model
import Synchronization

/// The queue's length over the last day, in memory; older samples are coarser.
final class QueueHistory: Sendable {
    /// Samples at one interval.
    private struct Tier {
        let intervalSeconds: Int
        var samples: [QueueSampleView] = []

        var spanSeconds: Int { intervalSeconds * QueueHistory.samplesMax }
    }

    /// How many samples each tier keeps.
    static let samplesMax = 480
    /// The longest time that is kept, in seconds.
    static let rangeSecondsMax = 86_400

    /// The last 16 minutes, 4 hours and 24 hours; the driver samples every 2 s.
    private let tiers = Mutex([2, 30, 180].map { Tier(intervalSeconds: $0) })

    /// Adds a sample.
    ///
    /// Each interval keeps its peak, so that a short burst shows at every scale.
    func record(_ length: QueueLength, at now: WallTime) {
        tiers.withLock { tiers in
            for index in tiers.indices { QueueHistory.add(length, to: &tiers[index], at: now) }
        }
    }

    /// The samples of the last `seconds`, from the finest tier that reaches so far.
    func view(ofLast seconds: Double, at now: WallTime) -> QueueHistoryView {
        let tier = tiers.withLock { tiers in
            tiers.first { Double($0.spanSeconds) >= seconds } ?? tiers[tiers.count - 1]
        }
        let start = now.milliseconds - Int64((seconds + Double(tier.intervalSeconds)) * 1_000)
        return QueueHistoryView(
            nowMilliseconds: now.milliseconds, intervalSeconds: tier.intervalSeconds,
            samples: tier.samples.filter { $0.timeMilliseconds > start })
    }

    private static func add(_ length: QueueLength, to tier: inout Tier, at now: WallTime) {
        let time = now.milliseconds - now.milliseconds % Int64(tier.intervalSeconds * 1_000)
        var sample = QueueSampleView(
            timeMilliseconds: time, queued: length.queued, running: length.running)
        // Later samples exist only if the clock was set back.
        while let last = tier.samples.last, last.timeMilliseconds >= time {
            tier.samples.removeLast()
            guard last.timeMilliseconds == time else { continue }
            sample.queued = max(sample.queued, last.queued)
            sample.running = max(sample.running, last.running)
        }
        if tier.samples.count == samplesMax { tier.samples.removeFirst() }
        tier.samples.append(sample)
    }
}
