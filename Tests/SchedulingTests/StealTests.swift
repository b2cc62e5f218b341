import Model
import TestSupport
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

extension StealQueue {
    /// The candidates that `scanWindow` visits; also checks that `oldest(fitting:)` returns the
    /// first of them.
    fileprivate mutating func window(fitting room: Resources) -> [Candidate] {
        let first = oldest(fitting: room)?.task
        var found: [Candidate] = []
        scanWindow(fitting: room) {
            found.append($0)
            return true
        }
        #expect(found.first?.task == first)
        return found
    }
}

@Suite struct StealQueueTests {
    private func task(_ number: Int) -> TaskID { TaskID(Wide128(high: 1, low: UInt64(number))) }

    private func insert(
        _ number: Int, at time: Duration = .zero, into queue: inout StealQueue
    ) {
        queue.insert(
            task(number), resources: .defaultRequest, at: .zero + time,
            generator: SeededGenerator(seed: 1))
    }

    /// The task that a node picks next; `ranks` gives the node's steal rank for each task, 0 by
    /// default.
    private func next(in queue: inout StealQueue, ranks: [Int: Int] = [:]) -> TaskID? {
        func turn(_ candidate: StealQueue.Candidate) -> Instant {
            candidate.turn(lag: Double(ranks[Int(candidate.task.value.low)] ?? 0))
        }
        return queue.window(fitting: .defaultRequest).min { turn($0) < turn($1) }?.task
    }

    @Test func `lower ranks go first, until a higher one has waited for its bound`() {
        var queue = StealQueue()
        let bound = StealQueue.rankAge * 3
        insert(1, into: &queue)
        insert(2, at: bound - .nanoseconds(1), into: &queue)
        insert(3, at: bound, into: &queue)
        #expect(next(in: &queue, ranks: [1: 3]) == task(2))
        queue.remove(task(2))
        #expect(next(in: &queue, ranks: [1: 3]) == task(1))
    }

    @Test func `a stream of rank-0 tasks does not starve a task of a later rank`() {
        var queue = StealQueue()
        insert(0, into: &queue)
        for number in 1...1_000 {
            insert(number, at: .milliseconds(10) * number, into: &queue)
            let first = next(in: &queue, ranks: [0: 4])
            guard let first, first != task(0) else {
                return #expect(number * 10 == 4_000)
            }
            queue.remove(first)
        }
        Issue.record("the first task still waits")
    }

    @Test func `of equals the one that was seen first goes first`() {
        var queue = StealQueue()
        for number in 0..<5 { insert(number, into: &queue) }
        let ranks = Dictionary(uniqueKeysWithValues: (0..<5).map { ($0, 1) })
        for number in 0..<5 {
            #expect(next(in: &queue, ranks: ranks) == task(number))
            queue.remove(task(number))
        }
    }

    @Test func `the window shows the oldest first and is bounded`() {
        var queue = StealQueue()
        for number in 0..<StealQueue.windowCount { insert(number, into: &queue) }
        #expect(queue.window(fitting: .defaultRequest).count == StealQueue.windowCount)
        insert(StealQueue.windowCount, into: &queue)
        let window = queue.window(fitting: .defaultRequest)
        #expect(window.count == StealQueue.windowCount)
        #expect(window.first?.task == task(0))
        #expect(window.last?.task == task(StealQueue.windowCount - 1))
    }

    @Test func `order survives removal and compaction`() {
        var queue = StealQueue()
        for number in 0..<1_000 { insert(number, into: &queue) }
        for number in 0..<1_000 where number % 10 != 3 { queue.remove(task(number)) }
        insert(5_000, into: &queue)
        let expected = stride(from: 3, to: 1_000, by: 10).map(task) + [task(5_000)]
        #expect(queue.window(fitting: .defaultRequest).map(\.task) == expected)
        #expect(queue.count == 101)
    }

    @Test func `inserting twice keeps the first place`() {
        var queue = StealQueue()
        insert(1, into: &queue)
        insert(2, into: &queue)
        insert(1, into: &queue)
        #expect(queue.window(fitting: .defaultRequest).map(\.task) == [task(1), task(2)])
    }

