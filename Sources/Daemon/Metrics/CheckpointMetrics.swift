import Model
import NodeIO

/// The outcomes of checkpoint requests since the daemon started.
struct CheckpointMetrics: Sendable {
    private var counts: [String: UInt64] = [:]
    private var storeTimes = DurationHistogram(bounds: DurationHistogram.longBounds)

    /// The values of the metric's `result` label, except failures that only the core detects.
    private static let results =
        ["stored", "unchanged"]
        + CheckpointFailure.Cause.allCases.filter { $0 != .notCopied && $0 != .timedOut }
        .map(\.rawValue)

    mutating func record(
        _ result: CheckpointResult, _ request: CheckpointRequest, after time: Duration
    ) {
        // Count a multi-rank checkpoint once: when its parts are merged, or on the rank that fails.
        switch (request.step, result) {
        case (.confirm, _), (.read, .stored): return
        default: break
        }
        let occasion = request.occasion
        switch result {
        case .stored, .storedWithRemark:
            counts["stored", default: 0] += 1
            storeTimes.add(time)
        case .unchanged: counts["unchanged", default: 0] += 1
        // An interrupted periodic checkpoint is not a failure: a final one follows.
        case .notStored(let failure) where failure.cause == .interrupted && occasion == .periodic:
            break
        case .notStored(let failure), .setAside(_, let failure):
            counts[failure.cause.rawValue, default: 0] += 1
        }
    }

    func add(to text: inout PrometheusText) {
        for result in Self.results {
            text.counter(
                "magpie_checkpoints_total", "Checkpoints that were due on this node, by result.",
                [("result", result)], counts[result] ?? 0)
        }
        text.histogram(
            "magpie_checkpoint_store_seconds",
            "Time from when a checkpoint was due until it was on this node's disk.", storeTimes)
    }
}
