import Model

extension StealPolicy {
    /// A policy under which the node with the fewest tasks per core asks first.
    package static func spread(_ tuning: StealTuning = .standard) -> StealPolicy {
        StealPolicy("spread", SpreadWait(tuning: tuning))
    }
}

/// A steal delay that grows with the node's number of tasks per core, whatever the tasks reserve.
///
/// Tasks thus spread evenly, so a node failure affects few of them, and wrong reservations do not
/// skew placement.
struct SpreadWait: StealRule {
    /// The steal delay's parameters: it is `slope / 2` at one task per core, and tends to `slope`.
    var tuning: StealTuning

    var candidates: UInt32? { tuning.candidates }
    /// An exclusive upper bound on any node's steal delay.
    var longestWait: Duration { tuning.longestWait }

    func shortestWait(lag: Double) -> Duration { tuning.rankDelay * lag }

    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration {
        let perCore = Double(offer.taskCount + 1) / max(offer.cores, 0.001)
        return tuning.wait(
            at: perCore / (1 + perCore), lag: offer.lag, using: &generator)
    }
}
