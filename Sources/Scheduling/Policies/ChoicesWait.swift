import Model

extension StealPolicy {
    /// Few candidates for each task, the least loaded first.
    package static func dChoices(
        d: UInt32 = 2, late: Duration = .milliseconds(200), _ tuning: StealTuning = .standard
    ) -> StealPolicy {
        StealPolicy("dChoices", ChoicesWait(d: d, late: late, tuning: tuning))
    }
}

/// Only `d` candidates per task wait in proportion to their load; the others wait for `late` on
/// top of it.
///
/// Source: Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing" (1996).
struct ChoicesWait: StealRule {
    /// How many candidates a task has; 1 or more.
    var d: UInt32
    /// How much longer the others wait; 0…10 s.
    var late: Duration
    /// The numbers of the wait; its ranks do not count.
    var tuning: StealTuning

    /// So many.
    var candidates: UInt32? { d }
    /// That of a full candidate.
    var longestWait: Duration { tuning.longestWait }

    /// None for those who are chosen.
    func shortestWait(lag: Double) -> Duration { lag < 1 ? .zero : late }

    /// By load, and late for those who are not chosen.
    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration {
        tuning.wait(at: offer.load, lag: 0, using: &generator)
            + (offer.rank == 0 ? .zero : late)
    }
}
