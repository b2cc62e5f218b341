import CRDT
import Model
import NodeInspection
import TestSupport
import Testing

@testable import ClusterHarness
@testable import Table

/// A cluster with ended tasks, and one node that has missed them; all probe each other.
struct CatchUpRun {
    private(set) var bench: TableLoadBench
    private var random = SeededGenerator(seed: 7)
    private var taskCount = 0
    private var dead: Set<Int> = []
    /// The bytes that the late node had sent and received before it was connected.
    private var movedBefore = 0
    /// The size of the records that the late node lacked then.
    private var gapSizeBytes = 0

    /// The index of the node that is behind.
    static let late = 0
    private static let count = 5

    /// Gives all nodes `known` tasks, and all but the late one `missed` more.
    init(
        known: Int = 0, missed: Int, padding: Int = 100,
        adjust: (Int, inout TableConfiguration) -> Void = { _, _ in }
    ) {
        bench = TableLoadBench(
            seed: 3, count: CatchUpRun.count,
            configuration: TableConfiguration(retention: .seconds(3_600)), adjust: adjust)
        addTasks(known, padding: padding)
        connect(CatchUpRun.late) { $0.queueSizeBytesMax = 0 }
        addTasks(missed, padding: padding)
        // Let each node's comparison of ranges become due.
        bench.run(for: .seconds(40))
        gapSizeBytes = sizeBytes(at: 1) - sizeBytes(at: CatchUpRun.late)
        movedBefore = movedSizeBytes
        connect(CatchUpRun.late) { $0.queueSizeBytesMax = 16 << 20 }
        connect(CatchUpRun.late) { $0.delay = .milliseconds(40) }
    }

    /// Submits each task on one node, and ends it on a random one, so that its dots are scattered.
    private mutating func addTasks(_ count: Int, padding: Int) {
        for first in stride(from: taskCount, to: taskCount + count, by: 100) {
            let ids = (first..<first + 100).map { TableBench.task(UInt64($0)) }
            for id in ids {
                let spec = TaskSpec(command: ["run", String(repeating: "x", count: padding)])
                let wall = WallTime(milliseconds: 1)
                bench.step(drawWorker(), .submit(spec, id: id, wall: wall, wantedCopies: 1))
            }
            bench.run(for: .milliseconds(20))
            for id in ids {
                let (outcome, wall) = (TaskOutcome(kind: .complete), WallTime(milliseconds: 2))
                bench.step(drawWorker(), .close(id, outcome, token: nil, wall: wall))
            }
        }
        taskCount += count
        bench.run(for: .seconds(5))
    }

    private mutating func drawWorker() -> Int { 1 + Int(random.next() % UInt64(Self.count - 1)) }

    /// Changes all links of a node.
    mutating func connect(_ node: Int, _ change: (inout TableLoadBench.Link) -> Void) {
        for other in 0..<CatchUpRun.count where other != node && !dead.contains(other) {
            change(&bench.links[node][other])
            change(&bench.links[other][node])
        }
    }

    /// Silences the node that has sent the late node most; no member list shows that.
    mutating func killSupplier() {
        let sent = bench.traffic.map { $0[CatchUpRun.late] }
        guard let supplier = sent.indices.max(by: { sent[$0] < sent[$1] }) else { return }
        connect(supplier) { $0.queueSizeBytesMax = 0 }
        dead.insert(supplier)
    }

    /// Runs until the late node has this share of the tasks, for at most five minutes.
    ///
    /// Every 100 ms, a peer probes it or is probed, as when a large cluster retries a dead member.
    mutating func run(untilShare share: Double = 1) {
        for round in 0..<3_000 where Double(heldCount) < share * Double(taskCount) {
            let (peer, late) = (drawWorker(), CatchUpRun.late)
            let (prober, probed) = round % 2 == 0 ? (peer, late) : (late, peer)
            if !dead.contains(peer) {
                let question = bench.replicas[prober].digestBytes
                let answer = bench.replicas[probed].digestBytes
                bench.step(
                    probed, .compared(question, with: TableBench.id(prober), isAnswer: false))
                bench.step(prober, .compared(answer, with: TableBench.id(probed), isAnswer: true))
            }
            bench.run(for: .milliseconds(100))
        }
        if share == 1 { bench.run(for: .seconds(5)) }
    }

