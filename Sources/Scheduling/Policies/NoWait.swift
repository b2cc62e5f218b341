import Model

extension StealPolicy {
    /// No wait.
    static let none = StealPolicy("none", NoWait())
}

/// No wait: every node asks at once, whatever its load.
struct NoWait: StealRule {
    /// All nodes are alike.
    var candidates: UInt32? { nil }
    /// None.
    var longestWait: Duration { .zero }

    /// Nothing, and nothing is drawn.
    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration { .zero }
}
