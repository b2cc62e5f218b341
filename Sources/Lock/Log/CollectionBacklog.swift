import Model

/// The birth dots of collected tasks whose collection is not in the lock's log yet.
///
/// All voters and learners keep this backlog, because any of them may be the next leader.
struct CollectionBacklog: Sendable {
    /// The most dots buffered; any more are dropped, and the leader requests them again later.
    static let countMax = 65_536

    private var births: Set<BirthDot> = []
    private var hasOverflowed = false

    /// Buffers the dots that are not in `recorded`, up to `countMax`.
    mutating func add(_ dots: [BirthDot], recorded: BirthIntervals) {
        for dot in dots where !recorded.contains(dot) {
            guard births.count < Self.countMax else {
                hasOverflowed = true
                return
            }
            births.insert(dot)
        }
    }

    /// Removes the dots that an applied request has recorded.
    mutating func didApply(_ request: LockRequest) {
        for case .collect(let dots) in request.operations { births.subtract(dots) }
    }

    /// Clears the backlog, which was for an earlier generation's log.
    mutating func enterNewGeneration() { births = [] }

    /// The next `collect` operation to propose.
    ///
    /// If the backlog overflowed and is now empty, emits `askForCollected` to recover the dropped
    /// dots.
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
