import Cluster
import NodeIO

/// What the driver has counted and timed since the daemon started.
struct DriverMetrics: Sendable {
    let counters: [Counter: UInt64]
    let stageTimes: [AttemptStage: DurationHistogram]
    let syncTimes: DurationHistogram
    /// How many event streams are open.
    let streamCount: Int

    func add(to text: inout PrometheusText) {
        for counter in Set(Counter.all).union(counters.keys).sorted() {
            text.counter(
                "magpie_\(counter.family)_total", counter.help,
                counter.reason.map { [("reason", $0)] } ?? [], counters[counter] ?? 0)
        }
        for stage in AttemptStage.allCases {
            text.histogram(
                stage.metric.name, stage.metric.help, stageTimes[stage] ?? stage.emptyHistogram)
        }
        text.histogram(
            "magpie_disk_sync_seconds", "Time to write and sync one database transaction.",
            syncTimes)
        text.gauge("magpie_event_streams", "Open client event streams.", count: streamCount)
    }
}

extension AttemptStage {
    var emptyHistogram: DurationHistogram {
        DurationHistogram(
            bounds: self == .claim ? DurationHistogram.shortBounds : DurationHistogram.longBounds)
    }

    fileprivate var metric: (name: String, help: String) {
        switch self {
        case .queue:
            (
                "magpie_task_queue_wait_seconds",
                "Time from when a task or array chunk could start to its first claim."
            )
        case .claim: ("magpie_task_claim_seconds", "Time from requesting a claim to its grant.")
        case .start:
            ("magpie_task_start_seconds", "Time from a granted claim to the program's start.")
        case .run: ("magpie_task_run_seconds", "Time from an attempt's start to its end.")
        }
    }
}
