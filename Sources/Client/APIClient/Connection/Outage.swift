/// Measures how long requests have been failing, on `WakingClock`, from the first failure.
///
/// The first request's own timeout is not counted, so that time remains to try another node.
package struct Outage {
    /// How long a command keeps retrying when no node answers.
    static let lengthMax: Duration = .seconds(60)

    /// How long a node may be unreachable before the user is told.
    package static let silentMax: Duration = .seconds(2)
    /// The pause before a request is repeated.
    static let pause: Duration = .milliseconds(200)

    private(set) var start: Duration?

    /// Notes a failure, and returns the outage's length.
    mutating func noteFailure(at now: Duration = WakingClock.now) -> Duration {
        let first = start ?? now
        start = first
        return now - first
    }

    /// Records a failure, and throws it if the outage has lasted longer than `limit`.
    mutating func endure(_ failure: any Error, upTo limit: Duration = lengthMax) throws {
        guard noteFailure() < limit else { throw failure }
    }

    /// Retries a request while its node is unavailable, and also while it is overloaded if
    /// `whileBusy` is set.
    ///
    /// `onDelay` is called once, when the outage has lasted `silentMax`. `start` is when the outage
    /// began.
    package static func outlast<Value>(
        upTo limit: Duration = lengthMax, from start: Duration? = nil, whileBusy: Bool = false,
        onDelay: () -> Void = {}, _ request: () async throws -> Value
    ) async throws -> Value {
        var (outage, isTold) = (Outage(start: start), false)
        while true {
            do {
                return try await request()
            } catch let error where whileBusy ? error.isPassing : error.isAway {
                try outage.endure(error, upTo: limit)
                if outage.noteFailure() > silentMax, !exchange(&isTold, with: true) { onDelay() }
            }
            try await Task.sleep(for: pause)
        }
    }

    /// Ends the outage, because a node has answered.
    mutating func end() { start = nil }
}

extension Error {
    /// Whether the error means that the node may be back soon, as after a restart.
    package var isAway: Bool { self is Unreachable || (self as? ServerError)?.code == .unavailable }
    /// Whether the error is transient: the node is unavailable or overloaded.
    var isPassing: Bool { isAway || (self as? ServerError)?.code == .overloaded }
}
