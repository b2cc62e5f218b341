import Cluster
import ControlAPI
import Model
import Synchronization

/// The queue's length over the last day, in memory; older samples are coarser.
final class QueueHistory: Sendable {
    /// How far back the history reaches, in seconds.
    static let rangeSecondsMax = 86_400

    /// Tiers for the last 16 minutes, 4 hours and 24 hours; the driver samples every 2 s.
    private let series = Mutex(TieredSeries<QueueLength>(intervalsSeconds: [2, 30, 180]))

    /// Adds a sample.
    ///
    /// Each interval keeps its peak, so that a short burst shows at every scale.
    func record(_ length: QueueLength, at now: WallTime) {
        series.withLock {
            $0.add(length, at: now) {
                QueueLength(queued: max($0.queued, $1.queued), running: max($0.running, $1.running))
            }
        }
    }

    /// The samples of the last `seconds`, from the finest tier that covers them.
    func view(ofLast seconds: Double, at now: WallTime) -> QueueHistoryView {
        let start = WallTime(milliseconds: now.milliseconds - Int64(seconds * 1_000))
        let tier = series.withLock { $0.samples(from: start, to: now) }
        return QueueHistoryView(
            nowMilliseconds: now.milliseconds, intervalSeconds: tier.intervalSeconds,
            samples: tier.samples.map {
                QueueSampleView(
                    timeMilliseconds: $0.time.milliseconds, queued: $0.value.queued,
                    running: $0.value.running)
            })
    }
}