    @Test func `a postponement never shortens an earlier one`() {
        var queue = StealQueue()
        insert(1, into: &queue)
        queue.postpone(task(1), until: Instant(nanoseconds: 50))
        queue.postpone(task(1), until: Instant(nanoseconds: 20))
        #expect(queue[task(1)]?.notBefore == Instant(nanoseconds: 50))
    }

    @Test func `a postponed task hides no other, and returns to its place`() {
        var queue = StealQueue()
        let count = StealQueue.windowCount
        for number in 0...count { insert(number, into: &queue) }
        for number in 0..<count {
            queue.postpone(task(number), until: Instant(nanoseconds: 50 + Int64(number % 2)))
        }
        #expect(queue.window(fitting: .defaultRequest).map(\.task) == [task(count)])
        queue.endBackoffs(at: Instant(nanoseconds: 49))
        #expect(queue.window(fitting: .defaultRequest).map(\.task) == [task(count)])
        queue.endBackoffs(at: Instant(nanoseconds: 50))
        let even = stride(from: 0, to: count, by: 2).map(task)
        #expect(queue.window(fitting: .defaultRequest).map(\.task) == even + [task(count)])
        queue.endBackoffs(at: Instant(nanoseconds: 51))
        #expect(queue.window(fitting: .defaultRequest).map(\.task) == (0..<count).map(task))
    }

    @Test func `the longest postponement counts, also after compaction`() {
        var queue = StealQueue()
        for number in 0..<1_000 { insert(number, into: &queue) }
        for end in [50, 70] as [Int64] {
            queue.postpone(task(3), until: Instant(nanoseconds: end))
        }
        for number in 0..<1_000 where number % 10 != 3 { queue.remove(task(number)) }
        queue.endBackoffs(at: Instant(nanoseconds: 69))
        #expect(queue.window(fitting: .defaultRequest).first?.task == task(13))
        queue.endBackoffs(at: Instant(nanoseconds: 70))
        #expect(queue.window(fitting: .defaultRequest).first?.task == task(3))
    }

    /// A naive model of the steal queue.
    private struct PlainQueue {
        var tasks: [(task: TaskID, resources: Resources, backoff: Instant)] = []

        func window(fitting room: Resources, at now: Instant) -> [TaskID] {
            let fitting = tasks.filter { $0.backoff <= now && $0.resources.fits(within: room) }
            return fitting.prefix(StealQueue.windowCount).map(\.task)
        }
    }

    @Test(.slow, arguments: 0..<20 as Range<UInt64>)
    func `the window holds the oldest that fit, whatever happened before`(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        func amount(below bound: UInt32) -> Resources {
            Resources(
                cpuMillis: UInt32.random(in: 0..<bound, using: &random),
                memoryBytes: UInt64.random(in: 0..<UInt64(bound), using: &random),
                counts: ResourceCounts([
                    "gpu": UInt32.random(in: 0..<bound / 3, using: &random),
                    "licence": UInt32.random(in: 0..<bound / 3, using: &random),
                ]))
        }
        var queue = StealQueue()
        var plain = PlainQueue()
        for step in 0..<6_000 {
            let now = Instant(nanoseconds: Int64(step))
            let chosen = plain.tasks.indices.randomElement(using: &random)
            switch Int.random(in: 0..<16, using: &random) {
            case 0..<9:
                // Insert mostly large tasks, so that the few small ones are far apart in the queue.
                let resources = amount(below: step % 64 == 0 ? 4 : 9)
                queue.insert(
                    task(step), resources: resources, at: now,
                    generator: SeededGenerator(seed: 1))
                plain.tasks.append((task(step), resources, .zero))
            case 9..<13:
                guard let chosen else { continue }
                queue.remove(plain.tasks.remove(at: chosen).task)
            case 13:
                guard let chosen else { continue }
                let backoff = now + .nanoseconds(Int64.random(in: 1..<500, using: &random))
                queue.postpone(plain.tasks[chosen].task, until: backoff)
                plain.tasks[chosen].backoff = max(plain.tasks[chosen].backoff, backoff)
            default:
                let room = amount(below: 10)
                queue.endBackoffs(at: now)
                let found = queue.window(fitting: room).map(\.task)
                let isEqual = found == plain.window(fitting: room, at: now)
                #expect(isEqual, "step \(step)")
            }
        }
    }

