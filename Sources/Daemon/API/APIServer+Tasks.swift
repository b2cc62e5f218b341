import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// Tasks: submitting, looking, asking why.
extension APIServer {
    /// How long the end of a task without files is held back while its log is copied.
    private static let logCopyWaitMax: Duration = .seconds(2)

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
        guard let task = try await end(of: id, waitAtMost: min(wait, APIServer.waitMax)) else {
            throw APIServer.noTask(fragment)
        }
        var view = TaskView(whole: task)
        if task.state.isTerminal, let files = task.outputs.files {
            view.outputs?.lost = await isLost(files.digest)
        }
        return try json(view)
    }

    /// Waits for a task's end, and then for its confirmation if it has outputs.
    ///
    /// The confirmation follows the copy of the outputs, after which the task's node may be switched off.
    private func end(of id: TaskID, waitAtMost wait: Duration) async throws -> TaskStatus? {
        let due = NodeDriver.now + wait
        let task = try await driver.task(id, waitAtMost: wait) { $0.state.isTerminal }
        guard let task, task.isUnconfirmed, !task.outputs.trees.isEmpty else { return task }
        let left = due - NodeDriver.now
        let limit = task.outputs.files == nil ? min(left, APIServer.logCopyWaitMax) : left
        return try await driver.task(id, waitAtMost: limit) { !$0.isUnconfirmed } ?? task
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
