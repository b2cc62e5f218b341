import Model

/// How much computing time a validation gets.
package enum ValidationScale: String, Hashable, Sendable, CaseIterable {
    /// A quick validation of only some published figures, with wide confidence intervals; it takes
    /// seconds in a debug build.
    case small
    /// A full validation of all published figures, with narrow confidence intervals; it takes
    /// minutes in a release build.
    case full
}

/// Deliberate errors in a model; validation must catch each.
package enum ModelMutation: String, Hashable, Sendable, CaseIterable {
    /// A deliberate model error: all run times are equal.
    case servesEvenly
    /// A deliberate model error: the scheduler samples one worker instead of several.
    case asksOne
    /// A deliberate model error: idle workers never steal.
    case stealsNothing
    /// A deliberate model error: tasks are placed at once instead of by late binding.
    case bindsEarly
    /// A deliberate model error: sites ignore whether the receiver of a rumour already knew it.
    case hearsNothing
    /// A deliberate model error: the validation of message loss runs without losing any message.
    case losesNothing
    /// A deliberate model error: each member gossips to two others per round instead of one.
    case tellsTwo
    /// A deliberate model error: members are probed only every second period.
    case probesLate
    /// A deliberate model error: a claim takes twice as long to reach the other nodes.
    case seesLate
    /// A deliberate model error: the oldest task starts first, whatever its submitter's share.
    case ignoresShares
}

/// One published figure, and our measurement of it.
package struct ValidationRow: Sendable {
    /// How the measurement compares with the published figure.
    package enum Verdict: String, Sendable {
        /// The published figure lies in the measured interval.
        case met
        /// The published figure lies outside the measured interval.
        case missed
        /// The measured interval is too wide to confirm the published figure.
        case vague
    }

    /// What is measured, and under which parameters.
    package var name: String
    /// The published figure.
    package var published: Double
    /// The published figure's own error: its rounding, or the error of an asymptotic formula.
    package var tolerance: Double
    /// The simulator's estimate of the published figure.
    package var ours: Estimate
    /// The widest confidence interval that still gives a verdict: its half-width, as a share of the
    /// published figure.
    package var widthMax: Double

    /// Makes a row that compares a published figure with our estimate.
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

    /// The confidence interval widened by `tolerance`, which must contain the published figure.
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

/// A validation case: published figures and the model that must reproduce them.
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
    /// The confidence level: one correct measurement in a thousand fails validation by chance.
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
