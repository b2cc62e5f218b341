/// Decides when to print a "waiting for" notice about a slow host.
struct WaitNotice {
    /// The text after "waiting for".
    let subject: String
    /// When the next "waiting for" notice is due.
    private(set) var due: ContinuousClock.Instant
    private let start: ContinuousClock.Instant

    static let quietTime: Duration = .seconds(5)
    static let interval: Duration = .seconds(30)

    init(for subject: String, at now: ContinuousClock.Instant = .now) {
        (self.subject, start, due) = (subject, now, now + Self.quietTime)
    }

    /// The line to show, if one is due.
    mutating func line(at now: ContinuousClock.Instant = .now) -> String? {
        guard now >= due else { return nil }
        due = now + Self.interval
        return "waiting for \(subject) (\((now - start).components.seconds) s)"
    }
}
