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

/// The order in which one node takes the tasks of several submitters and priorities.
@Suite struct QueueOrderTests {
    private let ana = QueueKey(submitter: "ana")
    private let ben = QueueKey(submitter: "ben")

    @Test func `a batch follows the example of the DRF paper`() {
        let node = QueueNode(Resources(cpuMillis: 9_000, memoryBytes: 18 << 30))
        node.offer(20, ana, Resources(cpuMillis: 1_000, memoryBytes: 4 << 30))
        node.offer(20, ben, Resources(cpuMillis: 3_000, memoryBytes: 1 << 30))
        #expect(node.fill() == [ana, ben, ana, ben, ana])
    }

    @Test func `a counted resource can be the dominant one`() {
        var capacity = QueueNode.cores(6)
        capacity.counts["gpu"] = 2
        let node = QueueNode(capacity)
        node.offer(9, ana, Resources(cpuMillis: 1_000, memoryBytes: 1, counts: .init(["gpu": 1])))
        node.offer(9, ben)
        #expect(node.fill() == [ana, ben, ben, ben, ana, ben])
    }

    @Test func `closes come first, then priority, then share`() {
        let node = QueueNode(QueueNode.cores(4))
        let urgent = QueueKey(submitter: "ana", priority: 1)
        node.offer(9, ana)
        node.offer(9, ben)
        node.offer(3, urgent)
        node.offer(1, .closing, .zero)
        #expect(node.fill() == [.closing, urgent, urgent, urgent, ben])
    }

    /// A node with one slot is the hard case: whenever that slot is free, both submitters have a
    /// dominant share of zero, despite the backlog of one of them.
    @Test(arguments: [1, 4], [Duration.seconds(1), .seconds(3_600)])
    func `a new submitter gets the next slot despite an old flood`(slots: Int, length: Duration) {
        let node = QueueNode(QueueNode.cores(slots))
        node.offer(2_000, ana)
        _ = node.serve(100, every: length)
        node.now = node.now + length
        node.offer(1, ben)
        #expect(node.serve(1, every: .zero) == [ben])
    }

    @Test(arguments: ["ana", "ben"])
    func `a task n priorities lower is served once in n ageing steps`(submitter: String) {
        let node = QueueNode(QueueNode.cores(4))
        let low = QueueKey(submitter: submitter, priority: -3)
        node.offer(700, ana)
        node.offer(700, low)
        // A waiting line gains one priority level per ageing step of 16 claims. So the line with
        // priority -3 is served every three to four steps: three full steps, plus a partial one.
        let served = node.serve(640, every: .seconds(10))
        #expect((9...10).contains(served.count { $0 == low }))
    }

    @Test func `many priorities get no more than the highest of them alone`() {
        let counts = [1, 50].map { levels in
            let node = QueueNode(QueueNode.cores(4))
            node.offer(700, ana)
            for level in 0..<Int32(levels) {
                node.offer(50, QueueKey(submitter: "ben", priority: -3 - level))
            }
            return node.serve(640, every: .seconds(10)).count { $0.submitter == "ben" }
        }
        #expect(counts[0] > 0 && counts[1] == counts[0])
    }

    @Test func `a submitter whose services hold the larger share does not starve`() throws {
        let node = QueueNode(QueueNode.cores(4))
        node.shares.claimed(QueueNode.cores(8), by: ben, at: node.now)
        node.offer(1, ben)
        node.offer(700, ana)
        let place = try #require(node.serve(600, every: .seconds(10)).firstIndex(of: ben))
        #expect(place / Ageing.stepClaimCount == Ageing.starvationSteps)
    }

    @Test func `more submitters than one pass weighs are all served`() {
        let node = QueueNode(QueueNode.cores(1))
        for number in 0..<LineOrder.submittersMax + 9 {
            node.offer(1, QueueKey(submitter: "a\(number)"))
        }
        let last = QueueKey(submitter: "z", priority: 1)
        node.offer(1, last)
        #expect(node.serve(2, every: .seconds(1)).contains(last))
    }

    @Test func `an array gets its share although its window is smaller than a batch`() {
        let node = QueueNode(QueueNode.cores(32))
        node.offer(99, ana)
        node.now = node.now + .seconds(1)
        node.windows[ben] = 4
        #expect(node.fill().count { $0 == ben } == 16)
    }

    // MARK: Many nodes

