import Gossip
import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// What the dashboard reads from a node, on tables with known answers; times are in seconds.
@Suite struct OverviewTests {
    private static func time(_ seconds: Int) -> WallTime {
        WallTime(milliseconds: Int64(seconds) * 1_000)
    }

    /// Expects two values to be equal, which compiles faster than an `#expect` for each pair.
    private func same<Value: Equatable>(
        _ found: Value, _ wanted: Value, _ place: SourceLocation = #_sourceLocation
    ) {
        #expect(found == wanted, sourceLocation: place)
    }

    /// A node with two tasks and an array.
    ///
    /// Ann's task 1 lost an attempt and runs again. Bob's task 2 waits. Bob's array 3 has ten
    /// chunks of four members: one is complete and folded, one has a failed member, and one runs.
    private func sample() throws -> NodeRig {
        var rig = try NodeRig { $0.takesTasks = false }
        func row(_ phase: AttemptRow.Phase, _ start: Int, _ end: Int? = nil) -> AttemptRow {
            var row = AttemptRow(
                token: FencingToken(generation: 1, index: UInt64(start)), session: SessionID(9),
                node: TableBench.id(5), phase: phase)
            (row.claimed, row.started) = (Self.time(start), Self.time(start))
            row.ended = end.map(Self.time)
            return row
        }
        var specs = [TaskSpec](repeating: TaskSpec(command: ["python", "Fit.py"]), count: 3)
        (specs[0].submitter, specs[1].submitter, specs[2].submitter) = ("ann", "bob", "bob")
        (specs[0].name, specs[1].labels, specs[1].environment) = ("train", ["k=v"], ["S=hidden"])
        specs[1].command = [
            String(repeating: "x", count: TaskSearch.commandSizeBytesMax - 1) + "yz"
        ]
        specs[2].array = ArraySpec(indices: MemberIndices(1...40))
        specs[2].array?.chunkSize = 4
        for (index, spec) in specs.enumerated() {
            let id = FileCluster.task(UInt64(0xabc1 + index))
            rig.hear(.submit(spec, id: id, wall: Self.time(0), wantedCopies: 1))
        }
        rig.hear(row(.running, 10), of: FileCluster.task(0xabc1))
        rig.hear(row(.running, 50), of: FileCluster.task(0xabc1))
        var outputs = AttemptOutputs()
        outputs.failedMembers = MemberBitmap([2])
        let ends: [(AttemptRow, TaskOutcome?)] = [
            (row(.complete, 20, 25), TaskOutcome(kind: .complete)),
            (
                row(.failed, 30, 35),
                TaskOutcome(kind: .failed, reason: OutcomeReason("", outputs: outputs))
            ),
            (row(.running, 41), nil),
        ]
        for (number, (row, outcome)) in ends.enumerated() {
            let chunk = ChunkID(array: FileCluster.task(0xabc3), number: number)
            rig.hear(.writeChunkAttempt(chunk, row))
            guard let outcome else { continue }
            rig.hear(.closeChunk(chunk, outcome, token: row.token, wall: Self.time(36)))
        }
        rig.hear(.fold(FileCluster.task(0xabc3)))
        rig.run(for: .seconds(30))
        return rig
    }

    @Test func `a search matches what a list shows, in a snapshot that later changes leave alone`()
        throws
    {
        var node = try sample().node
        let table = node.tableSnapshot
        var own = AttemptRow(
            token: FencingToken(generation: 1, index: 99), session: SessionID(9), node: node.id,
            phase: .running)
        own.started = Self.time(60)
        let now = Instant(nanoseconds: 60_000_000_000)
        node.replica.handle(.writeAttempt(FileCluster.task(0xabc2), own), at: now) { _ in }
        let chunk = ChunkID(array: FileCluster.task(0xabc3), number: 3)
        node.replica.handle(.writeChunkAttempt(chunk, own), at: now) { _ in }
        func found(in table: TableSnapshot, _ edit: (inout TaskSearch) -> Void) -> [UInt64] {
            var search = TaskSearch()
            edit(&search)
            return search.matches(in: table).map { $0.id.value.low & 0xf }
        }
        let rows: [(words: [String], tasks: [UInt64])] = [
            ([], [1, 2, 3]), (["RAIN"], [1]), (["fit.py", "bob"], [3]), (["k=v"], [2]),
            (["ABC2"], [2]), (["run"], [1, 3]), (["queued"], [2]), (["xy"], [2]), (["xyz"], []),
            (["hidden"], []), (["one"], []),
            ([String("\(FileCluster.task(0xabc1))".prefix(10))], [1, 2, 3]),
        ]
        for row in rows { same(found(in: table) { $0.words = row.words }, row.tasks) }
        same(found(in: table) { $0.isArray = true }, [3])
        same(found(in: table) { ($0.isArray, $0.submitters) = (false, ["bob"]) }, [2])
        same(found(in: table) { $0.node = "one" }, [])
        same(found(in: node.tableSnapshot) { $0.node = "one" }, [2, 3])
        same(found(in: node.tableSnapshot) { $0.words = ["ONE"] }, [2])
    }

