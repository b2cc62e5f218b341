import AsyncHTTPClient
package import ControlAPI
package import Model
import NIOCore
import NIOHTTP1

extension Connection {
    /// Lists the matching tasks within `window`, each converted by `keep`, and counts the matching
    /// tasks outside `window`.
    package func tasks<Item>(
        in states: [RunState] = [], _ filter: TaskFilter, submitter: String? = nil,
        window: TaskWindow,
        keeping keep: (TaskView) -> Item
    ) async throws -> (items: [Item], omittedCount: Int) {
        var items: [Item] = []
        let omittedCount = try await forEachTask(
            in: states, filter, submitter: submitter, window: window
        ) {
            items.append(keep($0))
        }
        return (items, omittedCount)
    }

    /// Calls `take` for each task that matches the states and filter, in order of submission.
    ///
    /// - Returns: How many tasks were outside `window`.
    /// - Throws: `Unreachable`, even after some tasks were delivered.
    @discardableResult
    package func forEachTask(
        in states: [RunState] = [], _ choice: TaskFilter = TaskFilter(), submitter: String? = nil,
        window: TaskWindow = TaskWindow(), isUnfetched: Bool = false,
        _ take: (TaskView) throws -> Void
    ) async throws -> Int {
        let response = try await list(
            in: states, choice, submitter: submitter, window: window,
            isUnfetched: isUnfetched, accept: APIPaths.frames)
        _ = try await readFrames(in: response.body) { (tasks: [TaskView]) -> Never? in
            try tasks.forEach(take)
            return nil
        }
        return response.headers.first(name: TaskWindow.omittedHeader).flatMap { Int($0) } ?? 0
    }

    /// Lists the matching tasks briefly, in order of submission.
    ///
    /// With `isWhole` the node sends whole tasks.
    package func briefs(
        in states: [RunState] = [], _ choice: TaskFilter = TaskFilter(), submitter: String? = nil,
        window: TaskWindow = TaskWindow(), isWhole: Bool = false
    ) async throws -> [TaskBrief] {
        let response = try await list(
            in: states, choice, submitter: submitter, window: window,
            accept: isWhole ? APIPaths.frames : APIPaths.briefs)
        var (found, lines) = ([TaskBrief](), TaskBriefLines())
        guard !isWhole else {
            _ = try await readFrames(in: response.body) { (tasks: [TaskView]) -> Never? in
                found += tasks.map { TaskBrief($0) }
                return nil
            }
            return found
        }
        do {
            for try await bytes in response.body {
                found += try lines.take(bytes.readableBytesView)
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: name, error)
        }
        return found
    }

    private func list(
        in states: [RunState], _ choice: TaskFilter, submitter: String?, window: TaskWindow,
        isUnfetched: Bool = false, accept: String
    ) async throws -> HTTPClientResponse {
        var parameters =
            states.map { ("state", $0.name) } + choice.names.map { ("name", $0) }
            + choice.labels.map { ("label", $0) } + window.parameters
        if let submitter { parameters.append(("submitter", submitter)) }
        if isUnfetched { parameters.append(("unfetched", "true")) }
        return try await send(
            .GET, Connection.path(APIPaths.tasks, parameters), nil, accept: accept,
            timeout: Connection.answerWait)
    }
}
