package import ControlAPI

/// Waits for several tasks at once.
///
/// Waiting for one after another could miss a result: a finished task is retained only for a while.
package struct TaskWaiter {
    let connection: Connection
    /// The tasks not yet seen to end, in polling order.
    private var open: [TaskView]
    /// The ended tasks by ID; an error for a task that was collected before its result was read.
    private var ends: [String: Result<TaskView, ServerError>] = [:]

    /// When the unfinished tasks are next polled.
    private var due = ContinuousClock.now

    /// The longest time that one long poll waits for a task to end, in seconds.
    private static let waitSecondsMax = 30

    /// Starts waiting for tasks whose status was just fetched.
    package init(of tasks: [TaskView], _ connection: Connection) {
        self.connection = connection.following(tasks)
        open = tasks
        for task in tasks { note(task, hasWaited: false) }
    }

    /// Waits until one task has ended, meanwhile recording the other awaited tasks that end.
    ///
    /// - Throws: `ServerError` if the node no longer has the task; the node's error after a long
    ///   outage.
    package mutating func end(of id: String) async throws -> TaskView {
        while true {
            if let end = ends[id] { return try end.get() }
            try await Outage.outlast(upTo: connection.patience) { try await look() }
        }
    }

    /// Polls the unfinished tasks, with a long poll for the first one.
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
        // If the outputs aren't replicated yet, wait for their copies with one long poll.
        let isCopying = task.unconfirmed && !task.allOutputs.isEmpty && !hasWaited
        // Wait for an array's last result, which shows whether all files were stored.
        let lacksResults = task.unconfirmed && task.array != nil && task.spec?.files != nil
        if task.isTerminal, !isCopying, !lacksResults { close(task.id, .success(task)) }
    }

    private mutating func close(_ id: String, _ end: Result<TaskView, ServerError>) {
        open.removeAll { $0.id == id }
        ends[id] = end
    }

    /// The timeout in seconds for long-polling the first of `tasks`.
    ///
    /// It is at most half of the other tasks' shortest retention time, so that none of them ends
    /// and is collected during the poll.
    static func waitSeconds(for tasks: [TaskView]) -> Int {
        let shortest = tasks.dropFirst().compactMap(\.retainSeconds).min()
        return shortest.map { max(1, Int(min($0 / 2, Double(waitSecondsMax)))) } ?? waitSecondsMax
    }
}
