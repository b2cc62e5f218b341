import Model

/// The parameters of a steal delay that grows with an amount, such as the load.
package struct StealTuning: Hashable, Sendable {
    /// The wait at amount 1, such as on a node that the task would fill; 0…10 s.
    package var slope: Duration
    /// The random part of every wait, uniform from zero to this, 0…1 s; breaks ties of nodes that
    /// do not agree on their places.
    package var jitter: Duration
    /// How many nodes are first-rank candidates of a task, 1 or more.
    package var candidates: UInt32
    /// The delay from each rank of candidates to the next.
    ///
    /// A rank's candidates are spread evenly over it, so it should exceed `candidates` times the
    /// time to commit and replicate a claim. Each rank doubles the number of candidates, so that n
    /// nodes make about log₂(n / candidates) ranks.
    package var rankDelay: Duration

    /// Suits claims that take a few milliseconds: an idle node of a small cluster asks after
    /// about 2 ms; with n contenders, one rank's worth of them ask (`Docs/Fairness.md`).
    package static let standard = StealTuning(
        slope: .milliseconds(80), jitter: .milliseconds(2), candidates: 4,
        rankDelay: .milliseconds(20))

    /// Suits claims that take some 20 ms: sites that are a few milliseconds apart.
    ///
    /// Where they are farther apart, several candidates ask, and the lock decides as ever.
    static let wide = StealTuning(
        slope: .milliseconds(320), jitter: .milliseconds(8), candidates: 4,
        rankDelay: .milliseconds(160))

    /// The default tuning for a timing profile; all nodes of a cluster should use the same.
    static func usual(for profile: TimingProfile) -> StealTuning {
        switch profile {
        case .lan, .local: .standard
        case .wan: .wide
        }
    }

    /// Makes a tuning.
    package init(slope: Duration, jitter: Duration, candidates: UInt32, rankDelay: Duration) {
        self.slope = slope
        self.jitter = jitter
        self.candidates = candidates
        self.rankDelay = rankDelay
    }
}

extension StealTuning {
    /// The wait for `amount`, clamped to 0…1, at `lag` ranks behind the first candidate.
    func wait(
        at amount: Double, lag: Double, using generator: inout SeededGenerator
    ) -> Duration {
        slope * min(max(amount, 0), 1) + generator.duration(upTo: jitter) + rankDelay * lag
    }

    /// The longest wait of the first rank.
    var longestWait: Duration { slope + jitter + rankDelay }
}