    /// Lets 100 nodes each claim one task at the same moment, and returns those tasks' queue keys.
    ///
    /// The nodes are a sample from a cluster with 1,000 nodes and 1,000 claims a second.
    private func choices(held: [QueueKey: Int], _ offer: (QueueNode) -> Void) -> [QueueKey] {
        let ids = (0..<1_000).map { NodeID(Wide128(high: 0, low: $0)) }
        var shares = ClusterShares(capacity: QueueNode.cores(4_000))
        for (key, count) in held {
            for _ in 0..<count { shares.claimed(QueueNode.cores(1), by: key, at: .zero) }
        }
        for _ in 0..<250 { shares.claimed(.zero, by: ana, at: .zero + .seconds(1)) }
        return stride(from: 0, to: ids.count, by: 10).flatMap { index in
            let node = QueueNode(QueueNode.cores(1), seed: UInt64(index))
            node.stealer.ring = CandidateRing(
                of: ids[index], among: ids.filter { $0 != ids[index] })
            node.shares = shares
            offer(node)
            return node.serve(1, every: .zero)
        }
    }

    @Test func `few of many nodes ask for one new task, and the others stay busy`() {
        let chosen = choices(held: [ana: 2_000, QueueKey(submitter: "cy"): 2_000]) { node in
            node.offer(1, ana)
            node.now = node.now + .seconds(1)
            node.offer(1, ben)
        }
        #expect(chosen.count == 100)
        #expect((2...8).contains(chosen.count { $0 == ben }))
    }

    @Test(arguments: [(1_999, 40...80), (1_900, 100...100)])
    func `many nodes split between close shares only`(held: Int, expected: ClosedRange<Int>) {
        let chosen = choices(held: [ana: 2_000, ben: held]) { node in
            node.offer(1, ana)
            node.offer(1, ben)
            node.now = node.now + .seconds(1)
        }
        #expect(expected.contains(chosen.count { $0 == ben }))
    }

    @Test func `a new small task does not break up the room of a larger backlog at once`() {
        let chosen = choices(held: [ana: 4_000]) { node in
            node.offer(1, ana)
            node.now = node.now + .seconds(1)
            node.offer(1, ben, Resources(cpuMillis: 100, memoryBytes: 1))
        }
        #expect(chosen.count { $0 == ben } <= 1)
    }

    @Test(arguments: [0, 1] as [UInt32])
    func `room that a backlog leaves over is used without a delay for load`(gpus: UInt32) {
        var large = QueueNode.cores(4)
        large.counts["gpu"] = gpus
        let node = QueueNode(large)
        node.stealer.reserve(QueueNode.cores(1))
        node.offer(1, ana, large)
        node.now = node.now + .seconds(1)
        node.offer(1, ben)
        #expect(node.serve(1, every: .zero) == (gpus == 0 ? [ben] : []))
    }

    // MARK: Kept room

    @Test(arguments: [(0, true), (1, true), (-1_000, false)] as [(Int32, Bool)])
    func `room is kept for a large task only if it comes first`(priority: Int32, isKept: Bool) {
        let node = QueueNode(QueueNode.cores(4))
        node.offer(300, ana)
        _ = node.fill()
        let large = QueueKey(submitter: "ben", priority: priority)
        node.offer(1, large, QueueNode.cores(4))
        #expect(node.serve(70, every: .seconds(1)).contains(large) == isKept)
    }

    @Test(arguments: [QueueKey(submitter: "ana", priority: 1), QueueKey(submitter: "ben")])
    func `kept room blocks neither a higher priority nor a new submitter`(key: QueueKey) {
        let node = QueueNode(QueueNode.cores(8))
        node.offer(8, ana)
        _ = node.fill()
        node.offer(1, ana, QueueNode.cores(8))
        node.now = node.now + PassedTask.lead
        node.offer(9, ana)
        #expect(node.serve(2, every: .seconds(1)).isEmpty && node.stealer.favored != nil)
        node.offer(1, key)
        #expect(node.serve(1, every: .seconds(1)) == [key])
    }
}

/// Tests queue order in a simulated cluster, and how `why` reports it.
@Suite struct QueuePositionTests {
    /// A task that needs half a node.
    private func spec(_ submitter: String, priority: Int32 = 0, members: UInt32? = nil) -> TaskSpec
    {
        var spec = FileCluster.plain()
        spec.submitter = submitter
        spec.priority = priority
        spec.resources = Resources(cpuMillis: 500, memoryBytes: 1 << 20)
        spec.array = members.map { ArraySpec(indices: MemberIndices(1...$0)) }
        return spec
    }

    @Test(arguments: [1, 3], [(false, false), (true, false), (false, true)])
    func `a new submitter starts in the next free slot`(nodes: Int, arrays: (Bool, Bool)) throws {
        let cluster = try FileCluster(nodes)
        let flood = spec("ana", members: arrays.0 ? 2_000 : nil)
        cluster.insert(1...(arrays.0 ? 1 : 40), at: 0) { _ in flood }
        cluster.run(for: .seconds(2))
        let before = cluster.starts.map(\.id.task)
        try #require(before.count == 2 * nodes)
        cluster.submit(99, spec("ben", members: arrays.1 ? 1 : nil))
        cluster.run(for: .milliseconds(20))
        try cluster.finish(before[before.count - 1])
        cluster.run(for: .seconds(2))
        let started = cluster.starts.map(\.id.task).filter { !before.contains($0) }
        #expect(started.map { cluster.createdSpec(of: $0)?.submitter } == ["ben"])
    }

