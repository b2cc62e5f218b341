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
        var view = body.spec
        view.dependencies = try await resolvingParents(of: view.dependencies)
        return try await submit(try view.spec(), id: try await chosenID(body.id), ack: body.ack)
    }

    /// Takes a task in, and answers with `notices` before those of the node.
    func submit(
        _ requested: TaskSpec, id: TaskID?, ack: String?, notices: [String] = []
    ) async throws -> Response {
        let spec = try await authorized(requested)
        let reply = try await ask(.submit(spec, id: id, ack: try ackLevel(ack)))
        return try await confirm(reply, ack: ack, notices: notices)
    }

    /// Answers with the task that the node has taken in.
    func confirm(_ reply: NodeReply, ack: String?, notices: [String] = []) async throws -> Response
    {
        guard case .submitted(let task, let copies) = reply,
            let status = try await driver.read({ $0.task(task) })
        else { throw Refusal(.unavailable, "the submission was not confirmed; try again") }
        // The other's task may have reached this node only during the request.
        try checkRepeat(of: task, status.spec)
        var view = TaskView(status)
        view.waiting = try await announcedWait(of: task)
        var parts = notices + (try await self.notices(view.waiting, copies: copies, asked: ack))
        if status.spec.account?.otherGroups.count == UnixAccount.otherGroupsMax {
            parts.append("the task has only your lowest \(UnixAccount.otherGroupsMax) other groups")
        }
        return try json(
            SubmitReply(
                task: view, copies: copies,
                notice: parts.isEmpty ? nil : parts.joined(separator: "; ")),
            status: .created)
    }

    /// The ID that a client chose for a new task, if it did.
    func chosenID(_ text: String?) async throws -> TaskID? {
        guard let text else { return nil }
        guard let id = TaskID(text) else {
            throw InvalidInput("id: expected a version 7 UUID, got \(text)")
        }
        try await authorize(newID: id)
        return id
    }

    /// Replaces abbreviations by whole IDs; the node itself refuses a whole ID that it does not know.
    private func resolvingParents(of views: [DependencyView]?) async throws -> [DependencyView]? {
        guard var views, views.count <= Dependency.countMax else { return views }
        for (position, view) in views.enumerated() where TaskID(view.task) == nil {
            if let member = MemberID(view.task) {
                throw InvalidInput(
                    field: "dependencies",
                    "\(member) is a member of an array; depend on the whole array, \(member.array)")
            }
            do {
                views[position].task = try await resolve(view.task).description
            } catch let refusal as Refusal {
                throw Refusal(refusal.code, "dependencies: \(refusal.message)")
            }
        }
        return views
    }

    /// What a user should know about a submission that was taken in under poor circumstances.
    func notices(_ wait: WaitView?, copies: Int, asked: String?) async throws -> [String] {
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
            return parts + [wait?.text].compactMap { $0 }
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
        let limit = min(wait, APIServer.waitMax)
        let subject = try await subject(fragment)
        switch subject {
        case .task(let id), .array(let id):
            guard let task = try await end(of: id, waitAtMost: limit) else {
                throw APIServer.noTask(fragment)
            }
            let view = try await addingWait(to: try await view(of: task), of: subject)
            return try json(view.shown(to: caller))
        case .member(let member):
            let task = try await status(of: member, waitAtMost: limit)
            var view = try await view(of: task).naming(member)
            if let entries = task.spec.chunk?.entries {
                view.member?.entry = await entry(member.index, in: entries.digest)
            }
            return try json(try await addingWait(to: view, of: subject).shown(to: caller))
        }
    }

    /// All that is shown where one task is looked at.
    private func view(of task: TaskStatus) async throws -> TaskView {
        var view = TaskView(whole: task)
        if task.state.isTerminal, let files = task.outputs.files {
            view.outputs?.lost = await isLost(files.digest)
        }
        guard task.array != nil else { return view }
        if task.spec.files != nil {
            let results = try await driver.read { $0.chunkResults(of: task.id) }
            view.outputs = OutputsView(ofArray: task, results)
        }
        return view.naming(
            failures: try await driver.read { $0.members(of: task.id, in: [.failed, .lost]) })
    }

    /// Waits for a task's end, and then for its confirmation if it has outputs or is an array.
    ///
    /// The confirmation follows the copy of the outputs, after which the task's node may be switched off.
    private func end(of id: TaskID, waitAtMost wait: Duration) async throws -> TaskStatus? {
        let due = NodeDriver.now + wait
        let task = try await driver.task(id, waitAtMost: wait) { $0.state.isTerminal }
        guard let task, task.isUnconfirmed, task.array != nil || !task.outputs.trees.isEmpty else {
            return task
        }
        let left = due - NodeDriver.now
        let hasOnlyLog = task.array == nil && task.outputs.files == nil
        let limit = hasOnlyLog ? min(left, APIServer.logCopyWaitMax) : left
        return try await driver.task(id, waitAtMost: limit) { !$0.isUnconfirmed } ?? task
    }

    func stats(_ fragment: String) async throws -> Response {
        let id = try await container(fragment, for: .stats)
        guard case .usage(let sample) = try await ask(.stats(id)),
            let task = try await driver.read({ $0.task(id) })
        else { throw Refusal(.notFound, "there is no task \(fragment)") }
        let member = MemberID(fragment).map {
            MemberID(array: "\(task.spec.owningArray ?? id)", index: $0.index)
        }
        return try json(
            StatsView(
                id: member?.description ?? "\(id)", node: task.nodeName, sample: sample,
                spec: task.spec))
    }
}