    @Test func `a timeline shows each attempt once, and says what it leaves out`() throws {
        let rig = try sample()
        same(rig.node.table.chunkRows(of: FileCluster.task(0xabc3)).count, 2)
        func timeline(_ since: Int, _ until: Int, limit: Int = 9, pages: Int = 1, by: String? = nil)
            -> String
        {
            var query = Timeline.Query(period: Self.time(since)...Self.time(until), limit: limit)
            query.submitter = by
            let found = Timeline(query, in: rig.node.tableSnapshot, pagesMax: pages)
            var words = found.attempts.map { attempt in
                let end = attempt.end.map { "\($0.milliseconds / 1_000)" } ?? ""
                let mark = attempt.isEndEstimated ? "?" : ""
                return "\(attempt.state) \(attempt.start.milliseconds / 1_000)-\(end)\(mark)"
            }
            if let since = found.completeSince {
                words.append("\(found.omittedCount) more until \(since.milliseconds / 1_000)")
            }
            return (words + (found.isIncomplete ? ["incomplete"] : [])).joined(separator: ", ")
        }
        same(
            timeline(0, 99), "lost 10-50?, complete 20-25, failed 30-35, running 41-, running 50-")
        same(timeline(26, 40), "lost 10-50?, failed 30-35")
        same(timeline(0, 99, limit: 2), "running 41-, running 50-, 3 more until 50")
        same(timeline(0, 40, pages: 0, by: "bob"), "failed 30-35, incomplete")
    }

    @Test(arguments: [AttemptRow.Phase.claimed, .starting, .canceled])
    func `a timeline marks an attempt whose program has not run`(phase: AttemptRow.Phase) throws {
        var rig = try sample()
        var row = AttemptRow(
            token: FencingToken(generation: 1, index: 60), session: SessionID(9),
            node: TableBench.id(5), phase: phase)
        row.claimed = Self.time(60)
        rig.hear(row, of: FileCluster.task(0xabc2))
        let query = Timeline.Query(period: Self.time(0)...Self.time(99), limit: 9)
        let attempts = Timeline(query, in: rig.node.tableSnapshot).attempts
        same(attempts.filter(\.isUnstarted).map(\.task), [FileCluster.task(0xabc2)])
    }

    @Test func `the queue, the shares and the map count an array by its members`() throws {
        let node = try sample().node
        same(node.queueLength, QueueLength(queued: 32, running: 2))
        let shares = node.submitterShares.bySubmitter()
        same(shares["ann"]?.length, QueueLength(queued: 0, running: 1))
        same(shares["bob"]?.length, QueueLength(queued: 32, running: 1))
        same(shares["bob"]?.reserved, TaskSpec(command: ["a"]).resources)
        let states = node.memberStates(of: FileCluster.task(0xabc3))
        let wanted: [TaskState: [Int]] = [
            .complete: [4, 1, 0], .failed: [1, 0, 0], .running: [0, 1, 0], .queued: [0, 3, 2],
        ]
        same(states?.counts(in: 2..<14, cellSize: 5), wanted)
    }

    @Test(arguments: [0, 1])
    func `a share counts parts of GPUs, and lists its largest holders`(excess: Int) throws {
        var rig = try NodeRig { $0.takesTasks = false }
        let count = SubmitterShares.gpuHoldersMax + excess
        let ids = (0...count).map { FileCluster.task(UInt64(0xabc1 + $0)) }
        for (index, id) in ids.enumerated() {
            var spec = TaskSpec(command: ["fit"])
            spec.submitter = "ann"
            var usage = GPUUsage(names: ["0"])
            if index == 0 {
                spec.resources.gpuMebibytes = 2_048
                usage.cardMebibytes = 8_192
            } else {
                spec.resources.counts[ResourceCounts.gpu] = 1
            }
            rig.hear(.submit(spec, id: id, wall: Self.time(0), wantedCopies: 1))
            guard index < count else { continue }
            var row = AttemptRow(
                token: FencingToken(generation: 1, index: UInt64(index + 1)), session: SessionID(9),
                node: TableBench.id(5), phase: .running)
            row.reason = OutcomeReason("", gpus: usage)
            rig.hear(row, of: id)
        }
        let share = try #require(rig.node.submitterShares.bySubmitter()["ann"])
        same(share.reserved.gpuAmount, Double(count) - 0.75)
        same(share.queuedForGPUs, 1)
        same(share.gpuHolders.map(\.id), ids[1..<count] + (excess == 0 ? [ids[0]] : []))
    }

    @Test func `peers are polled only while a client asks, and silent ones are unknown`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        let ids = try (0..<3).map { try cluster.node($0) { $0.id } }
        var (packets, isCut) = (0, false)
        cluster.loses = { sender, _, packet in
            guard packet.hasPrefix("node use") else { return false }
            packets += 1
            return isCut && sender == 2
        }
        func cores() -> [UInt32?] {
            _ = cluster.ask(0, .nodeUse)
            guard case .nodeUse(let uses, _) = cluster.reply(0, .nodeUse) else { return [] }
            return ids.map { uses[$0]?.cpuMillis }
        }
        let running = try cluster.launch(FileCluster.plain(on: 1), as: FileCluster.task(1))
        same(packets, 0)
        same(cores(), [0, nil, 0])
        same(packets, 4)
        let use = Resources(cpuMillis: 700, memoryBytes: 5)
        cluster.tell(1, .containersMeasured([MeasuredUse(container: running.id, resources: use)]))
        cluster.run(for: .seconds(2))
        isCut = true
        same(cores(), [0, 700, 0])
        cluster.run(for: UsePoller.readingAgeMax(peerCount: 2))
        same(packets, 8)
        same(cores(), [0, nil, nil])
    }

    @Test func `a round asks a bounded number of peers, each in its turn`() throws {
        let rig = try NodeRig()
        var poller = UsePoller(node: rig.node.id)
        let peers = (1...1_000).map { NodeID(Wide128(high: 1, low: $0)) }
        var asked: [NodeID] = []
        for step in 0..<20 {
            let actions = poller.report(
                for: RequestID(1), reachable: peers, rig.node.executor.supervisor,
                at: rig.now + .milliseconds(500 * step))
            for case .common(.gossip(.send(_, let peer, _))) in actions { asked.append(peer) }
            same(asked.count, (step / 2 + 1) * UsePoller.roundSizeMax)
        }
        same(asked, peers)
    }
}
