package import ControlAPI
import NIOHTTP1

/// Everything that `client top` shows, as one node reported it.
package struct TopSnapshot: Encodable, Sendable {
    /// The maximum number of running tasks to fetch.
    static let taskCountMax = 200

    /// Whether work can start.
    package var health: HealthView
    /// The nodes, and the tasks by state.
    package var overview: OverviewView
    /// The queue's length over time.
    package var history: QueueHistoryView
    /// Each submitter's queued tasks and reserved resources.
    package var shares: [ShareView]
    /// The running tasks and arrays that were submitted last, newest first.
    package var tasks: [TaskView]

    /// How many tasks and arrays are running, including those beyond `taskCountMax`.
    package var runningCount: Int {
        guard tasks.count == Self.taskCountMax else { return tasks.count }
        return max(tasks.count, overview.tasks[.running])
    }
}

extension TopSnapshot {
    /// Fetches the snapshot from a node.
    package init(from node: Connection) async throws {
        let running = [
            ("state", "running"), ("order", "newest"), ("stale", "true"),
            ("limit", "\(Self.taskCountMax)"),
        ]
        overview = try await node.call(.GET, APIPaths.overview)
        health = try await node.health()
        history = try await node.call(.GET, APIPaths.history)
        shares = try await node.call(.GET, APIPaths.shares)
        tasks = try await node.call(.GET, Connection.path(APIPaths.tasks, running))
    }
}
