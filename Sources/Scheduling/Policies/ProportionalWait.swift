import Model

extension StealPolicy {
    /// A wait that grows with the load (the default).
    package static func proportional(_ tuning: StealTuning = .standard) -> StealPolicy {
        StealPolicy("proportional", ProportionalWait(tuning: tuning, shape: .linear))
    }

    /// A wait that grows with the square of the load.
    package static func quadratic(_ tuning: StealTuning = .standard) -> StealPolicy {
        StealPolicy("quadratic", ProportionalWait(tuning: tuning, shape: .quadratic))
    }

    /// A wait that grows with the load up to a share of the capacity.
    package static func capped(
        at share: Double = 0.5, _ tuning: StealTuning = .standard
    ) -> StealPolicy {
        StealPolicy("capped", ProportionalWait(tuning: tuning, shape: .capped(at: share)))
    }
}

/// A steal delay that grows with the node's stealing rank, and with its load after taking the task.
///
/// The first node in the task's candidate ring does not wait if it is idle.
struct ProportionalWait: StealRule {
    /// How the wait grows.
    enum Shape: Hashable, Sendable {
        /// The wait grows in proportion to the load.
        case linear
        /// The wait grows with the square of the load, so it barely differs at light loads.
        case quadratic
        /// The wait grows in proportion to the load up to this fraction, 0…1, and then stays level.
        case capped(at: Double)

        func amount(at load: Double) -> Double {
            switch self {
            case .linear: load
            case .quadratic: load * load
            case .capped(let share): min(load, share)
            }
        }
    }

    var tuning: StealTuning
    var shape: Shape

    var candidates: UInt32? { tuning.candidates }
    var longestWait: Duration { tuning.longestWait }

    func shortestWait(lag: Double) -> Duration { tuning.rankDelay * lag }

    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration {
        // A task's first-ranked node need not wait if it is idle: no node is a better choice.
        if offer.lag == 0, offer.taskCount == 0 { return .zero }
        return tuning.wait(
            at: shape.amount(at: offer.load), lag: offer.lag, using: &generator)
    }
}
