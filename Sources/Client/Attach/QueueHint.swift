import ControlAPI
import Model
import NIOHTTP1

/// Tells the user of an attached run why nothing happens yet.
enum QueueHint {
    /// How long a task may wait for a node before its user is told where to look.
    private static let delay: Duration = .seconds(5)

    /// Watches a task that was just submitted, until it starts or the returned task is canceled.
    static func begin(for task: String, hasParents: Bool, _ connection: Connection)
        -> Task<Void, Never>
    {
        Task { try? await watch(task, hasParents: hasParents, connection) }
    }

    /// Which parent a task waits for; `nil` if it waits for none.
    static func awaited(by task: TaskView) -> String? {
        let open = (task.dependencies ?? []).filter { !$0.met }
        guard !task.isTerminal, let first = open.first else { return nil }
        let otherCount = Set(open.map(\.task)).count - 1
        return "waiting for task \(first.task) to \(first.awaitedEnd)"
            + (otherCount > 0 ? ", and for \(otherCount) more; see: client status \(task.id)" : "")
    }

    private static func watch(_ task: String, hasParents: Bool, _ connection: Connection)
        async throws
    {
        func look() async throws -> TaskView {
            try await connection.ask(.GET, APIPaths.task(task), as: TaskView.self)
        }
        var told: String?
        while hasParents, let text = awaited(by: try await look()) {
            if text != told { Output.error("client: \(text)") }
            told = text
            try await Task.sleep(for: delay)
        }
        try await Task.sleep(for: delay)
        if let start = WallTime(api: try await look().spec?.notBefore), start + delay > .now {
            try await Task.sleep(for: start + delay - .now)
        }
        guard try await look().state == "queued" else { return }
        Output.error("client: no node has claimed the task yet; see: client why \(task)")
    }
}

extension DependencyStatusView {
    /// What the parent must do, as a verb.
    var awaitedEnd: String { ["success": "complete", "failure": "fail"][condition] ?? "end" }
}
