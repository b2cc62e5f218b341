import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import Model
import NIOCore

/// Tasks: submitting, listing, looking, asking why.
extension APIServer {
    /// How much of a list is written at once, or little more than a task over it, in bytes.
    private static let listPartSizeBytes = 64 << 10

    /// Lists tasks part by part, as fast as the client reads: a list may be larger than the memory.
    ///
    /// A task that changes meanwhile is shown once, as it was when its part was made.
    func list(_ request: Request) async throws -> Response {
        let parameters = request.uri.queryParameters
        let states = try APIServer.states(in: parameters)
        let choice = TaskFilter(
            names: parameters.getAll("name").map { String($0) },
            labels: parameters.getAll("label").map { String($0) })
        let isFramed = request.headers[.accept]?.contains(APIPaths.frames) == true
        let driver = driver
        // The first part comes before the headers, so that its failure can be an error.
        let first = try await driver.read { $0.tasks(from: nil, in: states) }
        return Response(
            status: .ok, headers: [.contentType: isFramed ? APIPaths.frames : "application/json"],
            body: ResponseBody { writer in
                let encoder = JSONEncoder()
                encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
                var buffer = ByteBuffer(string: isFramed ? "" : "[")
                var separator = ""
                var part = first
                while true {
                    for task in part.found
                    where choice.contains(name: task.spec.name, labels: task.spec.labels) {
                        buffer.writeString(separator)
                        buffer.writeBytes(try encoder.encode(TaskView(listed: task)))
                        separator = isFramed ? "\n" : ","
                        guard buffer.readableBytes >= APIServer.listPartSizeBytes else { continue }
                        try await writer.write(buffer)
                        buffer = ByteBuffer()
                    }
                    guard let next = part.next else { break }
                    part = try await driver.read { $0.tasks(from: next, in: states) }
                }
                buffer.writeString(isFramed ? "\n" : "]\n")
                try await writer.write(buffer)
                try await writer.finish(nil)
            })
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

    func submit(_ request: Request) async throws -> Response {
        let body: SubmitRequest = try await decode(request)
        let spec = try body.spec.spec()
        var id: TaskID?
        if let text = body.id {
            guard let chosen = TaskID(text) else {
                throw InvalidInput("id: expected a version 7 UUID, got \(text)")
            }
            id = chosen
        }
        let reply = try await ask(.submit(spec, id: id, ack: try ackLevel(body.ack)))
        guard case .submitted(let task, let copies) = reply,
            let status = try await driver.read({ $0.task(task) })
        else { throw Refusal(.unavailable, "the submission was not confirmed; try again") }
        return try json(
            SubmitReply(
                task: TaskView(status), copies: copies,
                notice: try await notice(on: task, copies: copies, asked: body.ack)),
            status: .created)
    }

    /// What a user should know about a submission that was taken in under poor circumstances.
    private func notice(
        on task: TaskID, copies: Int, asked: String?
    ) async throws -> String? {
        try await driver.read { node in
            let members = node.nodes(at: NodeDriver.now).filter { $0.state != .left }
            let usual = min(2, members.count)
            let wanted =
                asked == "majority"
                ? members.count / 2 + 1 : asked.flatMap { Int($0) } ?? usual
            var parts: [String] = []
            if copies < wanted {
                parts.append("only \(copies) of \(wanted) disks hold the task so far")
            }
            if node.configuration.takesTasks, !node.hasLease {
                parts.append(
                    "this node cannot reach the lock's voters; the task starts once this or "
                        + "another node can")
            }
            // Nodes may join later: it is taken in all the same.
            if let hindrance = node.hindranceEverywhere(to: task, at: NodeDriver.now) {
                parts.append(hindrance)
            }
            return parts.isEmpty ? nil : parts.joined(separator: "; ")
        }
    }

    func ackLevel(_ text: String?) throws -> AckLevel {
        guard let text else { return .copies(2) }
        return try Quantities.ack(text).map { AckLevel.copies($0) } ?? .majority
    }

    func status(_ request: Request, _ fragment: String) async throws -> Response {
        var wait: Duration = .zero
        if let text = request.uri.queryParameters.get("wait") {
            guard let seconds = Int(text), seconds >= 0 else {
                throw InvalidInput("wait: expected a number of seconds, got \(text)")
            }
            wait = .seconds(min(seconds, 3_600))
        }
        let id = try await resolve(fragment)
        let task = try await driver.task(
            id, waitAtMost: min(wait, APIServer.waitMax), until: { $0.state.isTerminal })
        guard let task else { throw APIServer.noTask(fragment) }
        var view = TaskView(whole: task)
        if task.state.isTerminal, let files = task.outputs.files {
            view.outputs?.lost = await isLost(files.digest)
        }
        return try json(view)
    }

    func why(_ fragment: String) async throws -> Response {
        let id = try await resolve(fragment)
        let verdicts = try await driver.read { $0.why(id, at: NodeDriver.now) }
        return try json(verdicts.map { WhyView(node: $0.name, reason: $0.reason) })
    }

    func stats(_ fragment: String) async throws -> Response {
        let id = try await resolve(fragment)
        guard case .usage(let sample) = try await ask(.stats(id)),
            let task = try await driver.read({ $0.task(id) })
        else { throw Refusal(.notFound, "there is no task \(fragment)") }
        return try json(
            StatsView(
                id: "\(id)", node: task.nodeName, sample: sample, spec: task.spec))
    }
}
