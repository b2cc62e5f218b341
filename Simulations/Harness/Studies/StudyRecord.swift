/// What is kept of one run of a study: a line of its results file.
package struct StudyRecord: Codable, Sendable {
    /// A task's time on a node.
    package struct Span: Hashable, Sendable {
        /// The number of the node.
        package var node: Int
        /// When the task started, in seconds since the first submission.
        package var start: Double
        /// When the task ended, in seconds since the first submission.
        package var end: Double
    }

    /// The key that identifies the run (`StudyTrial.key`).
    package var key: String
    /// The seed.
    package var seed: UInt64
    /// The measured values by name; measures that do not apply are missing.
    package var measures: [String: Double]
    /// For each distribution, by name, its values at the quantiles listed in `shares`.
    package var quantiles: [String: [Double]]
    /// Evenly spaced quantiles of the nodes' utilisation, in rising order.
    package var busyShares: [Double]
    /// The times at which load imbalance was sampled, in seconds since the first submission.
    package var times: [Double]
    /// The standard deviation of the nodes' load at each of `times`.
    package var deviations: [Double]
    /// When each task ran on each of the first few nodes; recorded only for a study's first seed.
    package var spans: [Span]
    /// The number of simulated events.
    package var events: Int

    /// The levels at which a distribution's quantiles are stored: 0 to 1 in steps of 1/200, with
    /// finer steps above 0.99.
    package static let shares: [Double] =
        (0..<198).map { Double($0) / 200 } + (0...20).map { 0.99 + Double($0) / 2_000 }
    /// The maximum number of points stored for a curve, whether its x axis is time or nodes; a plot
    /// could not show more.
    package static let pointsMax = 240
    /// How many nodes a timeline shows at most.
    package static let timelineNodesMax = 20
    /// How many executions are kept for timelines at most.
    package static let spansMax = 4_000
}

extension StudyRecord {
    /// Extracts what reports need from a run's result.
    ///
    /// - Parameters:
    ///   - key: `StudyTrial.key`.
    ///   - seed: The run's seed.
    ///   - result: The run's result.
    ///   - withSpans: Whether to keep spans for a timeline.
    package init(key: String, seed: UInt64, result: FairnessResult, withSpans: Bool) {
        self.key = key
        self.seed = seed
        measures = [:]
        for (measure, value) in result.measures { measures[measure.name] = value }
        quantiles = [:]
        for kind in StudyDistribution.allCases {
            let sorted = kind.values(of: result).sorted()
            guard !sorted.isEmpty else { continue }
            quantiles[kind.rawValue] = StudyRecord.shares.map {
                StudyRecord.rounded(Statistics.quantile($0, of: sorted))
            }
        }
        let shares = result.busyShares.sorted()
        let ranks = min(shares.count, StudyRecord.pointsMax)
        busyShares = (0..<ranks).map { rank in
            let place = ranks > 1 ? Double(rank) / Double(ranks - 1) : 0.5
            return StudyRecord.rounded(Statistics.quantile(place, of: shares))
        }
        let every = max(1, (result.imbalance.count / StudyRecord.pointsMax) + 1)
        let samples = stride(from: 0, to: result.imbalance.count, by: every).map {
            result.imbalance[$0]
        }
        times = samples.map { StudyRecord.rounded($0.seconds) }
        deviations = samples.map { StudyRecord.rounded($0.deviation) }
        let kept = result.timeline.filter { $0.node < StudyRecord.timelineNodesMax }
        spans = kept.prefix(withSpans ? StudyRecord.spansMax : 0).map {
            Span(
                node: $0.node, start: StudyRecord.rounded(Double($0.from) / 1e9),
                end: StudyRecord.rounded(Double($0.to) / 1e9))
        }
        events = result.span.events
    }

    /// Rounds to about six digits, which is enough for plots and keeps the files small.
    private static func rounded(_ value: Double) -> Double {
        guard value != 0, value.isFinite else { return value }
        var scale = 1.0
        while value.magnitude * scale < 1e5, scale < 1e12 { scale *= 10 }
        return (value * scale).rounded() / scale
    }
}

extension StudyRecord.Span: Codable {
    /// Reads `[node, start, end]`.
    package init(from decoder: any Decoder) throws {
        var fields = try decoder.unkeyedContainer()
        node = try fields.decode(Int.self)
        start = try fields.decode(Double.self)
        end = try fields.decode(Double.self)
    }

    /// Writes `[node, start, end]`, which is compact: a record has thousands.
    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.unkeyedContainer()
        try fields.encode(node)
        try fields.encode(start)
        try fields.encode(end)
    }
}

/// The per-task or per-job quantities whose distribution a study keeps.
package enum StudyDistribution: String, CaseIterable, Sendable {
    /// From submission to the start of the program, in seconds.
    case wait
    /// The time from submission to end, divided by the run time.
    case slowdown
    /// From submission of a job to the end of its last task, in seconds.
    case response

    /// A run's samples of this quantity: its waits, slowdowns or response times.
    func values(of result: FairnessResult) -> [Double] {
        switch self {
        case .wait: result.waits
        case .slowdown: result.slowdowns
        case .response: result.responses
        }
    }
}
