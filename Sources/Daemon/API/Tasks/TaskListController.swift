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
    /// The most `id` parameters of a request.
    private static let idCountMax = 256
    /// How many members of an array are read at a time.
    private static let memberCountMax = TaskListing.workMax / TaskListing.statusWork

    init(_ driver: NodeDriver, _ scanner: TableScanner) {
        (self.driver, self.scanner) = (driver, scanner)
    }

    func list(_ context: APIContext) async throws -> Response {
        let selection = try TaskSelection(context.request, by: context.caller)
        let writer = TaskListWriter(for: context)
        let caller = context.caller
        if let array: String = context.query.get("members_of") {
            return try await members(of: array, in: selection.search.states, writer)
        }
        let forecasts = try context.query.flag("forecast") && !writer.isBrief
        let listing = TaskListing(
            selection.search, isBrief: writer.isBrief,
            explains: try context.query.flag("reasons") || forecasts)
        let named = try await tasks(matching: context.query.getAll("id"))
        var headers: HTTPFields = [.contentType: writer.mediaType]
        var cursor: TaskListing.Cursor =
            named.map { .selected($0.sorted()[...]) } ?? .table(from: nil)
        if selection.needsScan, let omitted = HTTPField.Name(TaskWindow.omittedHeader),
            let next = HTTPField.Name(TaskWindow.nextHeader)
        {
            let page = try await select(selection)
            cursor = .selected(page.ids.filter { named?.contains($0) ?? true }[...])
            headers[omitted] = "\(page.omittedCount)"
            headers[next] = page.next?.description
        }
        let forecast =
            forecasts
            ? try await ListForecast(selection.search, from: cursor, driver, scanner) : nil
        // Read the first part before sending headers, so that a failure is an HTTP error.
        let first = try await part(of: listing, at: cursor)
        var response = Response { write in
            var (writer, current) = (writer, first)
            while true {
                for row in current.rows {
                    if case .whole(let task, _) = row,
                        let view = try await forecast?.view(of: row, for: caller)
                    {
                        try writer.add(view, of: task.spec)
                    } else {
                        try writer.add(row)
                    }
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

    /// The tasks that whole or partial IDs match; `nil` if none are given.
    private func tasks(matching fragments: [String]) async throws -> Set<TaskID>? {
        guard !fragments.isEmpty else { return nil }
        guard fragments.count <= Self.idCountMax else {
            throw InvalidInput("id: given more than \(Self.idCountMax) times; split the list")
        }
        return try await driver.read { node in Set(fragments.flatMap { node.find($0) }) }
    }

    /// Streams the members of an array that are in `states`, in order of index.
    private func members(of text: String, in states: Set<TaskState>, _ writer: TaskListWriter)
        async throws -> Response
    {
        guard let id = TaskID(text) else {
            throw InvalidInput("members_of: expected a whole task ID, got \(text)")
        }
        let (spec, indices) = try await driver.read {
            ($0.spec(of: id)?.array, $0.members(of: id, in: states))
        }
        guard let spec else { throw Refusal(.notFound, "there is no array \(id) on this node") }
        var response = Response { write in
            var writer = writer
            for start in stride(from: 0, to: indices.count, by: Self.memberCountMax) {
                let members = indices[start...].prefix(Self.memberCountMax).compactMap {
                    ArrayMember($0, of: id, spec)
                }
                let chunks = try await driver.read { node in members.map { node.chunk($0.chunk) } }
                for case (let member, let chunk?) in zip(members, chunks) {
                    try writer.add(member, member.status(in: chunk, trace: .unknown))
                }
                if writer.sizeBytes >= Self.partSizeBytes { try await write(writer.take()) }
            }
            try await write(writer.finish())
        }
        response.headers = [.contentType: writer.mediaType]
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
