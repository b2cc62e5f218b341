package import ControlAPI

/// Waits for several tasks at once.
///
/// Waiting for one after another could miss a result: a finished task is retained only for a while.
package struct TaskWaiter {
    let connection: Connection
    /// Those that have not ended, as far as is known, in the order in which they are asked for.
    private var open: [TaskView]
    /// The others; a failure for one that was dropped before its end was seen.
    private var ends: [String: Result<TaskView, ServerError>] = [:]

    /// When all of them are looked at again.
    private var due = ContinuousClock.now

    /// How long one request waits for an end, in seconds.
    private static let waitSecondsMax = 30

    /// Begins with the tasks as they were seen a moment ago.
    package init(of tasks: [TaskView], _ connection: Connection) {
        self.connection = connection.following(tasks)
        open = tasks
        for task in tasks { note(task, hasWaited: false) }
    }

    /// Waits until a task has ended, and notes what becomes of the others meanwhile.
    ///
    /// - Throws: `ServerError` when the node knows the task no more; what keeps it from answering,
    ///   when it stays away.
    package mutating func end(of id: String) async throws -> TaskView {
        while true {
            if let end = ends[id] { return try end.get() }
            try await Outage.outlast(upTo: connection.patience) { try await look() }
        }
    }

    /// Looks at each task that has not ended, and waits for the first of them.
    private mutating func look() async throws {
        let tasks = open
        if due <= .now {
            for task in tasks.dropFirst() { try await look(at: task.id, waiting: 0) }
            due = .now + .seconds(TaskWaiter.waitSeconds(for: open))
        }
        guard let first = tasks.first else { return }
        let left = (due - .now) / .seconds(1)
        try await look(at: first.id, waiting: max(1, Int(left.rounded(.up))))
    }

    private mutating func look(at id: String, waiting seconds: Int) async throws {
        do {
            let task = try await connection.task(
                id, waiting: seconds, timeout: .seconds(seconds + 30))
            note(task, hasWaited: seconds > 0)
        } catch let error as ServerError where error.code == .notFound {
            close(id, .failure(error))
        }
    }

    private mutating func note(_ task: TaskView, hasWaited: Bool) {
        // A request that waits also waits, within limits, for the copy of the outputs.
        let isCopying = task.unconfirmed && !task.allOutputs.isEmpty && !hasWaited
        // Only an array's last result tells whether all its files were stored.
        let lacksResults = task.unconfirmed && task.array != nil && task.spec?.files != nil
        if task.isTerminal, !isCopying, !lacksResults { close(task.id, .success(task)) }
    }

    private mutating func close(_ id: String, _ end: Result<TaskView, ServerError>) {
        open.removeAll { $0.id == id }
        ends[id] = end
    }

    /// How long the first task may be waited for: all others are looked at twice while they are kept.
    static func waitSeconds(for tasks: [TaskView]) -> Int {
        let shortest = tasks.dropFirst().compactMap(\.retainSeconds).min()
        return shortest.map { max(1, Int(min($0 / 2, Double(waitSecondsMax)))) } ?? waitSecondsMax
    }
}
