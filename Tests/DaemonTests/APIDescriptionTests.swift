import StateLiterals
import ControlAPI
import Foundation
import HTTPTypes
import Model
import TestSupport
import Testing

@testable import Daemon

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct APIDescriptionTests {
    private func document() throws -> [String: Any] {
        let data = Data(APIDescription.openAPI)
        return try #require(try JSONSerialization.jsonObject(with: data) as? [String: Any])
    }

    func schema(_ name: String) throws -> Set<String> {
        let components = try #require(try document()["components"] as? [String: Any])
        let schemas = try #require(components["schemas"] as? [String: Any])
        let schema = try #require(schemas[name] as? [String: Any])
        return Set(try #require(schema["properties"] as? [String: Any]).keys)
    }

    @Test func `every route is described, and nothing else`() throws {
        let paths = try #require(try document()["paths"] as? [String: [String: Any]])
        let described = paths.flatMap { path, operations in
            operations.keys.map { "\($0.uppercased()) \(path)" }
        }
        let real = APIRoute.all.map { "\($0.method.rawValue) \($0.path)" }
        #expect(Set(described) == Set(real))
        #expect(Set(real).count == real.count)
    }

    @Test func `every field of an answer is described, and nothing else`() throws {
        func keys(_ value: some Encodable) throws -> Set<String> {
            let data = try JSONEncoder().encode(value)
            let object = try JSONSerialization.jsonObject(with: data) as? [String: Any]
            return Set(try #require(object).keys)
        }
        var task = TaskView(id: "i", state: "queued", command: ["a"], submitted: "t")
        (task.outputs, task.schedule) = (OutputsView(), "s")
        task.array = ArrayProgressView(members: 1, chunks: 1, counts: [:])
        (task.dependencies, task.member) = ([], MemberView(array: "a", index: 1, chunk: 0))
        task.waiting = WaitView(kind: "k", reason: "r")
        let files = TreeView(digest: nil, sizeBytes: 1, entries: 1)
        task.checkpoint = CheckpointView(folder: "f", files: files, time: "t", final: true)
        task.checkpoint?.ageSeconds = 1
        task.checkpointWarning = CheckpointWarningView(cause: "c", message: "m")
        (task.previousCheckpoint, task.setAside) = (task.checkpoint, [])
        task.checkpointRemark = task.checkpointWarning
        task.checkpoint?.name = "n"
        task.checkpoint?.folders = []
        task.checkpoint?.token = "t"
        task.checkpoint?.cause = "c"
        task.checkpoint?.message = "m"
        (task.ranks, task.headTask, task.replaces, task.arch) = ([], "h", [], "a")
        task.pause = PauseView(node: "n", since: "t", until: "t", startsOver: true)
        task.patienceSeconds = 1
        (task.timeoutSeconds, task.maxParallel, task.held, task.first) = (1, 1, true, true)
        task.changes = [ChangeView(option: "o", text: "t", by: "b", time: "t")]
        let amount = ResultsView.Amount(count: 1, checkpoints: 0, sizeBytes: 1, entries: 1)
        let removal = ResultsView.Removal(count: 1, time: "t", node: "n", cause: "c")
        task.results = ResultsView(state: "s", total: amount, unfetched: amount, removal: removal)
        task.results?.kept = KeptFilesView(
            name: "d", attempt: 1, node: "n", state: "kept", sizeBytes: 1, entries: 1)
        task.results?.completeAttempt = 1
        task.results?.earlier = []
        task.results?.unreported = []
        (task.keptUntil, task.causes) = ("t", [])
        var usage = GPUUsage(names: ["0"])
        (usage.meanPercent, usage.peakMebibytes) = (1, 1)
        usage.cardMebibytes = 1
        task.gpus = GPUUsageView(usage)
        #expect(try keys(task.gpus) == schema("GPUUsage"))
        #expect(try keys(task) == schema("Task"))
        #expect(try keys(task.results) == schema("Results"))
        #expect(try keys(amount) == schema("ResultAmount"))
        #expect(try keys(removal) == schema("ResultRemoval"))
        #expect(try keys(task.pause) == schema("Pause"))
        #expect(try keys(task.checkpoint) == schema("Checkpoint"))
        #expect(try keys(task.checkpointWarning) == schema("CheckpointWarning"))
        #expect(try keys(task.checkpointRemark) == schema("CheckpointRemark"))
        #expect(try keys(task.waiting) == schema("Wait"))
        #expect(
            try keys(RecoveryView(generation: 2, secondsLeft: 1, deadNodes: []))
                == schema("Recovery"))
        var attempt = AttemptView(
            attempt: 1, token: "t", node: "n", state: "lost", exitCode: nil, claimed: nil,
            started: nil, ended: nil, reason: "")
        attempt.began = AttemptStartView(checkpoint: "t", caveat: "c", message: "m")
        (attempt.preemptedFor, attempt.abandoned, attempt.requeued) = ("t", true, true)
        attempt.began?.unchanged = true
        attempt.outputs = []
        #expect(try keys(attempt.began) == schema("AttemptStart"))
        #expect(try keys(attempt) == schema("Attempt"))
        var node = NodeView(
            id: "i", name: "n", address: "a", state: "alive", eligible: true, voter: true,
            leader: true, running: 0, cpus: 1, memory: 1, load: 0, incarnation: 1, version: "0",
            labels: [])
        (node.evicted, node.evictedBy, node.resources) = ("t", "n", [:])
        (node.reserved, node.used) = (AmountView(.zero), AmountView(.zero))
        (node.drain, node.problems) = (DrainView(state: "drained"), [])
        node.store = StoreView(usedBytes: 1, unfetchedBytes: 1, budgetBytes: 1, freeBytes: 1)
        (node.outbound, node.limits, node.gpus, node.arch) = (true, true, [], "a")
        var gpu = GPUReading(Device(resource: "gpu", name: "a/gpu=0"), model: "m")
        (gpu.memoryBytes, gpu.usedBytes, gpu.percent, gpu.outsiders) = (1, 1, 1, "o")
        gpu.idleSeconds = 60
        var card = GPUView(gpu, task: "t", submitter: "s")
        let part = GPUReading.Part(
            task: TaskID(Wide128(high: 1, low: 1)), mebibytes: 1, usedMebibytes: 1)
        card.parts = [GPUPartView(part, task: "t", submitter: "s")]
        var share = ShareView(
            submitter: "s", queued: 1, running: 1, reserved: AmountView(.zero), share: 1)
        (share.gpus, share.queuedForGPUs) = (1, 1)
        share.gpuHolders = [GPUHolderView(task: "t", name: "n", gpus: 1, nodes: [])]
        #expect(try keys(share) == schema("Share"))
        #expect(try keys(share.gpuHolders?.first) == schema("GPUHolder"))
        #expect(try keys(card) == schema("GPU"))
        #expect(try keys(card.parts?.first) == schema("GPUPart"))
        #expect(try keys(node) == schema("Node"))
        #expect(try keys(node.store) == schema("Store"))
        #expect(try keys(EvictRequest(cascade: true)) == schema("Evict"))
        #expect(try keys(EvictionView(evicted: [])) == schema("Evicted"))
        let sample = UsageSample(
            usage: ResourceUsage(
                cpuMicroseconds: 1, memoryPeakBytes: 1, readBytes: 1, writtenBytes: 1),
            memoryBytes: 1, processCount: 1)
        let uncapped = try SpecView(command: ["x"]).spec()
        var stats = StatsView(id: "i", node: "n", sample: sample, spec: uncapped)
        (stats.rank, stats.gpus) = (0, [])
        var rank = RankView(rank: 0, state: "s", node: "n")
        (rank.exitCode, rank.started, rank.ended) = (0, "t", "t")
        (rank.usage, rank.outputs) = (stats.usage, OutputsView())
        #expect(try keys(rank) == schema("Rank"))
        #expect(try keys(stats) == schema("Stats"))
        #expect(try keys(stats.usage) == schema("Usage"))
        #expect(
            try keys(WhyView(node: "n", reason: "r", ahead: "a", waiting: task.waiting))
                == schema("Verdict"))
        #expect(try keys(SubmitReply(task: task, copies: 1, notice: "n")) == schema("Submitted"))
        #expect(
            try keys(
                LogFrame(
                    stream: "stdout", time: "t", data: Data(), cursor: "c", end: task, notice: "n",
                    hasGap: true, isNewAttempt: true, isPast: true, member: 1,
                    memberEnd: MemberEndView(state: "s", exitCode: 0, reason: ""), chunkEnd: 0,
                    rank: 0))
                == schema("LogFrame"))
        #expect(try keys(PruneReply(removed: [], bytes: 1)) == schema("Pruned"))
        var pull = PullRequest(reference: "r", name: "n", credentials: "c", authority: "a")
        pull.arch = "a"
        #expect(try keys(pull) == schema("Pull"))
        var spec = SpecView(command: ["a"])
        (spec.environment, spec.volumes, spec.constraints) = ([], [], [])
        (spec.workdir, spec.rootfs, spec.restart, spec.onPartition) = ("", "", "", "")
        (spec.cpus, spec.memory, spec.pids, spec.timeoutSeconds, spec.graceSeconds) = (
            1, 1, 1, 1, 1
        )
        (spec.maxAttempts, spec.retainSeconds) = (1, 1)
        spec.container.userns = true
        (spec.stdin, spec.terminal) = (true, TerminalView(rows: 1, columns: 1))
        #expect(try SpecView.fieldNames.isSuperset(of: keys(spec)))
        let bodies: [(any KnownFields.Type, String)] = [
            (SubmitRequest.self, "Submit"), (SpecView.self, "Spec"), (ExecRequest.self, "Exec"),
            (TerminalView.self, "Terminal"), (SignalRequest.self, "Signal"),
            (PullRequest.self, "Pull"), (EvictRequest.self, "Evict"),
            (TokenRequest.self, "TokenRequest"), (APITokenRequest.self, "APITokenRequest"),
        ]
        for (body, name) in bodies { #expect(try body.fieldNames == schema(name), "\(name)") }
        #expect(
            try keys(
                ExecSessionFrame(
                    call: "c", inputAt: 0, stream: "stdout", data: Data(), exitCode: 0,
                    failure: "f")) == schema("ExecSessionFrame"))
        #expect(try keys(InputView(taken: 1)) == schema("Input"))
        #expect(try keys(TerminalView(rows: 1, columns: 1)) == schema("Terminal"))
        #expect(try keys(SubmitRequest(id: "i", spec: spec, ack: "1")) == schema("Submit"))
    }

    @Test func `every field of updates and destinations is described`() throws {
        let failure = PostFailureView(status: 500, message: "m", node: "n", time: "t")
        var destination = DestinationView(health: true, format: "f", origin: "o", waiting: 0)
        (destination.lastSuccess, destination.lastFailure) = ("t", failure)
        let task = TaskView(id: "i", state: "queued", command: ["a"], submitted: "t")
        let samples: [String: any Encodable] = [
            "Updated": UpdateReply(task: task, effects: []), "PostFailure": failure,
            "Effect": UpdateReply.Effect(option: "o", inEffect: true, message: "m"),
            "BulkUpdate": BulkUpdateRequest(ids: [], update: UpdateRequest()),
            "UpdateOutcome": UpdateOutcome(error: "e"),
            "Change": ChangeView(option: "o", text: "t", by: "b", time: "t"),
            "Destinations": NotifyView(submitter: "s", destinations: []),
            "Destination": destination, "TestMessage": NotifyTestReply(failure: failure),
        ]
        for (name, sample) in samples {
            let object = try JSONSerialization.jsonObject(with: JSONEncoder().encode(sample))
            #expect(try Set(#require(object as? [String: Any]).keys) == schema(name), "\(name)")
        }
        #expect(try UpdateRequest.fieldNames == schema("Update"))
        #expect(try NotifyRequest.fieldNames == schema("NewDestination"))
    }

    @Test func `every field of arrays, dependencies, schedules, retry and cancel is described`()
        throws
    {
        var progress = ArrayProgressView(
            members: 1, chunks: 1, counts: [:], failedIndices: "1", stopReason: "r")
        (progress.retryOf, progress.omittedMembers, progress.failedOn) = ([], 1, "n")
        progress.gpuPeak = GPUUsageView(GPUUsage(names: []))
        var chunk = ChunkView(number: 0, indices: "1", state: "failed")
        (chunk.failedIndices, chunk.exitCode) = ("1", 1)
        (chunk.node, chunk.outputs, chunk.attempt) = ("n", OutputsView(), 2)
        let amount = ResultsView.Amount(count: 1, checkpoints: 0, sizeBytes: 1, entries: 1)
        chunk.results = ResultsView(state: "fetched", total: amount, unfetched: amount)
        let task = TaskView(id: "i", state: "queued", command: ["a"], submitted: "t")
        let tree = TreeView(digest: nil, sizeBytes: 1, entries: 1)
        var add = AddScheduleRequest(cron: "c", spec: SpecView(command: []))
        (add.id, add.timeZone, add.overlap, add.deadlineSeconds, add.ack) = (
            "i", "z", "allow", 10, "1"
        )
        let run = ScheduleRunView(due: "t", manual: true, state: "s", skipped: 1, task: task)
        var schedule = ScheduleView(
            id: try #require(TaskID("019a0000-0000-7000-8000-000000000001")), try add.schedule(),
            of: TaskSpec(command: []), submitted: WallTime(milliseconds: 0))
        (schedule.submitter, schedule.nextRun, schedule.waitsFor) = ("u", "t", "w")
        (schedule.lastRun, schedule.spec) = (run, add.spec)
        var drain = DrainStatusView(node: "n", state: "draining")
        (drain.reason, drain.since, drain.deadline) = ("r", "t", "t")
        (drain.secondsLeft, drain.waitingFor) = (1, "tasks")
        (drain.unsaved, drain.stalled) = ([], true)
        var health = HealthView(
            healthy: true, canStartWork: true, summary: "s", tolerance: "t", node: "n")
        health.unconfirmed = 0
        let amounts = LimitAmounts(
            Dictionary(uniqueKeysWithValues: LimitKind.allCases.map { ($0, 1) }))
        var usage = UsageReport(since: "t", until: "t", oldestTask: "t", submitters: [])
        (usage.totalsSince, usage.apportioned) = ("t", true)
        (usage.silentNodes, usage.departedNodes) = ([], [])
        var change = LimitRequest(submitter: "s")
        (change.isDefault, change.limits, change.unlimited, change.unset) = (false, amounts, [], [])
        var limits = LimitsView(defaults: amounts, submitters: [])
        limits.warnings = []
        var own = SubmitterLimitsView(submitter: "s", limits: amounts, own: [], used: amounts)
        own.usedGPUs = 0.5
        var retry = RetryRequest(id: "i", ack: "1", fresh: true, from: "f")
        (retry.changes, retry.current, retry.parents) = (RetryChanges(), RetryFiles(), [:])
        var row = RowView(state: .complete)
        (row.index, row.values, row.entry, row.exitCode) = (1, [], "e", 0)
        (row.seconds, row.memoryPeak, row.lastLine, row.logError) = (1, 1, "l", "e")
        let samples: [String: any Encodable] = [
            "DrainRequest": DrainRequest(deadlineSeconds: 1, force: true, reason: "r"),
            "Drain": DrainView(state: "s", reason: "r", since: "t", deadline: "t"),
            "DrainStatus": drain,
            "LimitAmounts": amounts, "LimitRequest": change, "Limits": limits,
            "SubmitterLimits": own,
            "Health": health,
            "HealthFinding": HealthFindingView(
                isFailure: true, code: "c", message: "m", remedy: "r", nodes: [], option: "o",
                tasks: []),
            "AddSchedule": add, "Schedule": schedule, "ScheduleRun": run,
            "ScheduleAdded": AddScheduleReply(schedule: schedule, copies: 1, notice: "n"),
            "ArraySpec": ArrayView(
                indices: "1", entries: tree, chunk: 1, maxParallel: 1, maxFailures: 1),
            "ArrayProgress": progress, "Chunk": chunk,
            "ChunkFrame": ChunkFrame(chunk: chunk, progress: progress, waitsFor: "w", end: task),
            "Member": MemberView(array: "a", index: 1, chunk: 0, entry: "e"),
            "MemberEnd": MemberEndView(state: "s", exitCode: 0, reason: "r"),
            "Dependency": DependencyView(task: "t", condition: "any", upload: ""),
            "DependencyStatus": DependencyStatusView(
                task: "t", condition: "any", upload: "", state: "s", met: true, name: "n",
                command: "c"),
            "UsageReport": usage,
            "SubmitterUsage": SubmitterUsage(submitter: "s"),
            "Retry": retry, "Row": row,
            "Fetched": FetchedRequest(trees: [], chunks: []),
            "Cancel": CancelRequest(names: [], labels: [], submitter: "s", ids: []),
            "CancelFrame": CancelFrame(ids: [], count: 0, error: "e"),
        ]
        for (name, sample) in samples {
            let object = try JSONSerialization.jsonObject(with: JSONEncoder().encode(sample))
            let keys = Set((object as? [String: Any] ?? [:]).keys)
            let accepted = (type(of: sample) as? any KnownFields.Type)?.fieldNames ?? keys
            #expect(try keys == schema(name) && keys == accepted, "\(name)")
        }
    }
}
