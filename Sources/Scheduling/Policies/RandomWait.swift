import Model

extension StealPolicy {
    /// A policy with a uniformly random wait of at most `bound`.
    package static func random(upTo bound: Duration = .milliseconds(40)) -> StealPolicy {
        StealPolicy("random", RandomWait(bound: bound))
    }
}

/// A wait drawn uniformly from zero to a bound, whatever the load.
struct RandomWait: StealRule {
    /// The longest wait; 0…10 s.
    var bound: Duration

    var candidates: UInt32? { nil }
    var longestWait: Duration { bound }

    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration { generator.duration(upTo: bound) }
}
