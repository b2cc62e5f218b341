import ControlAPI
import NIOCore
import NIOHTTP1

/// Everything that `client top` shows, as one node reported it.
struct TopSnapshot: Encodable, Sendable {
    /// The most running tasks that are fetched.
    static let taskCountMax = 200

    var health: HealthView
    var overview: OverviewView
    var history: QueueHistoryView
    var shares: [ShareView]
    /// The running tasks and arrays that were submitted last, newest first.
    var tasks: [TaskView]

    /// How many tasks and arrays are running, including those beyond `taskCountMax`.
    var runningCount: Int {
        guard tasks.count == Self.taskCountMax else { return tasks.count }
        return max(tasks.count, overview.tasks["running"] ?? 0)
    }
}

extension TopSnapshot {
    /// Asks a node.
    init(from node: Connection) async throws {
        let running = [
            ("state", "running"), ("order", "newest"), ("stale", "true"),
            ("limit", "\(Self.taskCountMax)"),
        ]
        overview = try await node.askNewRoute(for: "report an overview") {
            try await node.ask(.GET, APIPaths.overview, as: OverviewView.self)
        }
        health = try await node.ask(.GET, APIPaths.clusterHealth, as: HealthView.self)
        history = try await node.ask(.GET, APIPaths.history, as: QueueHistoryView.self)
        shares = try await node.ask(.GET, APIPaths.shares, as: [ShareView].self)
        tasks = try await node.ask(
            .GET, Connection.path(APIPaths.tasks, running), as: [TaskView].self)
    }
}
