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
        /// These tasks, which a window has selected.
        case selected(ArraySlice<TaskID>)
    }

    private let driver: NodeDriver
    private let caller: Caller
    private let states: Set<TaskState>
    private let filter: TaskFilter
    /// Any of these submitters; with none, any task.
    private let submitters: Set<String>
    private let window: TaskWindow
    private let isFramed: Bool

    /// How much of a list is written at once, or little more than a task over it, in bytes.
    private static let partSizeBytes = 64 << 10

    /// Reads the request's parameters.
    init(_ request: Request, driver: NodeDriver, caller: Caller) throws {
        self.caller = caller
        let parameters = request.uri.queryParameters
        self.driver = driver
        states = try TaskListing.states(in: parameters)
        filter = TaskFilter(
            names: parameters.getAll("name").map { String($0) },
            labels: parameters.getAll("label").map { String($0) })
        submitters = Set(parameters.getAll("submitter"))
        window = try TaskWindow(now: NodeDriver.wallTime) { parameters.get($0) }
        isFramed = request.acceptsFrames
    }

    func response() async throws -> Response {
        var headers: HTTPFields = [.contentType: isFramed ? APIPaths.frames : "application/json"]
        var cursor = Cursor.table(from: nil)
        if !window.isWhole, let header = HTTPField.Name(TaskWindow.omittedHeader) {
            let (ids, omittedCount) = try await select()
            cursor = .selected(ids[...])
            headers[header] = "\(omittedCount)"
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
                for task in current.found
                where selects(task.spec.name, task.spec.labels, by: task.spec.submitter) {
                    buffer.writeString(separator)
                    buffer.writeBytes(try encoder.encode(TaskView(listed: task).shown(to: caller)))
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

    private func selects(_ name: String?, _ labels: [String], by submitter: String?) -> Bool {
        (submitters.isEmpty || submitter.map(submitters.contains) == true)
            && filter.contains(name: name, labels: labels)
    }

    /// Finds the matching tasks within the window from summaries alone.
    private func select() async throws -> (items: [TaskID], omittedCount: Int) {
        var selection = TaskWindowFilter<TaskID>(window)
        var next: TaskID?
        repeat {
            let page = try await driver.read { [next] in $0.taskSummaries(from: next) }
            for task in page.found
            where states.contains(task.state) && selects(task.name, task.labels, by: task.submitter)
            {
                selection.add(task.id, ended: task.ended)
            }
            next = page.next
        } while next != nil
        return selection.finish()
    }

    private func part(at cursor: Cursor) async throws -> (found: [TaskStatus], next: Cursor?) {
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

    /// The states of the tasks that are wanted: all, unless some are named.
    private static func states(in parameters: Parameters) throws -> Set<TaskState> {
        let wanted = try parameters.getAll("state").map { text in
            guard let state = TaskState(rawValue: text) else {
                let all = TaskState.allCases.map(\.rawValue).joined(separator: ", ")
                throw InvalidInput("state: expected one of \(all), got \(text)")
            }
            return state
        }
        return Set(wanted.isEmpty ? TaskState.allCases : wanted)
    }
}

extension APIServer {
    func list(_ request: Request) async throws -> Response {
        try await TaskListing(request, driver: driver, caller: caller).response()
    }
}
