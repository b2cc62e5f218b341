import Console
package import ControlAPI
package import Model

/// Which part of a task's output is asked for.
package struct LogSelection {
    /// How many lines to show from the end of the log (`tail`), and which attempt's log to read.
    package var tail, attempt: UInt32?
    /// The rank whose output is read.
    package var rank: Int?
    /// `true` selects standard error, `false` standard output, and `nil` both.
    package var isError: Bool?
    /// Whether each line comes with its time.
    package var hasTimes = false
    /// The time range of the output.
    package var since, until: WallTime?
    /// Whether the node may shorten lines with `BriefLine`.
    var isBrief = false

    /// Selects everything.
    package init() {}

    func path(of task: String, follows: Bool, from cursor: String?) -> String {
        let parameters = [
            ("follow", "\(follows)"), ("tail", tail?.description),
            ("attempt", attempt?.description),
            ("rank", rank?.description), ("stream", isError.map { $0 ? "stderr" : "stdout" }),
            ("timestamps", hasTimes ? "true" : nil), ("since", since.map(Quantities.text)),
            ("until", until.map(Quantities.text)), ("from", cursor),
            ("brief", isBrief ? "true" : nil),
        ]
        let query = parameters.compactMap { name, value in value.map { "\(name)=\($0)" } }
        return "\(APIPaths.task(task))/logs?\(query.joined(separator: "&"))"
    }
}

/// Reads a task's output, each frame once, across disconnects and node restarts.
package struct LogFeed {
    /// The outcome of reading a task's output.
    package struct Ending {
        /// The task, if it has ended.
        package var task: TaskView?
        /// Why the rest of the output is missing.
        package var gap: String?
        /// Whether part of the log was lost before it could be read.
        package var hasGap = false
        /// Whether any output is missing.
        package var lacksOutput: Bool { hasGap || gap != nil }
    }

    private let connection: Connection
    private let task: String
    private let selection: LogSelection
    private(set) var cursor: String?
    private var absence = NodeAbsence()
    /// When the last log frame arrived or the connection last broke, whichever is later.
    private var lastOutput = WakingClock.now
    private var isGapTold = false
    private(set) var hasGap = false

    /// How long to keep retrying when an ended task's output is unavailable; long enough for a lost
    /// node to be declared dead.
    private static let outputAbsenceMax: Duration = .seconds(20)

    /// Prepares to read from the task with this whole ID.
    package init(of task: String, _ selection: LogSelection, _ connection: Connection) {
        (self.task, self.selection, self.connection) = (task, selection, connection)
    }

    /// Passes the log's frames to `take`; with `follows`, until the task ends.
    package mutating func read(follows: Bool, _ take: (LogFrame) throws -> Void) async throws
        -> Ending
    {
        while follows {
            do {
                if let ending = try await request(follows: true, take) { return ending }
            } catch let error as ServerError {
                if let ending = try await ending(without: error) { return ending }
            } catch let error where !(error is ClientFailure) {
                // Restart the wait, so that the next node gets the full timeout.
                lastOutput = WakingClock.now
                try absence.check(connection, task: task, after: error)
            }
            try await Task.sleep(for: Outage.pause)
        }
        return try await request(follows: false, take) ?? Ending(hasGap: hasGap)
    }

    /// Records a frame's cursor and whether output is missing; a new attempt resets `hasGap`.
    mutating func heed(_ frame: LogFrame) {
        if frame.hasGap == true { hasGap = true }
        if frame.isNewAttempt == true { hasGap = false }
        if let next = frame.cursor { cursor = next }
    }

    /// Reads one HTTP response of log frames; `nil` if it ends before the task's output does.
    private mutating func request(follows: Bool, _ take: (LogFrame) throws -> Void) async throws
        -> Ending?
    {
        let path = selection.path(of: task, follows: follows, from: cursor)
        let body = try await connection.stream(path, accept: APIPaths.frames)
        // The node was reachable until this response ended.
        defer { absence.noteSign() }
        // Buffer frames until one carries a cursor, so that none is shown twice after a reconnect.
        var held: [LogFrame] = []
        return try await connection.readFrames(in: body) { (frames: [LogFrame]) in
            lastOutput = WakingClock.now
            absence.noteReturn()
            for frame in frames {
                held.append(frame)
                let isLast = follows && (frame.end != nil || frame.isPast == true)
                guard frame.cursor != nil || isLast || !follows else { continue }
                for frame in exchange(&held, with: []) {
                    try take(frame)
                    heed(frame)
                }
                if isLast { return Ending(task: frame.end, hasGap: hasGap) }
            }
            return nil
        }
    }

    /// After reading a task's output has failed with `error`, checks whether the task has ended;
    /// `nil` means that the read should be retried.
    private mutating func ending(without error: ServerError) async throws -> Ending? {
        guard selection.attempt == nil, error.isPassing || error.code == .notFound else {
            throw error
        }
        let view: TaskView
        do {
            view = try await connection.task(task)
        } catch let second where second.isAway {
            try absence.check(connection, task: task)
            return nil
        }
        absence.noteSign()
        // A node that is only slow or overloaded will send the output later.
        let isWorthWaiting =
            error.code == .overloaded
            || error.code == .unavailable && WakingClock.now - lastOutput < Self.outputAbsenceMax
        if view.isTerminal, !isWorthWaiting { return Ending(task: view, gap: error.message) }
        if !isGapTold { Output.notice(error.message) }
        isGapTold = true
        return nil
    }
}
