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

/// A large task competing with a steady stream of small ones.
@Suite struct KeptRoomTests {
    @Test func `small tasks go first for a while, then room is kept for the large one`() throws {
        let node = BusyNode(service: .seconds(8))
        let seconds = try #require(node.secondsUntilLarge(within: .seconds(600)))
        #expect((30...40).contains(seconds))
    }

    @Test func `the large one waits no longer than the small tasks run`() throws {
        let node = BusyNode(service: .seconds(600))
        let seconds = try #require(node.secondsUntilLarge(within: .seconds(36_000)))
        #expect(seconds <= 600)
    }

    @Test func `nothing is kept where a service leaves no room anyway`() {
        let node = BusyNode(service: .seconds(8), services: 1)
        #expect(node.secondsUntilLarge(within: .seconds(3_600)) == nil)
        // Small tasks keep three cores busy for an hour. Each takes 8 s, plus 0.25 s until the next
        // scheduling pass.
        #expect(node.startedCount > 3 * 3_600 / 9)
    }

    @Test func `kept room is released once another node has the task`() {
        let node = BusyNode(service: .seconds(8))
        #expect(node.secondsUntilLarge(within: .seconds(33)) == nil)
        #expect(node.stealer.favored == BusyNode.large)
        let before = node.startedCount
        node.stealer.remove(BusyNode.large)
        #expect(node.stealer.isPassNeeded && node.stealer.favored == nil)
        #expect(node.secondsUntilLarge(within: .seconds(36)) == nil)
        #expect(node.startedCount > before)
    }

    /// The large task is held by an unreachable node, so the lock denies it to all others.
    @Test func `room is not kept for a task that somebody holds`() throws {
        let node = BusyNode(service: .seconds(8))
        _ = try #require(node.secondsUntilLarge(within: .seconds(600)))
        node.deny(retryAfter: .seconds(10))
        #expect(node.stealer.favored == nil)
        let before = node.startedCount
        #expect(node.secondsUntilLarge(within: .seconds(45)) == nil)
        #expect(node.startedCount >= before + 4)
        node.stealer.markHeld(BusyNode.large)
        for seconds in 46..<600 {
            // Whenever all cores happen to be free, the node asks for the large task, and is denied
            // again.
            if node.secondsUntilLarge(within: .seconds(seconds)) != nil {
                node.deny(retryAfter: .seconds(10))
            }
            #expect(node.stealer.favored == nil)
        }
    }

    /// Scenario: while room is kept for the large task, programs outside Magpie use up the memory
    /// that small tasks had reserved but not used.
    @Test func `room is kept no longer once the machine can't have it`() {
        let node = BusyNode(service: .seconds(8))
        #expect(node.secondsUntilLarge(within: .seconds(33)) == nil)
        #expect(node.stealer.favored == BusyNode.large)
        node.stealer.felt(MachinePressure(memoryAvailableBytes: 0, isDiskFull: false))
        #expect(node.secondsUntilLarge(within: .seconds(34)) == nil)
        #expect(node.stealer.favored == nil)
    }

    @Test func `room stays kept for as long as the tasks in the way run`() {
        let node = BusyNode(service: .seconds(8))
        #expect(node.secondsUntilLarge(within: .seconds(27)) == nil)
        node.service = .seconds(1_000_000)
        #expect(node.secondsUntilLarge(within: .seconds(40)) == nil)
        let before = node.startedCount
        #expect(node.secondsUntilLarge(within: .seconds(3_600)) == nil)
        #expect(node.stealer.favored == BusyNode.large && node.startedCount == before)
        #expect(node.stealer.nextPass == nil)
    }

    @Test(arguments: [(119, 1, 1), (120, 1, 2), (479, 1, 2), (480, 1, 3), (0, 5, 5), (7_680, 2, 6)])
    func `more nodes join in as the wait grows`(seconds: Int, tasks: Int, nodes: Int) {
        let passed = PassedTask(
            task: BusyNode.large, resources: BusyNode.capacity, waited: .seconds(seconds),
            count: tasks)
        #expect(passed.keeperCount == nodes)
    }

    /// The large task must be chosen, even though the scan window is full of older tasks that also
    /// fit on the empty node.
    @Test func `the task that room was kept for gets it`() throws {
        var stealer = Stealer(policy: .none, capacity: BusyNode.capacity)
        stealer.reserve(BusyNode.capacity)
        let older = (1...UInt64(Stealer.windowCount)).map { TaskID(Wide128(high: 0, low: $0)) }
        for task in older + [BusyNode.large] {
            stealer.offer(
                task, resources: task == BusyNode.large ? BusyNode.capacity : KeptRoomTests.half,
                at: .zero, generator: SeededGenerator(seed: 1))
        }
        stealer.keepRoom(for: PassedTask(task: BusyNode.large, resources: BusyNode.capacity))
        stealer.release(BusyNode.capacity, reservedAfter: 0)
        let begun = stealer.beginPass(mayAsk: true, at: .zero + .seconds(61))
        var pass = try #require(begun)
        let choice = stealer.next(of: &pass, at: .zero + .seconds(61))
        #expect(choice?.task == BusyNode.large)
    }