    @Test func `why counts what is ahead, and nothing that is held back or behind`() throws {
        let cluster = try FileCluster(1)
        cluster.insert(1...2, at: 0) { _ in spec("ana") }
        cluster.run(for: .seconds(1))
        cluster.insert(3...6, at: 0) { _ in spec("ana") }
        cluster.submit(7, spec("ben", members: 30))
        cluster.submit(8, spec("cy", priority: 5))
        cluster.submit(9, spec("cy", priority: -5))
        var waiting = spec("cy", priority: 5)
        waiting.notBefore = WallTime(milliseconds: 1 << 41)
        try #require(cluster.submit(10, waiting)?.copies != nil)
        func ahead(of number: UInt64) throws -> String? {
            try cluster.node(0) { $0.why(FileCluster.task(number), at: cluster.now) }.first?.ahead
        }
        #expect(
            try ahead(of: 5) == "1 task with a higher priority; submitters with a smaller share of "
                + "the cluster than its submitter's 100%: ben (0%, 30 queued); 2 older tasks of "
                + "the same submitter")
        #expect(try ahead(of: 7) == "1 task with a higher priority")
        #expect(try ahead(of: 9) == "35 tasks with a higher priority")
        for number in [1, 8, 10] as [UInt64] { #expect(try ahead(of: number) == nil) }
    }
}

/// A single node's `Stealer`, whose claims are always granted, and which may always keep room.
private final class QueueNode {
    var stealer: Stealer
    var shares: ClusterShares
    var now = Instant.zero
    /// For each simulated endless array, the number of chunks to add to the queue next.
    var windows: [QueueKey: Int] = [:]
    private var tasks: [(key: QueueKey, resources: Resources)] = []
    private var running: [Int] = []
    private var random: SeededGenerator

    init(_ capacity: Resources, seed: UInt64 = 1) {
        stealer = Stealer(policy: .proportional(), capacity: capacity)
        shares = ClusterShares(capacity: capacity)
        random = SeededGenerator(seed: seed)
    }

    static func cores(_ count: Int) -> Resources {
        Resources(cpuMillis: UInt32(count) * 1_000, memoryBytes: UInt64(count) << 30)
    }

    func offer(_ count: Int, _ key: QueueKey, _ resources: Resources = cores(1)) {
        for _ in 0..<count {
            stealer.offer(
                add(key, resources), resources: resources, key: key, at: now,
                generator: random.split())
        }
    }

    /// Waits out the steal delays, and returns the queue keys of the tasks that start.
    func fill() -> [QueueKey] {
        now = now + .seconds(1)
        return claim()
    }

    /// Ends `count` running tasks, oldest first and one per `interval`; returns the queue keys of
    /// the tasks that start meanwhile.
    func serve(_ count: Int, every interval: Duration) -> [QueueKey] {
        (0..<count).flatMap { _ in
            now = now + interval
            if !running.isEmpty {
                let (key, resources) = tasks[running.removeFirst()]
                stealer.release(resources, reservedAfter: 0)
                shares.released(resources, by: key)
            }
            return claim()
        }
    }

    private func add(_ key: QueueKey, _ resources: Resources) -> TaskID {
        tasks.append((key, resources))
        return TaskID(Wide128(high: 1, low: UInt64(tasks.count - 1)))
    }

    private func claim() -> [QueueKey] {
        for (key, count) in windows {
            for _ in 0..<count {
                stealer.offer(
                    chunk: add(key, Self.cores(1)), resources: Self.cores(1), key: key,
                    waited: .seconds(1), at: now, generator: random.split())
            }
            windows[key] = 0
        }
        guard var pass = stealer.beginPass(mayAsk: true, shares: shares, at: now) else { return [] }
        if let passed = stealer.passedTasks(in: pass, at: now).first {
            stealer.keepRoom(for: passed)
        }
        var batch: [TaskID] = []
        while let choice = stealer.next(of: &pass, at: now) {
            stealer.ask(for: choice)
            batch.append(choice.task)
        }
        let keys = batch.map { task in
            let (key, resources) = tasks[Int(task.value.low)]
            stealer.answered(task)
            stealer.remove(task)
            stealer.reserve(resources)
            shares.claimed(resources, by: key, at: now)
            running.append(Int(task.value.low))
            windows[key]? += 1
            return key
        }
        return keys.isEmpty ? [] : keys + claim()
    }
}
