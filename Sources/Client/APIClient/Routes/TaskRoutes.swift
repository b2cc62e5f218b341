import Console
package import ControlAPI
import Foundation
import NIOHTTP1

extension Connection {
    /// Fetches a task or array member by ID; the node first waits up to `seconds` for it to end.
    package func task(_ id: String, waiting seconds: Int? = nil, timeout: Duration = answerWait)
        async throws -> TaskView
    {
        try await call(
            .GET, Self.path(APIPaths.task(id), [("wait", seconds?.description)]), timeout: timeout)
    }

    /// A task by its ID; `nil` if the node does not have it.
    package func task(ifKept id: String) async throws -> TaskView? {
        do { return try await task(id) } catch let error as ServerError
            where error.code == .notFound
        { return nil }
    }

    /// Cancels a task, an array or a queued array member.
    package func cancel(_ id: String, timeout: Duration = answerWait) async throws {
        try await ask(.POST, "\(APIPaths.task(id))/cancel", timeout: timeout)
    }

    /// Cancels all selected tasks, and returns their number.
    package func cancel(all request: CancelRequest) async throws -> Int {
        let count = try await readFrames(APIPaths.bulkCancel, method: .POST, request) {
            (frames: [CancelFrame]) in
            if let error = frames.compactMap(\.error).first { throw ClientFailure(error) }
            return frames.compactMap(\.count).first
        }
        guard let count else { throw earlyEnd }
        return count
    }

    /// Sends a signal to a task's main process.
    package func signal(_ id: String, _ number: Int32, timeout: Duration = answerWait) async throws
    {
        try await ask(
            .POST, "\(APIPaths.task(id))/signal", SignalRequest(signal: number), timeout: timeout)
    }

    /// Why each node has not claimed a task.
    package func why(_ id: String) async throws -> [WhyView] {
        try await call(.GET, "\(APIPaths.task(id))/why")
    }

    /// A running task's resource usage.
    package func stats(of id: String, rank: Int? = nil, timeout: Duration = answerWait) async throws
        -> StatsView
    {
        try await call(
            .GET, APIPaths.path("\(APIPaths.task(id))/stats", rank: rank), timeout: timeout)
    }

    /// The chunks that run in the whole cluster.
    package func runningChunks(limit: Int) async throws -> RunningChunksView {
        try await call(.GET, "\(APIPaths.timeline)?since=1s&limit=\(limit)")
    }

    /// The states of the array members at the positions in `range`.
    package func members(of id: String, _ range: Range<Int>, cells: Int) async throws
        -> MemberMapView
    {
        let query = "from=\(range.lowerBound)&to=\(range.upperBound)&cells=\(cells)"
        return try await call(.GET, "\(APIPaths.members(id))?\(query)")
    }

    /// Snapshots the current files of a task or rank or, with `attempt`, that attempt's kept
    /// folder.
    package func snapshot(of id: String, rank: Int?, attempt: Int? = nil, below path: String?)
        async throws -> TreeView
    {
        let route = APIPaths.path("\(APIPaths.task(id))/snapshot", rank: rank)
        return try await call(
            .POST, route, SnapshotRequest(path: path, attempt: attempt), timeout: BlobAPI.treeWait)
    }

    /// Incrementally snapshots the outputs of a running task, array member or rank.
    package func outputsSoFar(of id: String, rank: Int?, below path: String?) async throws
        -> TreeView
    {
        let route = APIPaths.path("\(APIPaths.task(id))/snapshot", rank: rank)
        return try await call(
            .POST, route, SnapshotRequest(path: path, follow: true), timeout: BlobAPI.treeWait)
    }

    /// Marks with the names that a running task or array member has looked for in its home.
    package func lookups(of id: String) async throws -> TreeView {
        var request = SnapshotRequest(path: nil)
        request.lookups = true
        return try await call(.POST, "\(APIPaths.task(id))/snapshot", request, timeout: .seconds(3))
    }

    /// The files that were sent with a task.
    package func inputs(of id: String) async throws -> TreeView {
        try await call(
            .POST, "\(APIPaths.task(id))/snapshot", SnapshotRequest(path: nil, inputs: true))
    }

    /// The data for comparing runs: one row for a task, or one for each member of an array.
    package func rows(of id: String) async throws -> [RowView] {
        var rows: [RowView] = []
        _ = try await readFrames(APIPaths.rows(id)) { (more: [RowView]) -> Never? in
            rows += more
            return nil
        }
        return rows
    }

    /// Discards a task's results.
    package func discard(_ task: TaskView) async throws {
        try await ask(.POST, "\(APIPaths.task(task.id))/discard")
    }

    /// Calls `take` on each change of a task until its outcome is confirmed; reconnects if the node
    /// restarts.
    package func watch(_ id: String, _ take: (TaskView) throws -> Void) async throws {
        while true {
            let body = try await Outage.outlast {
                try await stream("\(APIPaths.task(id))/events", accept: "text/event-stream")
            }
            do {
                for try await event in EventData(body: body, node: name) {
                    // Skip notices of missed events: the next event has the task's whole history.
                    guard let task = try? JSONDecoder().decode(TaskView.self, from: event.data)
                    else { continue }
                    try take(task)
                    if task.isTerminal, !task.unconfirmed { return }
                }
            } catch is Unreachable {}
            try await Task.sleep(for: Outage.pause)
        }
    }
}
