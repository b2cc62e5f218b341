import Console
import Model
import OperatingSystem

/// Says when a job gets the signal of `--signal`, and when it reaches its time limit.
///
/// A user may change the limit at any time, so the timer reads it anew from the node's file.
struct JobTimer {
    /// What is due.
    enum Event: Equatable {
        /// Send this `JobSignal` request.
        case warning(request: Int32)
        case limit
    }

    /// How often the limit is read.
    private static let lookInterval: Duration = .seconds(1)

    private let path: String
    /// The warning's request, and how long before the limit it is sent.
    private let warning: (request: Int32, lead: Duration)?
    /// The limit in force.
    private(set) var limit: Duration?
    private var began = ContinuousClock.now
    /// The limit that the job was last warned of.
    private var warnedLimit: Duration?

    init(_ variables: Variables, path: String = TaskSpec.timeLimitFile) {
        self.path = path
        let limit = variables.number(.limit).map { Duration.seconds($0) }
        let parts = (variables[.warning] ?? "").split(separator: "@").compactMap { Int32($0) }
        warning = parts.count == 2 ? limit.map { (parts[0], $0 - .seconds(parts[1])) } : nil
        self.limit = limit
    }

    /// Starts the time over, as after a requeue.
    mutating func restart(at now: ContinuousClock.Instant = .now) {
        (began, warnedLimit) = (now, nil)
    }

    /// How long the job has run.
    var age: Duration { .now - began }

    /// Reads the limit, and returns what is due and when to look again.
    mutating func look(at now: ContinuousClock.Instant = .now) -> (
        due: Event?, next: ContinuousClock.Instant
    ) {
        if let milliseconds = Files.text(path).flatMap({ Int64($0) }) {
            limit = milliseconds > 0 ? .milliseconds(milliseconds) : nil
        }
        let next = now + Self.lookInterval
        guard let limit else { return (nil, next) }
        // A job that was warned and then got more time is warned again.
        if let warning, warnedLimit.map({ $0 < limit }) ?? true {
            let time = began + limit - warning.lead
            guard time <= now else { return (nil, min(next, time)) }
            warnedLimit = limit
            return (.warning(request: warning.request), now)
        }
        return began + limit <= now ? (.limit, next) : (nil, min(next, began + limit))
    }
}