    @Test func `stale postponements do not pile up`() {
        var queue = StealQueue()
        insert(1, into: &queue)
        let countMax = StealQueue.backoffsSlack + 2
        for end in 1...countMax {
            queue.postpone(task(1), until: Instant(nanoseconds: Int64(end)))
        }
        #expect(queue.backoffs.count == countMax)
        queue.postpone(task(1), until: .distantFuture)
        #expect(queue.backoffs.count == 1)
        #expect(queue.backoffs.next == .distantFuture)
    }
}

@Suite struct StealerTests {
    /// After a cluster-wide restart, each node sees the whole backlog before it knows any peer.
    @Test(.slow) func `nodes that learn of each other after their tasks prefer different ones`()
        throws
    {
        let nodes = (1...100).map { NodeID(Wide128(high: 0, low: $0)) }
        let tasks = (0..<UInt64(Stealer.windowCount)).map { TaskID(Wide128(high: 1, low: $0)) }
        let policy = StealPolicy.proportional()
        var choices: [TaskID: Int] = [:]
        for node in nodes {
            var stealer = Stealer(
                policy: policy, capacity: Resources(cpuMillis: 4_000, memoryBytes: 4 << 30))
            for task in tasks {
                stealer.offer(
                    task, resources: .defaultRequest, at: .zero,
                    generator: SeededGenerator(seed: 1))
            }
            stealer.ring = CandidateRing(of: node, among: nodes.filter { $0 != node })
            let now = Instant.zero + .seconds(10)
            let begun = stealer.beginPass(mayAsk: true, at: now)
            var pass = try #require(begun)
            let next = stealer.next(of: &pass, at: now)
            let choice = try #require(next)
            let rank = Int(stealer.lag(for: choice.task))
            #expect(rank == tasks.map { Int(stealer.lag(for: $0)) }.min())
            choices[choice.task, default: 0] += 1
        }
        // Only nodes with steal rank 0 for a task choose it, so at most `candidates` nodes choose
        // each task.
        let candidates = Int(try #require(policy.rule.candidates))
        #expect(choices.values.allSatisfy { $0 <= candidates }, "\(choices.values)")
    }

    /// A lost machine holds many tasks that must wait for its return, so the lock denies all claims
    /// on them.
    @Test func `denied claims do not block a newer task`() throws {
        var stealer = Stealer(
            policy: .none, capacity: Resources(cpuMillis: 4_000, memoryBytes: 4 << 30))
        let tasks = (0...UInt64(Stealer.windowCount)).map { TaskID(Wide128(high: 1, low: $0)) }
        let now = Instant.zero
        for task in tasks {
            stealer.offer(
                task, resources: .defaultRequest, at: now, generator: SeededGenerator(seed: 1))
        }
        for task in tasks.dropLast() { stealer.denied(task, retryAfter: .seconds(20), at: now) }
        let begun = stealer.beginPass(mayAsk: true, at: now)
        var pass = try #require(begun)
        let choice = stealer.next(of: &pass, at: now)
        #expect(choice?.task == tasks.last)
        let other = stealer.next(of: &pass, at: now)
        #expect(other == nil)
        #expect(stealer.nextPass == now + .seconds(20))
    }

    /// A small service runs on the node, so the older, whole-node tasks never have room.
    @Test func `tasks that find no room do not block a newer one`() throws {
        let capacity = Resources(cpuMillis: 8_000, memoryBytes: 8 << 30)
        var stealer = Stealer(policy: .none, capacity: capacity)
        stealer.reserve(.defaultRequest)
        let tasks = (0...4 * UInt64(Stealer.windowCount)).map { TaskID(Wide128(high: 1, low: $0)) }
        let now = Instant.zero
        for task in tasks {
            stealer.offer(
                task, resources: task == tasks.last ? .defaultRequest : capacity, at: now,
                generator: SeededGenerator(seed: 1))
        }
        let begun = stealer.beginPass(mayAsk: true, at: now)
        var pass = try #require(begun)
        let choice = stealer.next(of: &pass, at: now)
        #expect(choice?.task == tasks.last)
        stealer.release(.defaultRequest, reservedAfter: stealer.reportCount)
        let next = stealer.beginPass(mayAsk: true, at: now)
        pass = try #require(next)
        let oldest = stealer.next(of: &pass, at: now)
        #expect(oldest?.task == tasks.first)
    }

    /// A program outside Magpie uses two thirds of the machine's memory.
    @Test func `free memory is promised to one task only, even before the task uses it`() throws {
        let capacity = Resources(cpuMillis: 64_000, memoryBytes: 64 << 30)
        let large = Resources(cpuMillis: 1_000, memoryBytes: 16 << 30)
        func pressure(available gibibytes: UInt64) -> MachinePressure {
            MachinePressure(memoryAvailableBytes: gibibytes << 30, isDiskFull: false)
        }
        var stealer = Stealer(policy: .none, capacity: capacity)
        stealer.felt(pressure(available: 22))
        let now = Instant.zero
        for number in 0..<3 as Range<UInt64> {
            stealer.offer(
                TaskID(Wide128(high: 1, low: number)), resources: large, at: now,
                generator: SeededGenerator(seed: 1))
        }
        let begun = stealer.beginPass(mayAsk: true, at: now)
        var pass = try #require(begun)
        let first = stealer.next(of: &pass, at: now)
        let choice = try #require(first)
        stealer.ask(for: choice)
        let second = stealer.next(of: &pass, at: now)
        #expect(second == nil)
        stealer.answered(choice.task)
        stealer.remove(choice.task)
        stealer.reserve(large)
        // The program has started, but allocates its memory only after several memory pressure
        // reports.
        for _ in 1..<Stealer.reportsMax {
            stealer.felt(pressure(available: 22))
            #expect(!stealer.hasRoom(for: large))
        }
        for _ in 0..<Stealer.reportsMax { stealer.felt(pressure(available: 6)) }
        #expect(!stealer.hasRoom(for: large))
        stealer.release(large, reservedAfter: 1)
        // Freed memory counts only after the next pressure report.
        #expect(!stealer.hasRoom(for: large))
        stealer.felt(pressure(available: 22))
        #expect(stealer.hasRoom(for: large))
    }

    @Test func `memory that nobody has used is not given away twice when its task ends`() {
        let capacity = Resources(cpuMillis: 64_000, memoryBytes: 64 << 30)
        let large = Resources(cpuMillis: 1_000, memoryBytes: 16 << 30)
        var stealer = Stealer(policy: .none, capacity: capacity)
        let pressure = MachinePressure(memoryAvailableBytes: 22 << 30, isDiskFull: false)
        stealer.felt(pressure)
        stealer.reserve(large)
        for _ in 0..<Stealer.reportsMax { stealer.felt(pressure) }
        stealer.release(large, reservedAfter: 1)
        stealer.reserve(large)
        #expect(!stealer.hasRoom(for: large))
    }

    @Test func `memory that a task reserves and does not use is left to others after a while`() {
        let capacity = Resources(cpuMillis: 64_000, memoryBytes: 64 << 30)
        let large = Resources(cpuMillis: 1_000, memoryBytes: 16 << 30)
        let pressure = MachinePressure(memoryAvailableBytes: 22 << 30, isDiskFull: false)
        var stealer = Stealer(policy: .none, capacity: capacity)
        stealer.felt(pressure)
        stealer.reserve(large)
        for _ in 1..<Stealer.reportsMax { stealer.felt(pressure) }
        #expect(!stealer.hasRoom(for: large))
        stealer.felt(pressure)
        #expect(stealer.hasRoom(for: large))
    }

    /// It is common for a node to postpone a queued task and dequeue it right afterwards, because
    /// the task has ended on another node.
    @Test func `a postponed task that was removed does not wake a node with a backlog`() {
        let capacity = Resources(cpuMillis: 4_000, memoryBytes: 4 << 30)
        var stealer = Stealer(policy: .none, capacity: capacity)
        let now = Instant.zero
        let tasks = (0..<3).map { TaskID(Wide128(high: 1, low: $0)) }
        for task in tasks {
            // None of the tasks fits the node.
            stealer.offer(
                task, resources: capacity + capacity, at: now, generator: SeededGenerator(seed: 1))
        }
        for task in tasks.dropFirst() { stealer.postpone(task, until: now + .seconds(2)) }
        stealer.postpone(tasks[1], until: now + .seconds(3))
        stealer.remove(tasks[2])
        _ = stealer.beginPass(mayAsk: true, at: now)
        #expect(stealer.nextPass == now + .seconds(3))
        stealer.remove(tasks[1])
        _ = stealer.beginPass(mayAsk: true, at: now)
        #expect(stealer.nextPass == nil)
    }
}

@Suite struct TimerHeapTests {
    @Test func `items come out in order of time, then of insertion`() {
        var heap = TimerHeap<Int>()
        var generator = SeededGenerator(seed: 2)
        var expected: [(Int64, Int)] = []
        for item in 0..<500 {
            let due = Int64.random(in: 0..<50, using: &generator)
            heap.insert(item, due: Instant(nanoseconds: due))
            expected.append((due, item))
        }
        expected.sort { $0 < $1 }
        var found: [Int] = []
        while let item = heap.popDue(at: .distantFuture) { found.append(item) }
        #expect(found == expected.map(\.1))
    }

