import Cluster
import ControlAPI
import Hummingbird
import Model

/// Serves changes to tasks that have not ended, and reports what has come of them.
struct UpdateController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    /// How long a reply waits for the task's nodes to confirm.
    private static let confirmationWait: Duration = .seconds(10)
    /// How long a reply waits for news of a claim that a peer made before it heard of the update.
    private static let raceWait: Duration = .milliseconds(400)
    private static let pollInterval: Duration = .milliseconds(50)

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    func update(_ context: APIContext) async throws -> Response {
        let request: UpdateRequest = try await context.decode()
        let (id, caller) = (try await task(of: context), context.caller)
        let update = try request.update(by: caller)
        try caller.authorize(update, from: try await driver.read { $0.spec(of: id)?.priority ?? 0 })
        try await driver.ask(.update(id, update), audit: context.audit)
        guard let effects = try await effects(of: update, on: [id])[id],
            let task = try await driver.read({ $0.task(id) })
        else { throw Refusal.noTask(context.id) }
        let view = try await TaskView(whole: task, for: caller, driver)
        return try .json(UpdateReply(task: view.shown(to: caller, of: task.spec), effects: effects))
    }

    /// Updates many tasks; one that is refused does not stop the others.
    func updateAll(_ context: APIContext) async throws -> Response {
        let request: BulkUpdateRequest = try await context.decode()
        let (ids, caller) = (try TaskID.list(request.ids), context.caller)
        let update = try request.update.update(by: caller)
        var errors = try await denials(of: update, for: ids, by: caller)
        context.audit.note([("denied", errors.isEmpty ? nil : "\(errors.count)")])
        let allowed = ids.filter { errors[$0] == nil }
        guard
            case .updated(let refusals) = try await driver.ask(
                .updateAll(allowed, update), audit: context.audit)
        else { throw Refusal(.unavailable, "the update was not confirmed; try again") }
        errors.merge(refusals.mapValues(\.message)) { $1 }
        let effects = try await effects(of: update, on: allowed.filter { refusals[$0] == nil })
        var (outcomes, places) = ([UpdateOutcome](), [UpdateOutcome: Int]())
        for id in ids {
            let outcome =
                effects[id].map { UpdateOutcome(effects: $0) }
                ?? UpdateOutcome(error: errors[id] ?? Refusal.removed(id).message)
            if places[outcome] == nil {
                places[outcome] = outcomes.count
                outcomes.append(outcome)
            }
            outcomes[places[outcome] ?? 0].ids.append(id.description)
        }
        return try .json(outcomes)
    }

    /// Why the caller may not update each of the tasks that it may not.
    private func denials(of update: TaskUpdate, for ids: [TaskID], by caller: Caller) async throws
        -> [TaskID: String]
    {
        guard !caller.runsQueue else { return [:] }
        var denials: [TaskID: String] = [:]
        for batch in Self.batches(of: ids) {
            let specs = try await driver.read { node in
                batch.map { node.spec(of: $0).map { (owner: $0.submitter, priority: $0.priority) } }
            }
            for (id, spec) in zip(batch, specs) {
                // A task that is unknown here may arrive before its turn, and be anybody's.
                guard let spec else {
                    denials[id] = Refusal.noTask(id.description).message
                    continue
                }
                do throws(AccessDenied) {
                    guard !caller.isRestricted || caller.owns(spec.owner) else {
                        throw .notOwner(
                            caller,
                            of: Owned(id: "\(id)", description: "task \(id)", owner: spec.owner))
                    }
                    try caller.authorize(update, from: spec.priority)
                } catch { denials[id] = error.message }
            }
        }
        return denials
    }

    /// Waits until the tasks' nodes have confirmed a stored update, or for `confirmationWait`.
    ///
    /// - Returns: What has come of it for each task that is still in the table.
    private func effects(of update: TaskUpdate, on ids: [TaskID]) async throws
        -> [TaskID: [UpdateReply.Effect]]
    {
        let end = NodeDriver.now + Self.confirmationWait
        if !ids.isEmpty, update.isHeld == true || update.timeLimit != nil,
            try await driver.read({ $0.memberNames.count > 1 })
        {
            try await Task.sleep(for: Self.raceWait)
        }
        var (found, open) = ([TaskID: [UpdateReply.Effect]](), ids)
        while true {
            let batches = Self.batches(of: open)
            open = []
            for batch in batches {
                let all = try await driver.read { node in
                    node.updateReports(of: batch, at: NodeDriver.now).map {
                        $0?.effects(of: update)
                    }
                }
                for (id, effects) in zip(batch, all) {
                    found[id] = effects?.map(UpdateReply.Effect.init)
                    if effects?.contains(where: { $0.state == .open }) == true { open.append(id) }
                }
            }
            guard !open.isEmpty, NodeDriver.now < end else { return found }
            try await Task.sleep(for: Self.pollInterval)
        }
    }

    /// The tasks in groups that the node reads in one turn.
    private static func batches(of ids: [TaskID]) -> [ArraySlice<TaskID>] {
        stride(from: 0, to: ids.count, by: Node.listedMax).map { ids[$0...].prefix(Node.listedMax) }
    }

    private func task(of context: APIContext) async throws -> TaskID {
        switch try await finder.subject(of: context) {
        case .task(let id), .array(let id): return id
        case .member(let member):
            throw Refusal(
                .invalid,
                "the members of an array share their settings; update the array "
                    + member.chunk.array.shortText)
        }
    }
}

extension UpdateRequest {
    fileprivate func update(by caller: Caller) throws(InvalidInput) -> TaskUpdate {
        var update = try self.update(by: caller.name)
        update.takesKeptRoom = caller.runsQueue
        return update
    }
}

extension Caller {
    /// Checks an update of a task with this priority; anyone may lower what an admin has raised.
    fileprivate func authorize(_ update: TaskUpdate, from former: Int32) throws(AccessDenied) {
        if let priority = update.priority, priority > former { try authorize(priority: priority) }
    }
}

extension UpdateReply.Effect {
    fileprivate init(_ effect: UpdateReport.Effect) {
        self.init(
            option: effect.setting.option, inEffect: effect.state == .inEffect,
            message: effect.message)
    }
}

extension TaskUpdates.Setting {
    /// The setting's name in the API.
    fileprivate var option: String {
        switch self {
        case .timeLimit: "timeout"
        case .priority: "priority"
        case .first: "first"
        case .hold: "hold"
        case .parallelMax: "max_parallel"
        case .cancel: "cancel"
        }
    }
}

extension ChangeView {
    init(_ change: TaskChange) {
        self.init(
            option: change.setting.option, text: change.text, by: change.author,
            time: Quantities.text(change.time))
    }
}
