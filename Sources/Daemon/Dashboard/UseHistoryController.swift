import Cluster
import ControlAPI
import Hummingbird
import Model

/// CPU and memory over time, fetched from the nodes that measured them.
struct UseHistoryController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let nodes: NodeController

    /// The maximum number of attempts in one reply; the newest are included.
    static let attemptsMax = 16

    init(_ driver: NodeDriver, _ finder: TaskFinder, _ nodes: NodeController) {
        (self.driver, self.finder, self.nodes) = (driver, finder, nodes)
    }

    func node(_ context: APIContext) async throws -> Response {
        let query = UseQuery(container: nil, rangeSeconds: try Self.rangeSeconds(context))
        let node = try await nodes.node(context.id)
        let series = try await series(query, from: node.id, named: node.name, attempt: nil)
        return try .json(UseHistoryView(series: [series], omitted: 0))
    }

    func task(_ context: APIContext) async throws -> Response {
        let range = try Self.rangeSeconds(context)
        let task = try await status(context)
        let started = task.attempts.filter { $0.started != nil }
        let shown = started.suffix(Self.attemptsMax)
        // Query concurrently, since each unreachable node costs a timeout.
        let all = try await withThrowingTaskGroup(of: (Int, UseHistoryView.Series).self) { group in
            for (position, attempt) in shown.enumerated() {
                let container = ContainerID(task: task.id, token: attempt.token)
                group.addTask {
                    let series = try await self.series(
                        UseQuery(container: container, rangeSeconds: range), from: attempt.node,
                        named: attempt.nodeName ?? "\(attempt.node)", attempt: attempt.number)
                    return (position, series)
                }
            }
            var answers: [(Int, UseHistoryView.Series)] = []
            for try await answer in group { answers.append(answer) }
            return answers.sorted { $0.0 < $1.0 }.map(\.1)
        }
        return try .json(UseHistoryView(series: all, omitted: started.count - shown.count))
    }

    /// The task whose containers were measured; for an array member, that is its chunk.
    private func status(_ context: APIContext) async throws -> TaskStatus {
        switch try await finder.subject(of: context) {
        case .task(let id):
            guard let task = try await driver.read({ $0.task(id) }) else {
                throw Refusal.removed(id)
            }
            return task
        case .member(let member): return try await driver.chunk(member.chunk)
        case .array(let id):
            throw Refusal(
                .conflict,
                "task \(id) is an array, which has no container of its own; name a member, as in "
                    + "\(id)_INDEX")
        }
    }

    /// Fetches one node's history; a refusal is recorded in the series instead of thrown.
    private func series(
        _ query: UseQuery, from node: NodeID, named name: String, attempt: Int?
    ) async throws -> UseHistoryView.Series {
        var view = UseHistoryView.Series(node: name, attempt: attempt)
        switch try await driver.request(.useHistory(node, query)) {
        case .useHistory(let series):
            view.intervalSeconds = series.intervalSeconds
            view.samples = series.samples.map(UseHistoryView.Sample.init)
        case .refused(let refusal): view.unavailable = refusal.message
        default: view.unavailable = "node \(name) sent no history; try again"
        }
        return view
    }

    private static func rangeSeconds(_ context: APIContext) throws(InvalidInput) -> UInt32 {
        guard let text: String = context.query.get("range") else { return UseQuery.rangeSecondsMax }
        guard let seconds = try? Quantities.seconds(text), seconds > 0,
            seconds <= Double(UseQuery.rangeSecondsMax)
        else { throw InvalidInput("range: expected a duration up to 60d, such as 6h, got \(text)") }
        return UInt32(seconds.rounded(.up))
    }
}
