import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// Streams `GET /v1/tasks` in batches at the client's pace, since a list may not fit in memory.
///
/// A task that changes meanwhile appears once, in the state that it had when its batch was read.
struct TaskListController: Sendable {
    /// Where the next part of the list comes from.
    private enum Cursor: Sendable {
        /// The list continues by reading the task table from this task on.
        case table(from: TaskID?)
        /// The list's remaining tasks, which a scan of the table selected.
        case selected(ArraySlice<TaskID>)
    }

    private let driver: NodeDriver
    private let scanner: TableScanner
    private let sharedPages = SharedResults<TaskSelection, TaskSelection.Page>()

    /// The buffer is written once it reaches this size.
    private static let partSizeBytes = 64 << 10

    init(_ driver: NodeDriver, _ scanner: TableScanner) {
        (self.driver, self.scanner) = (driver, scanner)
    }

    func list(_ context: APIContext) async throws -> Response {
        let selection = try TaskSelection(context.request)
        let (isFramed, states) = (context.request.acceptsFrames, selection.search.states)
        var headers: HTTPFields = [.contentType: isFramed ? APIPaths.frames : "application/json"]
        var cursor = Cursor.table(from: nil)
        if selection.needsScan, let omitted = HTTPField.Name(TaskWindow.omittedHeader),
            let next = HTTPField.Name(TaskWindow.nextHeader)
        {
            let page = try await select(selection)
            cursor = .selected(page.ids[...])
            headers[omitted] = "\(page.omittedCount)"
            headers[next] = page.next?.description
        }
        // Read the first part before sending headers, so that a failure is an HTTP error.
        let first = try await part(at: cursor, in: states)
        var response = Response { [caller = context.caller] write in
            var buffer = ByteBuffer(string: isFramed ? "" : "[")
            var separator = ""
            var current = first
            while true {
                for task in current.found where selection.search.admits(task.spec) {
                    let view = TaskView(listed: task).shown(to: caller)
                    buffer.writeString(separator)
                    try buffer.write(json: view, ending: "")
                    separator = isFramed ? "\n" : ","
                    guard buffer.readableBytes >= Self.partSizeBytes else { continue }
                    try await write(buffer)
                    buffer = ByteBuffer()
                }
                guard let next = current.next else { break }
                current = try await part(at: next, in: states)
            }
            buffer.writeString(isFramed ? "\n" : "]\n")
            try await write(buffer)
        }
        response.headers = headers
        return response
    }

    private func select(_ selection: TaskSelection) async throws -> TaskSelection.Page {
        let scan = { @Sendable in
            try await scanner.run(on: { $0.tableSnapshot }) { selection.page(in: $0) }
        }
        guard selection.isShared else { return try await scan() }
        return try await sharedPages.value(for: selection, compute: scan)
    }

    private func part(at cursor: Cursor, in states: Set<TaskState>) async throws -> (
        found: [TaskStatus], next: Cursor?
    ) {
        switch cursor {
        case .table(let first):
            let page = try await driver.read { $0.tasks(from: first, in: states) }
            return (page.found, page.next.map { .table(from: $0) })
        case .selected(let ids):
            let found = try await driver.read { node in
                ids.prefix(Node.listedMax).compactMap { node.task($0) }
            }
            let rest = ids.dropFirst(Node.listedMax)
            return (
                found.filter { states.contains($0.state) }, rest.isEmpty ? nil : .selected(rest)
            )
        }
    }
}
