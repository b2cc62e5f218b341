import Model

extension StealPolicy {
    /// A wait by chance, up to a bound.
    package static func random(upTo bound: Duration = .milliseconds(40)) -> StealPolicy {
        StealPolicy("random", RandomWait(bound: bound))
    }
}

/// A wait drawn evenly from zero to a bound, whatever the load.
struct RandomWait: StealRule {
    /// The longest wait; 0…10 s.
    var bound: Duration

    /// All nodes are alike.
    var candidates: UInt32? { nil }
    /// The bound.
    var longestWait: Duration { bound }

    /// Anything up to the bound.
    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration { generator.duration(upTo: bound) }
}
