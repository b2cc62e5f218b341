import Model

/// How much computing time a validation gets.
package enum ValidationScale: String, Hashable, Sendable, CaseIterable {
    /// Takes seconds in a debug build, and measures only some rows, with wide confidence intervals.
    case small
    /// Takes minutes in a release build, and measures all rows, with narrow confidence intervals.
    case full
}

/// Deliberate errors in a model; validation must catch each.
package enum ModelMutation: String, Hashable, Sendable, CaseIterable {
    /// Run times do not vary.
    case servesEvenly
    /// Sampling probes one worker instead of several.
    case asksOne
    /// Idle workers never steal.
    case stealsNothing
    /// Late binding is replaced by immediate placement.
    case bindsEarly
    /// Sites ignore the replies to their pushes.
    case hearsNothing
    /// No message is lost in the case that measures the effect of a loss.
    case losesNothing
    /// Each member gossips to two others per round instead of one.
    case tellsTwo
    /// Members are probed every second period instead of every period.
    case probesLate
    /// A claim is seen after twice the latency.
    case seesLate
    /// The oldest task starts first, whoever submitted it.
    case ignoresShares
}

/// One published figure, and our measurement of it.
package struct ValidationRow: Sendable {
    /// How the measurement compares with the published figure.
    package enum Verdict: String, Sendable {
        /// The published figure lies in the interval.
        case met
        /// The published figure lies outside the interval.
        case missed
        /// The interval is too wide to say anything.
        case vague
    }

    /// What is measured, and under which parameters.
    package var name: String
    /// The published figure.
    package var published: Double
    /// The published figure's own error: its rounding, or the error of an asymptotic formula.
    package var tolerance: Double
    /// What was measured.
    package var ours: Estimate
    /// The widest confidence interval that still gives a verdict: its half-width, as a share of the
    /// published figure.
    package var widthMax: Double

    /// Makes a row; `widthMax` is a twentieth unless given.
    package init(
        _ name: String, published: Double, tolerance: Double, ours: Estimate,
        widthMax: Double = 0.05
    ) {
        self.name = name
        self.published = published
        self.tolerance = tolerance
        self.ours = ours
        self.widthMax = widthMax
    }

    /// The interval that must hold the published figure.
    package var interval: ClosedRange<Double> {
        let width = ours.halfWidth + tolerance
        return ours.mean - width...ours.mean + width
    }

    /// Whether the published figure is reproduced.
    package var verdict: Verdict {
        let width = ours.halfWidth + tolerance
        if (published - ours.mean).magnitude > width { return .missed }
        return width <= widthMax * published.magnitude ? .met : .vague
    }
}

/// Published figures that come from one model.
package struct ValidationCase: Sendable {
    /// The case's name for `--only`.
    package var name: String
    /// Who published the figures.
    package var source: String
    /// The part of the production core or harness that is measured.
    package var drives: String
    /// Measures the case's rows; a mutation makes the model wrong on purpose.
    package var run: @Sendable (ValidationScale, ModelMutation?) -> [ValidationRow]
}

/// Validates the harness by reproducing published figures.
package enum Validation {
    /// The confidence level: one correct row in a thousand is reported as missed.
    package static let confidence = 0.999

    /// All cases, in the order of the table.
    package static let cases: [ValidationCase] = [
        erlang, supermarket, finiteSupermarket, stealing, rumours, tablePush, gossipRounds,
        detection, sparrow, claimRace, dominantResourceFairness,
    ]

    /// Estimates one number from `count` runs with different seeds.
    static func replicate(
        _ count: Int, seed: UInt64, runsCompared: Int? = nil, _ measure: (UInt64) -> Double
    ) -> Estimate {
        var seeds = SeededGenerator(seed: seed)
        return Estimate(
            samples: (0..<count).map { _ in measure(seeds.next()) }, confidence: confidence,
            runsCompared: runsCompared)
    }

    /// Estimates several numbers from `count` runs with different seeds.
    static func replicateAll(
        _ count: Int, seed: UInt64, runsCompared: Int? = nil, _ measure: (UInt64) -> [Double]
    ) -> [Estimate] {
        var seeds = SeededGenerator(seed: seed)
        let runs = (0..<count).map { _ in measure(seeds.next()) }
        return (runs.first ?? []).indices.map { place in
            Estimate(
                samples: runs.map { $0[place] }, confidence: confidence,
                runsCompared: runsCompared)
        }
    }
}
