/// Measures for how long requests have failed, in waking time from the first failure.
///
/// The wait for that failure does not count, or no time might be left to try another node.
package struct Outage {
    /// How long a command goes on asking when no node answers.
    static let lengthMax: Duration = .seconds(60)

    /// How long a node may stay away before the user is told.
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

    /// Notes a failure, and throws it when the outage is too long.
    mutating func endure(_ failure: any Error, upTo limit: Duration = lengthMax) throws {
        guard noteFailure() < limit else { throw failure }
    }

    /// Repeats a request while its node is away, or with `whileBusy` also while that is overloaded.
    ///
    /// `onDelay` is called once, after `silentMax`. A `start` is when the outage is taken to begin.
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

    /// Notes that a node has answered.
    mutating func end() { start = nil }
}

extension Error {
    /// Whether it is that of a node that may be back soon, as after a restart.
    package var isAway: Bool { self is Unreachable || (self as? ServerError)?.code == .unavailable }
    /// The same, or that of a node that is busy.
    var isPassing: Bool { isAway || (self as? ServerError)?.code == .overloaded }
}