    @Test func `nothing comes out before it is due`() {
        var heap = TimerHeap<Int>()
        heap.insert(1, due: Instant(nanoseconds: 10))
        #expect(heap.popDue(at: Instant(nanoseconds: 9)) == nil)
        #expect(heap.next == Instant(nanoseconds: 10))
        #expect(heap.popDue(at: Instant(nanoseconds: 10)) == 1)
    }
}

@Suite struct HolderIndexTests {
    @Test func `usage follows the holder`() {
        let task = TaskID(Wide128(high: 1, low: 1))
        let first = NodeID(Wide128(high: 1, low: 0))
        let second = NodeID(Wide128(high: 2, low: 0))
        let amount = Resources(cpuMillis: 100, memoryBytes: 5)
        var index = HolderIndex()
        index.update(task, holder: first, resources: amount, key: QueueKey(), at: .zero)
        index.update(task, holder: first, resources: amount, key: QueueKey(), at: .zero)
        #expect(index[first].count == 1)
        #expect(index[first].resources == amount)
        index.update(task, holder: second, resources: amount, key: QueueKey(), at: .zero)
        #expect(index[first].count == 0)
        #expect(index[first].resources == .zero)
        #expect(index.tasks(of: second) == [task])
        index.update(task, holder: nil, resources: amount, key: QueueKey(), at: .zero)
        #expect(index.tasks(of: second).isEmpty)
    }
}

@Suite struct PeerMessageTests {
    private var container: ContainerID {
        ContainerID(
            task: TaskID(Wide128(high: 1, low: 1)), token: FencingToken(generation: 1, index: 4))
    }

