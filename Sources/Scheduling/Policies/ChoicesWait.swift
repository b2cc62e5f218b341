import Model

extension StealPolicy {
    /// A policy that gives each task `d` candidate nodes, of which the least loaded asks first.
    package static func dChoices(
        d: UInt32 = 2, late: Duration = .milliseconds(200), _ tuning: StealTuning = .standard
    ) -> StealPolicy {
        StealPolicy("dChoices", ChoicesWait(d: d, late: late, tuning: tuning))
    }
}

/// A wait in proportion to the load, plus `late` for all but a task's `d` candidate nodes.
///
/// Source: Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing" (1996).
struct ChoicesWait: StealRule {
    /// How many candidate nodes a task has; 1 or more.
    var d: UInt32
    /// The extra steal delay of nodes that are not among a task's `d` candidates; 0…10 s.
    var late: Duration
    /// The steal delay's parameters; its `rankDelay` is unused, since `late` replaces it.
    var tuning: StealTuning

    var candidates: UInt32? { d }
    var longestWait: Duration { tuning.longestWait }

    /// The shortest steal delay: zero for a task's `d` candidate nodes, and `late` for the others.
    func shortestWait(lag: Double) -> Duration { lag < 1 ? .zero : late }

    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration {
        tuning.wait(at: offer.load, lag: 0, using: &generator)
            + (offer.rank == 0 ? .zero : late)
    }
}
