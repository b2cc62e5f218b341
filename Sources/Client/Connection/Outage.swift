/// Measures for how long requests have failed, in waking time from the first failure.
///
/// The wait for that failure does not count, or no time might be left to try another node.
struct Outage {
    /// How long a command goes on asking when no node answers.
    static let lengthMax: Duration = .seconds(60)

    private var start: Duration?

    var hasBegun: Bool { start != nil }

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

    /// Notes that a node has answered.
    mutating func end() { start = nil }
}
