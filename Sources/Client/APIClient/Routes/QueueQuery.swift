import AsyncHTTPClient
package import ControlAPI
import NIOCore
import NIOHTTP1

/// A list of tasks or of an array's members, as Slurm's commands ask for it.
package struct QueueQuery {
    /// The wanted states; all if there are none.
    package var states: [RunState] = []
    /// The submitter; `nil` for everyone.
    package var submitter: String?
    /// Which of the ended tasks are wanted.
    package var window = TaskWindow()
    /// Whole or partial IDs, at most `idCountMax`; a node of 0.8.0 lists the other tasks too.
    package var ids: [String] = []
    /// The array whose members are listed; a node of 0.8.0 lists its tasks instead.
    package var array: String?
    /// Whether waiting tasks come with their reasons.
    package var explains = false
    /// Whether all tasks come whole, and the next ones with their latest starts.
    package var forecasts = false

    /// The most IDs that a node takes in one request.
    package static let idCountMax = 256

    /// Selects all tasks.
    package init() {}

    fileprivate var path: String {
        var parameters: [(String, String?)] = [
            ("submitter", submitter), ("members_of", array), ("reasons", explains ? "true" : nil),
            ("forecast", forecasts ? "true" : nil),
        ]
        for state in states { parameters.append(("state", state.name)) }
        for id in ids { parameters.append(("id", id)) }
        for (name, value) in window.parameters { parameters.append((name, value)) }
        return Connection.path(APIPaths.tasks, parameters)
    }
}

extension Connection {
    /// Lists the matching tasks with one request, in order of submission.
    package func briefs(_ query: QueueQuery) async throws -> [TaskBrief] {
        let response = try await send(
            .GET, query.path, nil, accept: query.forecasts ? APIPaths.frames : APIPaths.briefs,
            timeout: Connection.answerWait)
        var (found, lines) = ([TaskBrief](), TaskBriefLines())
        do {
            for try await bytes in response.body {
                found += try lines.take(bytes.readableBytesView)
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: name, error)
        }
        return found
    }
}
