package import Model

/// How long a task waits before its next attempt: 1 s, doubled with each attempt, 60 s at most.
package enum RestartBackoff {
    /// The shortest wait between two attempts.
    package static let delayMin: Duration = .seconds(1)
    /// The longest wait between two attempts.
    package static let delayMax: Duration = .seconds(60)
    /// A run of at least this long resets the backoff to its minimum.
    private static let stableRunTime: Duration = .seconds(10)

    /// The shortest wait, doubled this many times, up to the longest.
    package static func delay(doublings: Int) -> Duration {
        min(delayMin * (1 << min(doublings, 6)), delayMax)
    }

    /// The wait after an attempt whose program ended.
    package static func delay(started: WallTime?, ended: WallTime, _ count: AttemptCount)
        -> Duration
    {
        let runTime = started.map { ended - $0 } ?? .zero
        guard runTime < stableRunTime else { return delayMin }
        return delay(doublings: max(0, Int(count.used) - 1))
    }

    /// The restart backoff, computed from the table, so that nodes don't ask the lock too early.
    package static func delay(before record: TaskRecord) -> Duration {
        guard record.state == .queued, let attempt = record.latestAttempt,
            attempt.phase == .failed || attempt.phase == .complete, let ended = attempt.ended
        else { return .zero }
        return delay(started: attempt.started, ended: ended, attempt.count)
    }

    /// The wait after a container could not be created, which does not count as an attempt.
    ///
    /// It doubles with each consecutive such failure, on any node.
    package static func delay(afterFailedCreation token: FencingToken, of record: TaskRecord?)
        -> Duration
    {
        let earlier = record?.attempts.filter { $0.token < token } ?? []
        let failures = earlier.reversed().prefix { $0.phase == .lost && $0.started == nil }
        return delay(doublings: failures.count)
    }
}