    private static let half = Resources(cpuMillis: 2_000, memoryBytes: 2 << 30)

    private func insert(
        _ number: Int, _ resources: Resources, at time: Duration = .zero,
        into queue: inout StealQueue
    ) {
        queue.insert(
            TaskID(Wide128(high: 1, low: UInt64(number))), resources: resources,
            at: .zero + time, generator: SeededGenerator(seed: 1))
    }

    /// Queues a small task at a much later time; returns the oldest task of each size among those
    /// queued at least `lead` before it.
    private func passed(in queue: inout StealQueue, _ lead: Duration = PassedTask.lead) -> [UInt64]
    {
        insert(1 << 20, BusyNode.small, at: PassedTask.lead, into: &queue)
        guard let other = queue[TaskID(Wide128(high: 1, low: 1 << 20))] else { return [] }
        return queue.oldestOfEachSize(since: other.since - lead).map(\.task.value.low)
    }

    @Test func `of each size the oldest gets its turn, whatever stands before it`() {
        var queue = StealQueue()
        for number in 0..<400 { insert(number, BusyNode.capacity, into: &queue) }
        for number in 400..<800 { insert(number, KeptRoomTests.half, into: &queue) }
        #expect(passed(in: &queue, PassedTask.lead + .nanoseconds(1)).isEmpty)
        #expect(passed(in: &queue) == [0, 400])
        queue.remove(TaskID(Wide128(high: 1, low: 0)))
        queue.postpone(TaskID(Wide128(high: 1, low: 1)), until: .distantFuture)
        queue.markHeld(TaskID(Wide128(high: 1, low: 2)))
        #expect(passed(in: &queue) == [3, 400])
    }

    @Test func `a pass examines a bounded number of sizes and queue positions`() {
        var queue = StealQueue()
        for number in 0...StealQueue.sizesMax {
            let resources = Resources(cpuMillis: 2_000 + UInt32(number), memoryBytes: 1)
            insert(number, resources, into: &queue)
        }
        #expect(passed(in: &queue).count == StealQueue.sizesMax)
        queue = StealQueue()
        for number in 1..<StealQueue.placesMax { insert(number, BusyNode.capacity, into: &queue) }
        insert(StealQueue.placesMax, KeptRoomTests.half, into: &queue)
        #expect(passed(in: &queue) == [1, UInt64(StealQueue.placesMax)])
        queue = StealQueue()
        for number in 0..<StealQueue.placesMax { insert(number, BusyNode.capacity, into: &queue) }
        insert(StealQueue.placesMax, KeptRoomTests.half, into: &queue)
        #expect(passed(in: &queue) == [0])
    }
}

/// A busy four-core node with an endless supply of small tasks, and one large task waiting.
private final class BusyNode {
    static let capacity = Resources(cpuMillis: 4_000, memoryBytes: 4 << 30)
    static let small = Resources(cpuMillis: 1_000, memoryBytes: 1 << 30)
    static let large = TaskID(Wide128(high: 1, low: 0))

    var stealer: Stealer
    /// How long small tasks run.
    var service: Duration
    private(set) var startedCount = 0
    private var now = Instant.zero
    /// The end times of the running tasks.
    private var running: [Instant] = []
    /// The resources of services, which never end.
    private var services = Resources.zero

    init(service: Duration, services: Int = 0) {
        stealer = Stealer(policy: .none, capacity: BusyNode.capacity)
        self.service = service
        for core in 0..<4 {
            stealer.reserve(BusyNode.small)
            if core < services {
                self.services = self.services + BusyNode.small
            } else {
                // Stagger the tasks' end times.
                running.append(now + service * (core + 1) / 4)
            }
        }
        offer(BusyNode.large, BusyNode.capacity)
        offerSmall()
    }

    private func offer(_ task: TaskID, _ resources: Resources) {
        stealer.offer(task, resources: resources, at: now, generator: SeededGenerator(seed: 1))
    }

    private func offerSmall() {
        offer(TaskID(Wide128(high: 2, low: UInt64(startedCount))), BusyNode.small)
    }

    /// Runs until the clock reaches `limit`, and returns the second at which the large task was
    /// chosen, or `nil` if it was not.
    func secondsUntilLarge(within limit: Duration) -> Double? {
        while now - .zero < limit {
            now = now + .milliseconds(250)
            for end in running where end <= now {
                stealer.release(BusyNode.small, reservedAfter: 0)
            }
            running.removeAll { $0 <= now }
            while let task = choose() {
                if task == BusyNode.large { return (now - .zero) / .seconds(1) }
                stealer.remove(task)
                stealer.reserve(BusyNode.small)
                running.append(now + service)
                startedCount += 1
                offerSmall()
            }
        }
        return nil
    }

    private func choose() -> TaskID? {
        guard var pass = stealer.beginPass(mayAsk: true, at: now) else { return nil }
        for passed in stealer.passedTasks(in: pass, at: now) {
            let needed = services + passed.resources
            if needed.fits(within: BusyNode.capacity) { stealer.keepRoom(for: passed) }
        }
        return stealer.next(of: &pass, at: now)?.task
    }

    func deny(retryAfter: Duration) {
        stealer.denied(BusyNode.large, retryAfter: retryAfter, at: now)
    }
}