    /// How many tasks the late node has.
    var heldCount: Int { bench.replicas[CatchUpRun.late].table.tasks.count }

    /// All bytes to and from the late node since it was connected, over the size of its gap.
    var movedShare: Double { Double(movedSizeBytes - movedBefore) / Double(gapSizeBytes) }

    private var movedSizeBytes: Int {
        let late = CatchUpRun.late
        return bench.traffic.reduce(0) { $0 + $1[late] } + bench.traffic[late].reduce(0, +)
    }

    private func sizeBytes(at index: Int) -> Int {
        bench.replicas[index].table.records.reduce(0) { $0 + TaskDelta($1).encoded.count }
    }
}

/// A node that is far behind takes what it lacks from one supplier, in pieces.
@Suite struct CatchUpTests {
    private let rowsMax = TableConfiguration(retention: .zero).rowsAtOnceMax

    private func expectCaughtUp(_ run: CatchUpRun, within share: Double = 1.5) {
        #expect(run.bench.isConverged)
        #expect((1...share).contains(run.movedShare))
        #expect(run.bench.rowsAtOnce[CatchUpRun.late] <= rowsMax)
    }

    @Test(arguments: [0, 1_000])
    func `a node that joins or returns moves little more than it lacks`(known: Int) {
        var run = CatchUpRun(known: known, missed: 3_000)
        run.run()
        expectCaughtUp(run)
    }

    @Test(.slow) func `a context too scattered for one page costs little more`() {
        var run = CatchUpRun(missed: 34_000)
        run.run()
        expectCaughtUp(run)
    }

    @Test func `another peer goes on where a dead supplier has stopped`() {
        var run = CatchUpRun(missed: 4_000)
        run.run(untilShare: 0.4)
        #expect(run.heldCount < 3_000)
        run.killSupplier()
        run.run()
        expectCaughtUp(run)
    }

    @Test(.slow) func `a link that is slower than the timeout does not multiply the records`() {
        var run = CatchUpRun(missed: 5_000)
        run.connect(CatchUpRun.late) { $0.sizeBytesPerSecond = 25_000 }
        run.run()
        expectCaughtUp(run)
    }

    @Test(.slow) func `the large replies of release 7 are merged in pieces`() {
        var run = CatchUpRun(missed: 6_000) { index, configuration in
            configuration.sliceSize = WorkBudget.sliceSize
            if index != CatchUpRun.late { configuration.rowsAtOnceMax = TableMessage.deltasMax }
        }
        run.run()
        expectCaughtUp(run)
    }

    @Test(.slow) func `a joiner that asks every peer, as release 7 does, gets the whole table`() {
        var run = CatchUpRun(missed: 3_000) { index, configuration in
            if index == CatchUpRun.late { configuration.mutation = .asksEveryPeer }
        }
        run.run()
        expectCaughtUp(run, within: 2)
    }

    @Test func `a gap that no peer fills stops anti-entropy only for a while`() {
        var bench = TableBench(seed: 1, count: 3)
        var forged = DotSet()
        forged.insert(1...1_000_000, of: 77)
        let page = TableMessage.context(DotPage(set: forged), wantsReply: true).encoded
        bench.submit(1, at: 1, copies: 1)
        bench.packets = []
        for second in 0..<40 {
            bench.step(0, .received(page, from: TableBench.id(1 + second % 2)))
            _ = bench.takePackets { _ in true }
            bench.now = bench.now + .seconds(1)
        }
        bench.step(0, .received(page, from: TableBench.id(1)))
        bench.step(0, .received(page, from: TableBench.id(2)))
        #expect(Set(bench.packets.map(\.to)) == [1, 2])
    }

    @Test(arguments: [0, 1])
    func `ranges beyond the limit are not compared`(extra: Int) {
        var bench = TableBench(seed: 1, count: 2)
        bench.configuration.sliceSize = WorkBudget.sliceSize
        bench.restart(0)
        let whole = TableRange(lower: TableRange.whole.lower, upper: nil, content: .sum(1))
        let list = Array(repeating: whole, count: TableRange.comparedAtOnceMax + extra)
        let sentCount = bench.packets.count
        bench.step(0, .received(TableMessage.ranges(list).encoded, from: TableBench.id(1)))
        #expect((bench.packets.count > sentCount) == (extra == 0))
    }
}