    @Test func `messages round-trip through the codec`() throws {
        let chunk = LogChunk(
            entries: [
                LogEntry(stream: .stderr, time: WallTime(milliseconds: 5), bytes: [1, 2])
            ], next: LogCursor(segment: 1, offset: 9), isEnd: true)
        let messages: [PeerMessage] = [
            .table([1, 2]), .lock([3]), .logAnswer(LogReadID(7), chunk),
            .logAnswer(LogReadID(8), nil), .logCopy(container, chunk),
            .logKept(container, chunk.next),
            .copyQuery(LogReadID(9), container, .lastLines(5, of: .stderr)),
            .copyQuery(LogReadID(9), container, .newest(after: chunk.next)),
            .signal(MeasureID(7), container, 15), .signalAnswer(MeasureID(7), true),
            .signalAnswer(MeasureID(.max), false),
            .gone(NodeID(Wide128(high: 3, low: 3)), container.token),
            .logQuery(
                PeerMessage.LogQuery(
                    read: LogReadID(1), container: container, start: .at(.beginning),
                    waitAtMost: .seconds(1))),
        ]
        for message in messages {
            #expect(try PeerMessage(decoding: message.encoded).encoded == message.encoded)
        }
    }

    @Test func `a wait at its bound is read and one past it is refused`() throws {
        func query(_ wait: Duration) -> [UInt8] {
            PeerMessage.logQuery(
                PeerMessage.LogQuery(
                    read: LogReadID(1), container: container, start: .at(.beginning),
                    waitAtMost: wait)
            ).encoded
        }
        _ = try PeerMessage(decoding: query(PeerMessage.waitMax))
        #expect(throws: CodecError.outOfBounds) {
            try PeerMessage(decoding: query(PeerMessage.waitMax + .nanoseconds(1)))
        }
    }

    @Test func `a signal that does not exist is refused`() {
        #expect(throws: CodecError.outOfBounds) {
            try PeerMessage(decoding: PeerMessage.signal(MeasureID(7), container, 65).encoded)
        }
    }
}
