import Cluster
import ControlAPI
import Hummingbird
import Model

/// Submits new tasks and retries.
struct SubmissionController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let rules: SubmissionRules
    private let trees: ClusterTrees

    /// How long a retry waits for the lock to confirm the original task's end.
    private static let confirmationWaitMax: Duration = .seconds(5)

    init(
        _ driver: NodeDriver, _ finder: TaskFinder, _ rules: SubmissionRules, _ trees: ClusterTrees
    ) {
        (self.driver, self.finder, self.rules, self.trees) = (driver, finder, rules, trees)
    }

    func submit(_ context: APIContext) async throws -> Response {
        let body: SubmitRequest = try await context.decode()
        var view = body.spec
        view.dependencies = try await resolvingParents(of: view.dependencies)
        var (spec, notices) = try await rules.spec(of: view, id: body.id)
        let isAttached = try context.query.flag("attached")
        if isAttached { spec.notify = spec.notify ?? .attached }
        spec.isOfferedInput = try context.query.flag("offers_input")
        if spec.isOfferedInput, !spec.mayBeOfferedInput {
            throw InvalidInput("offers_input: not for an array, ranks, stdin or a terminal")
        }
        let id = try await rules.chosenID(body.id, by: context.caller)
        return try await store(
            spec, id: id, ack: body.ack, notices: notices, isAttached: isAttached, context)
    }

    func retry(_ context: APIContext) async throws -> Response {
        let body: RetryRequest = try await context.decode(orEmpty: RetryRequest())
        let chosen = try await rules.chosenID(body.id, by: context.caller)
        guard body.from == nil || body.fresh != true else {
            throw InvalidInput("from: a fresh retry starts from no checkpoint; omit one of the two")
        }
        let (original, retry) = try await planRetry(of: context, body)
        guard chosen != original else {
            throw InvalidInput("id: a retry is a new task, and needs an ID of its own")
        }
        if let chosen, let stored = try await driver.read({ $0.spec(of: chosen) }) {
            let spec = retry.isRepeated(by: stored) ? stored : retry.spec
            return try await store(spec, id: chosen, ack: body.ack, notices: retry.notices, context)
        }
        for (tree, name) in retry.trees where try await !trees.fetch(tree) {
            throw Refusal(
                .conflict,
                "no reachable node stores the \(name) of task \(original) any more; start the "
                    + "nodes that are down, or submit the task again")
        }
        try await trees.checkData(of: retry.spec)
        let starts = retry.spec.checkpoint?.startTrees ?? []
        // Fetch nothing if there are too many checkpoints: the node will refuse the retry.
        for tree in starts
        where starts.count <= CheckpointSpec.memberStartsMax {
            guard try await !trees.fetch(tree.digest) else { continue }
            throw Refusal(
                .conflict,
                "no reachable node stores the checkpoint of task \(original); start the nodes that "
                    + "are down, or start over with: client retry --fresh \(context.id)")
        }
        return try await store(
            retry.spec, id: chosen, ack: body.ack, notices: retry.notices, context)
    }

    private func planRetry(of context: APIContext, _ body: RetryRequest) async throws -> (
        TaskID, TaskRetry
    ) {
        let (id, member): (TaskID, ArrayMember?) =
            switch try await finder.subject(of: context) {
            case .task(let id), .array(let id): (id, nil)
            case .member(let member): (member.chunk.array, member)
            }
        let task = try await driver.task(id, waitAtMost: Self.confirmationWaitMax) {
            !$0.isUnconfirmed
        }
        guard let task else { throw Refusal.removed(id) }
        let (incomplete, results) = try await driver.read {
            ($0.members(of: id, in: [.failed, .lost, .canceled]), $0.chunkResults(of: id))
        }
        var start: Checkpoint?
        if let name = body.from { start = try await checkpoint(named: name, of: task, member) }
        // A retry keeps the task's Unix account and variables, so only the owner may choose its code.
        if !context.caller.owns(task.spec.submitter),
            body.current != nil || body.parents != nil && context.caller.role != .admin
        {
            throw AccessDenied.forbidden(
                "task \(id) belongs to another submitter, so its retry cannot have other files or "
                    + "parents; retry it as it is, or submit a task of your own")
        }
        var retry = try TaskRetry(
            of: task, incomplete: incomplete, only: member?.index, from: start,
            parents: try Self.ids(in: body.parents ?? [:]))
        if start == nil { retry.resume(task, results, isFresh: body.fresh == true) }
        if let files = body.current { try retry.apply(files) }
        if let changes = body.changes { try retry.apply(changes) }
        if !context.caller.owns(task.spec.submitter) { retry.changeHands() }
        return (id, retry)
    }

    private static func ids(in parents: [String: String]) throws -> [TaskID: TaskID] {
        try parents.reduce(into: [:]) { ids, pair in
            guard let old = TaskID(pair.key), let new = TaskID(pair.value) else {
                throw InvalidInput(field: "parents", "expected whole task IDs as keys and values")
            }
            ids[old] = new
        }
    }

    /// Finds a task's or array member's checkpoint by name, even one that attempts do not resume
    /// from automatically.
    private func checkpoint(named name: String, of task: TaskStatus, _ member: ArrayMember?)
        async throws -> Checkpoint
    {
        var kept = task.keptCheckpoints
        if let member {
            kept = try await driver.read { $0.chunk(member.chunk)?.keptCheckpoints ?? [] }
        } else if task.spec.array != nil {
            throw InvalidInput(
                "from: each member of an array has its own checkpoints; name one, as in "
                    + "\(task.id)_INDEX")
        }
        if let found = kept.first(where: { $0.name == name }) { return found }
        let subject = member.map { "\($0.name)" } ?? "\(task.id)"
        throw Refusal(
            .conflict,
            "task \(subject) keeps no checkpoint of that name; for those that it keeps, see: "
                + "client status \(subject)")
    }

    /// Submits a task; the reply lists `notices`, followed by this node's own warnings.
    ///
    /// A client that `isAttached` learns of a default time limit only if the task reaches it.
    private func store(
        _ requested: TaskSpec, id: TaskID?, ack: String?, notices: [String],
        isAttached: Bool = false, _ context: APIContext
    ) async throws -> Response {
        var spec = try await rules.authorized(requested, for: context.caller)
        if spec.array != nil {
            // Let the array's `--max-parallel` be raised to the default later.
            spec.parallelCeiling = UInt32(max(spec.gateWidth, ArraySpec.usualParallelMax))
        }
        let reply = try await driver.ask(
            .submit(spec, id: id, ack: try AckLevel(requested: ack)), audit: context.audit)
        var notices = notices
        if !isAttached, spec.timeLimit == nil, case .submitted(let task, _) = reply,
            let given = try await driver.read({ $0.spec(of: task)?.timeLimit })
        {
            notices.append("the task may run for \(given.shortText); see 'client limits'")
        }
        return try await Receipt.response(
            to: reply, ack: ack, notices: notices, context.caller, driver)
    }

    /// Expands abbreviated parent IDs; the core rejects unknown full IDs.
    private func resolvingParents(of views: [DependencyView]?) async throws -> [DependencyView]? {
        guard var views, views.count <= Dependency.countMax else { return views }
        for (position, view) in views.enumerated() where TaskID(view.task) == nil {
            if let member = MemberID(view.task) {
                throw InvalidInput(
                    field: "dependencies",
                    "\(member) is a member of an array; depend on the whole array, \(member.array)")
            }
            do {
                views[position].task = try await finder.resolve(view.task).description
            } catch let refusal as Refusal {
                throw Refusal(refusal.code, "dependencies: \(refusal.message)")
            }
        }
        return views
    }
}

extension TaskSpec {
    fileprivate var mayBeOfferedInput: Bool {
        array == nil && ranks == nil && !options.hasInput && options.terminal == nil
    }
}
