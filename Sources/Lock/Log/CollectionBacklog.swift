import Model

/// The births of garbage-collected tasks that the log has not recorded yet.
///
/// Every member of the log keeps them, because any member may be the next leader.
struct CollectionBacklog: Sendable {
    /// How many births are remembered.
    ///
    /// Further tasks keep their entry until the leader asks again.
    static let countMax = 65_536

    private var births: Set<BirthDot> = []
    private var hasOverflowed = false

    /// Remembers the births that are not in `recorded`, as far as there is room.
    mutating func add(_ dots: [BirthDot], recorded: BirthIntervals) {
        for dot in dots where !recorded.contains(dot) {
            guard births.count < Self.countMax else {
                hasOverflowed = true
                return
            }
            births.insert(dot)
        }
    }

    /// Forgets the births that an applied request has recorded.
    mutating func didApply(_ request: LockRequest) {
        for case .collect(let dots) in request.operations { births.subtract(dots) }
    }

    /// Forgets the births that were meant for the log of an earlier generation.
    mutating func enterNewGeneration() { births = [] }

    /// Returns the next operation to propose.
    ///
    /// Once empty, asks again for births that found no room.
    mutating func nextOperation(
        recorded: BirthIntervals, emit: (LockEffect) -> Void
    ) -> LockOperation? {
        births = births.filter { !recorded.contains($0) }
        guard births.isEmpty else {
            return .collect(Array(births.sorted().prefix(LockOperation.dotsMax)))
        }
        if hasOverflowed {
            hasOverflowed = false
            emit(.askForCollected)
        }
        return nil
    }
}
