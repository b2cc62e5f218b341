import Cluster
import ControlAPI
import Hummingbird
import Model

/// Serves existing tasks' status, wait reasons, usage and cancellation.
struct TaskController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let trees: ClusterTrees
    private let scanner: TableScanner
    private let replies: SharedReplies

    /// The longest that one request may wait for a task.
    static let waitMax: Duration = .seconds(60)
    /// For a task without output files, the longest wait for its log to be copied before its end is
    /// reported.
    private static let logCopyWaitMax: Duration = .seconds(2)
    /// How many times, a second apart, the lock is asked to cancel an array member.
    private static let memberCancelRoundsMax = 10
    /// The most task IDs in one frame of the reply to a bulk cancel.
    private static let canceledAtOnceMax = 1_024

    init(
        _ driver: NodeDriver, _ finder: TaskFinder, _ trees: ClusterTrees, _ scanner: TableScanner,
        _ replies: SharedReplies
    ) {
        (self.driver, self.finder, self.trees) = (driver, finder, trees)
        (self.scanner, self.replies) = (scanner, replies)
    }

    func status(_ context: APIContext) async throws -> Response {
        let text = context.query.get("wait") ?? "0"
        guard let seconds = Int(text), seconds >= 0 else {
            throw InvalidInput("wait: expected a number of seconds, got \(text)")
        }
        let limit = min(.seconds(min(seconds, 3_600)), Self.waitMax)
        let subject = try await finder.subject(of: context)
        var view: TaskView
        let spec: TaskSpec
        switch subject {
        case .task(let id), .array(let id):
            guard let task = try await end(of: id, waitAtMost: limit) else {
                throw Refusal.noTask(context.id)
            }
            spec = task.spec
            view = try await self.view(of: task, for: context.caller)
        case .member(let member):
            // Wait until the array member's chunk has ended and its outputs are copied.
            let chunk = try await driver.chunk(member.chunk, waitAtMost: limit) { $0.isFinal }
            guard let chunk else { throw Refusal.removed(member.chunk.array) }
            let task = await member.status(in: chunk, driver)
            spec = task.spec
            view = try await self.view(of: task, for: context.caller).naming(member)
            if let entries = task.spec.chunk?.entries {
                view.member?.entry = await trees.entry(member.index, in: entries.digest)
            } else {
                view.member?.entry = (try? Grid(task.spec.grid))?.text(of: member.index)
            }
        }
        if !view.isTerminal || view.unconfirmed {
            view.waiting = try await driver.read {
                WaitView(
                    of: subject.waiter(in: $0), in: $0, at: NodeDriver.now, for: context.caller)
            }
        }
        if view.waiting != nil, try context.query.flag("forecast") {
            view.waiting = try await addingLatestStart(to: view.waiting, of: subject)
        }
        return try .json(view.shown(to: context.caller, of: spec))
    }

    /// The full view, for single-task replies.
    private func view(of task: TaskStatus, for caller: Caller) async throws -> TaskView {
        var view = try await TaskView(whole: task, for: caller, driver)
        view.checkpoint?.ageSeconds = task.checkpoint.map {
            max((NodeDriver.wallTime - $0.time) / .seconds(1), 0)
        }
        for (index, attempt) in task.attempts.enumerated()
        where task.spec.mayHaveOutputs && attempt.started != nil && attempt.phase.isTerminal {
            let ranks =
                task.ranks.isEmpty
                ? [] : try await driver.read { $0.ranks(of: task.id, attempt: attempt.token) }
            view.attempts[index].outputs = OutputsView.files(of: attempt, ranks: ranks)
        }
        if task.state.isTerminal, let files = task.outputs.files {
            view.outputs = await trees.check(view.outputs, files.digest)
            // The result was marked removed, but a node has come back with a copy.
            if view.outputs?.lost == false, let results = view.results, results.state == .removed,
                results.total.count == 1
            {
                view.results = ResultsView(
                    state: .unfetched, total: results.total, unfetched: results.total)
            }
        }
        if task.state.isTerminal, !task.ranks.isEmpty {
            await withTaskGroup(of: (Int, OutputsView?).self) { group in
                for rank in task.ranks {
                    guard let files = rank.outputs.files else { continue }
                    let outputs = view.ranks?[rank.number].outputs
                    group.addTask { (rank.number, await trees.check(outputs, files.digest)) }
                }
                for await (number, outputs) in group { view.ranks?[number].outputs = outputs }
            }
        }
        guard task.array != nil else { return view }
        if task.spec.checkpoint != nil,
            let (index, failure) = try await driver.read({ $0.checkpointWarning(ofArray: task.id) })
        {
            view.checkpointWarning = CheckpointWarningView(
                cause: failure.cause.rawValue, message: "member \(index): \(failure.message)")
        }
        let results = try await driver.read { $0.chunkResults(of: task.id) }
        view.outputs = OutputsView(ofArray: task, results)
        if task.array?.counts[.failed] ?? 0 > 0 {
            view.array?.failedOn = FailurePlaces(results, isWhole: task.state.isTerminal).text(
                Dictionary(try await driver.read { $0.memberNames }) { $1 })
        }
        if task.state.isTerminal, task.spec.resources.usesGPU {
            view.array?.gpuPeak = results.gpuPeak.map(GPUUsageView.init)
        }
        return view.naming(
            failures: try await driver.read { $0.members(of: task.id, in: [.failed, .lost]) })
    }

    /// Waits for a task to end and, if it has outputs or is an array, for the lock to confirm that.
    ///
    /// The lock confirms only once the outputs are copied, so the task's node may then be shut
    /// down.
    private func end(of id: TaskID, waitAtMost wait: Duration) async throws -> TaskStatus? {
        let due = NodeDriver.now + wait
        var task = try await driver.task(id, waitAtMost: wait) { $0.state.isTerminal }
        if task?.state.isTerminal == true, task?.ranks.isEmpty == false {
            task = try await driver.results(of: id)
        }
        guard let task, task.isUnconfirmed else { return task }
        let outputs = [task.outputs] + task.ranks.map(\.outputs)
        guard task.array != nil || outputs.contains(where: { !$0.trees.isEmpty }) else {
            return task
        }
        let left = due - NodeDriver.now
        let hasOnlyLog = task.array == nil && outputs.allSatisfy { $0.files == nil }
        let limit = hasOnlyLog ? min(left, Self.logCopyWaitMax) : left
        return try await driver.task(id, waitAtMost: limit) { !$0.isUnconfirmed } ?? task
    }

    func stats(_ context: APIContext) async throws -> Response {
        let id = try await finder.container(of: context, for: .stats)
        guard case .usage(let sample) = try await driver.ask(.stats(id), audit: context.audit),
            let task = try await driver.read({ $0.task(id) })
        else { throw Refusal(.notFound, "there is no task \(context.id)") }
        let member = MemberID(context.id).map {
            MemberID(array: "\(task.spec.owningArray ?? id)", index: $0.index)
        }
        var view = StatsView(
            id: member?.description ?? "\(task.spec.owningTask ?? id)", node: task.nodeName,
            sample: sample, spec: task.spec)
        if let node = task.node, task.gpus != nil {
            let holder = try await driver.read { $0.shownID(of: id) }
            view.gpus = try await driver.gpus { $0.id == node }[node]?
                .compactMap { $0.seen(by: holder) }
        }
        return try .json(view)
    }

    /// Explains why a task waits, and what is ahead of it.
    func why(_ context: APIContext) async throws -> Response {
        let subject = try await finder.subject(of: context)
        // With `stale`, the reply is cached for all callers, so ignore who asks.
        let caller = context.query.has("stale") ? nil : context.caller
        let encode = { @Sendable in
            // Have the nodes say who holds their GPUs.
            if try await driver.read({ $0.waitsForGPUs(subject.waiter(in: $0)) }) {
                _ = try await driver.gpus()
            }
            let (wait, verdicts) = try await driver.read { node in
                let (task, now) = (subject.waiter(in: node), NodeDriver.now)
                let wait = WaitView(of: task, in: node, at: now, for: caller)
                return (wait?.addingGPUHolders(for: task, in: node), node.why(task, at: now))
            }
            let waiting = try await addingLatestStart(to: wait, of: subject)
            return try ByteBuffer(
                json: verdicts.map {
                    WhyView(node: $0.name, reason: $0.reason, ahead: $0.ahead, waiting: waiting)
                })
        }
        guard try context.query.flag("stale") else { return Response(try await encode()) }
        return try await replies.response("copy", context.request.uri.path, encode: encode)
    }

    /// Adds the latest start of a task that waits for other tasks, found off the node's thread.
    private func addingLatestStart(to wait: WaitView?, of subject: TaskSubject) async throws
        -> WaitView?
    {
        guard var wait, wait.lacksLatestStart else { return wait }
        wait.latestStart = try await scanner.run(
            on: { (subject.waiter(in: $0), $0.latestStarts(at: NodeDriver.now)) },
            { task, starts in
                // An array's latest start is that of its next member, which may be another.
                if case .member(let member) = subject, task == member.chunk.array { return nil }
                return starts.time(of: task)?.description
            })
        return wait
    }

    // MARK: Canceling

    func cancel(_ context: APIContext) async throws -> Response {
        switch try await finder.subject(of: context) {
        case .task(let id), .array(let id):
            try await driver.ask(.cancel(id, by: context.caller.name), audit: context.audit)
            return .accepted
        case .member(let member):
            try await cancel(member, by: context.caller.name, audit: context.audit)
            return .accepted
        }
    }

    /// Cancels a waiting array member, and returns once the lock guarantees it can never start.
    private func cancel(_ member: ArrayMember, by author: String, audit: AuditEntry?) async throws {
        // Retry the cancel: the lock ignores it while a node holds the chunk, but that claim may
        // end.
        for round in 0..<Self.memberCancelRoundsMax {
            try await driver.ask(
                .cancelMember(member.chunk, by: author), audit: round == 0 ? audit : nil)
            let chunk = try await driver.chunk(member.chunk, waitAtMost: .seconds(1)) {
                $0.state == .running || $0.state.isTerminal || $0.isCancelRequested
            }
            guard let chunk else { throw Refusal.removed(member.chunk.array) }
            if case .memberCanceled = chunk.cause { return }
            switch chunk.state {
            case .complete, .failed, .lost:
                throw Refusal(
                    .conflict, "member \(member.name) has ended (\(chunk.state.rawValue))")
            case .canceled: return
            case _ where chunk.isCancelRequested: return
            case .running:
                throw Refusal(
                    .conflict,
                    "member \(member.name) has started; stop it with: client kill \(member.name), "
                        + "or cancel its array with: client cancel \(member.chunk.array)")
            case .queued, .claimed: continue
            }
        }
        throw Refusal(
            .conflict,
            "the cancel of member \(member.name) is not confirmed: a node is about to start it, or "
                + "the cluster has no quorum; try again, or see: client why \(member.name)")
    }

    /// Cancels all tasks matching the given IDs, names, labels or submitter.
    func cancelMatching(_ context: APIContext) async throws -> Response {
        let body: CancelRequest = try await context.decode()
        let filter = TaskFilter(names: body.names ?? [], labels: body.labels ?? [])
        let named = try body.ids.map { try TaskID.list($0) }
        guard filter != TaskFilter() || body.submitter != nil || named != nil else {
            throw InvalidInput(
                "select the tasks to cancel with 'names' or 'labels', or by 'submitter' or 'ids'")
        }
        guard named == nil || filter == TaskFilter() else {
            throw InvalidInput("give either 'ids', or 'names' and 'labels', not both")
        }
        let caller = context.caller
        let isConfined = caller.isRestricted && (named == nil || !caller.isNodeAdmin)
        let submitter = body.submitter ?? (isConfined ? caller.name : nil)
        guard submitter?.utf8.count ?? 0 <= TaskSpec.submitterSizeBytesMax else {
            throw InvalidInput("submitter: longer than \(TaskSpec.submitterSizeBytesMax) bytes")
        }
        if let submitter, caller.isRestricted, !caller.isNodeAdmin, !caller.owns(submitter) {
            throw AccessDenied.forbidden(
                "\(caller.name) has the role user, which cannot cancel the tasks of \(submitter); "
                    + "ask that user or an administrator")
        }
        guard max(filter.names.count, filter.labels.count) <= CancelRequest.countMax else {
            throw InvalidInput(
                "a request may have at most \(CancelRequest.countMax) names and as many labels; "
                    + "split the list")
        }
        let cancel: NodeRequest =
            named.map { .cancelAll($0, submitter: submitter, by: caller.name) }
            ?? .cancelMatching(filter, submitter: submitter, by: caller.name)
        guard case .canceled(let ids) = try await driver.ask(cancel, audit: context.audit) else {
            throw Refusal(.unavailable, "the cancellation was not confirmed; try again")
        }
        return Response { write in
            for start in stride(from: 0, to: ids.count, by: Self.canceledAtOnceMax) {
                let part = ids[start...].prefix(Self.canceledAtOnceMax)
                try await write(try ByteBuffer(json: CancelFrame(ids: part.map(\.description))))
            }
            try await write(try ByteBuffer(json: CancelFrame(count: ids.count)))
        }
    }
}

extension TaskSubject {
    /// The task whose wait to explain; an array member uses its chunk once that is claimed, and its
    /// array until then.
    func waiter(in node: Node) -> TaskID {
        switch self {
        case .task(let id), .array(let id): return id
        case .member(let member):
            let chunk = node.chunk(member.chunk)?.id
            return chunk.flatMap { node.spec(of: $0) == nil ? nil : $0 } ?? member.chunk.array
        }
    }
}
