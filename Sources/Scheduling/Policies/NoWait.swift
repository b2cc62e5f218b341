import Model

extension StealPolicy {
    /// A policy under which every node asks for a task at once.
    static let none = StealPolicy("none", NoWait())
}

/// No wait: every node asks at once, whatever its load.
struct NoWait: StealRule {
    var candidates: UInt32? { nil }
    var longestWait: Duration { .zero }

    func wait(
        for offer: StealOffer, using generator: inout SeededGenerator
    ) -> Duration { .zero }
}
