import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// Streams `GET /v1/tasks` in batches at the client's pace, since a list may not fit in memory.
///
/// A task that changes meanwhile appears once, in the state that it had when its batch was read.
struct TaskListController: Sendable {
    private let driver: NodeDriver
    private let scanner: TableScanner
    private let sharedPages = SharedResults<TaskSelection, TaskSelection.Page>()

    /// The buffer is written once it reaches this size.
    private static let partSizeBytes = 64 << 10

    init(_ driver: NodeDriver, _ scanner: TableScanner) {
        (self.driver, self.scanner) = (driver, scanner)
    }

    func list(_ context: APIContext) async throws -> Response {
        let selection = try TaskSelection(context.request, by: context.caller)
        let writer = TaskListWriter(for: context)
        let listing = TaskListing(
            selection.search, isBrief: writer.isBrief, explains: try context.query.flag("reasons"))
        var headers: HTTPFields = [.contentType: writer.mediaType]
        var cursor = TaskListing.Cursor.table(from: nil)
        if selection.needsScan, let omitted = HTTPField.Name(TaskWindow.omittedHeader),
            let next = HTTPField.Name(TaskWindow.nextHeader)
        {
            let page = try await select(selection)
            cursor = .selected(page.ids[...])
            headers[omitted] = "\(page.omittedCount)"
            headers[next] = page.next?.description
        }
        // Read the first part before sending headers, so that a failure is an HTTP error.
        let first = try await part(of: listing, at: cursor)
        var response = Response { write in
            var (writer, current) = (writer, first)
            while true {
                for row in current.rows {
                    try writer.add(row)
                    if writer.sizeBytes >= Self.partSizeBytes { try await write(writer.take()) }
                }
                guard let next = current.next else { break }
                current = try await part(of: listing, at: next)
            }
            try await write(writer.finish())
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

    private func part(of listing: TaskListing, at cursor: TaskListing.Cursor) async throws -> (
        rows: [TaskListing.Row], next: TaskListing.Cursor?
    ) {
        try await driver.read { $0.part(of: listing, at: cursor, now: NodeDriver.now) }
    }
}
