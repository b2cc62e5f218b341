import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import Model
import NIOCore

/// The answer to `GET /v1/tasks`, written part by part as fast as the client reads: a list may be
/// larger than the memory.
///
/// A task that changes meanwhile is shown once, as it was when its part was made.
struct TaskListing: Sendable {
    /// Where the next part of the list comes from.
    private enum Cursor: Sendable {
        /// The table, from this task on.
        case table(from: TaskID?)
        /// These tasks, which a scan has selected.
        case selected(ArraySlice<TaskID>)
    }

    private let server: APIServer
    private let selection: TaskSelection
    private let isFramed: Bool

    /// How much of a list is written at once, or little more than a task over it, in bytes.
    private static let partSizeBytes = 64 << 10

    /// Reads the request's parameters.
    init(_ request: Request, server: APIServer) throws {
        self.server = server
        selection = try TaskSelection(request)
        isFramed = request.acceptsFrames
    }

    func response() async throws -> Response {
        var headers: HTTPFields = [.contentType: isFramed ? APIPaths.frames : "application/json"]
        var cursor = Cursor.table(from: nil)
        if selection.needsScan, let omitted = HTTPField.Name(TaskWindow.omittedHeader),
            let next = HTTPField.Name(TaskWindow.nextHeader)
        {
            let page = try await select()
            cursor = .selected(page.ids[...])
            headers[omitted] = "\(page.omittedCount)"
            headers[next] = page.next?.description
        }
        // The first part comes before the headers, so that its failure can be an error.
        let first = try await part(at: cursor)
        let body = ResponseBody { writer in
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            var buffer = ByteBuffer(string: isFramed ? "" : "[")
            var separator = ""
            var current = first
            while true {
                for task in current.found where selection.search.admits(task.spec) {
                    let view = TaskView(listed: task).shown(to: server.caller)
                    buffer.writeString(separator)
                    buffer.writeBytes(try encoder.encode(view))
                    separator = isFramed ? "\n" : ","
                    guard buffer.readableBytes >= TaskListing.partSizeBytes else { continue }
                    try await writer.write(buffer)
                    buffer = ByteBuffer()
                }
                guard let next = current.next else { break }
                current = try await part(at: next)
            }
            buffer.writeString(isFramed ? "\n" : "]\n")
            try await writer.write(buffer)
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: headers, body: body)
    }

    private func select() async throws -> TaskSelection.Page {
        let scan = { @Sendable [scanner = server.scanner, selection] in
            try await scanner.run(on: { TableSnapshot(of: $0) }) { selection.page(in: $0) }
        }
        guard selection.isShared else { return try await scan() }
        return try await server.sharedPages.value(for: selection, compute: scan)
    }

    private func part(at cursor: Cursor) async throws -> (found: [TaskStatus], next: Cursor?) {
        let (driver, states) = (server.driver, selection.search.states)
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

extension APIServer {
    func list(_ request: Request) async throws -> Response {
        try await TaskListing(request, server: self).response()
    }
}
