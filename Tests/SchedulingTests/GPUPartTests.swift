import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Tests tasks with parts of GPUs, beside each other and beside whole-card tasks.
@Suite struct GPUPartTests {
    // MARK: Placing

    @Test func `parts fill a used card first, and then the smallest free one`() throws {
        let lab = try Lab([80, 24, 80])
        let cards = try [8, 30, 8, 8, 8, 50].map { try lab.run(part: $0).card }
        #expect(cards == [1, 0, 1, 1, 0, 2])
    }

    @Test func `a burst of parts starts as many as the cards hold`() throws {
        let lab = try Lab([80, 24])
        for _ in 0..<20 { lab.submit(part: 8) }
        lab.cluster.pass(10)
        #expect(
            lab.cluster.starts.map(lab.card).sorted() == repeatElement(0, count: 10) + [1, 1, 1])
        #expect(try lab.lostClaimCount() == 0)
    }

    @Test func `two cards with 6 GB free take no task of 10`() throws {
        let lab = try Lab([24, 24])
        let first = try lab.run(part: 18)
        try lab.run(part: 18)
        let (large, small) = (lab.submit(part: 10), try lab.run(part: 6))
        lab.cluster.pass(10)
        #expect(try !lab.cluster.hasStarted(large) && lab.lostClaimCount() == 0)
        #expect(try lab.cluster.wait(of: FileCluster.task(large), at: 0)?.kind == .noRoom)
        lab.cluster.end(first.attempt)
        lab.cluster.pass(3)
        #expect(lab.cluster.hasStarted(large) && small.card == first.card)
    }

    @Test(arguments: [(0, 8), (8, 0)])
    func `a part and a whole-card task never meet`(first: UInt32, second: UInt32) throws {
        let lab = try Lab([80])
        let (holder, waiter) = (try lab.run(part: first), lab.submit(part: second))
        lab.cluster.pass(10)
        #expect(try !lab.cluster.hasStarted(waiter) && lab.lostClaimCount() == 0)
        lab.cluster.end(holder.attempt)
        lab.cluster.pass(3)
        #expect(lab.cluster.hasStarted(waiter))
    }

    @Test func `a part goes to the node with a used card`() throws {
        let lab = try Lab([80], nodeCount: 3)
        let nodes = try (0..<6).map { _ in try lab.run(part: 8).attempt.node }
        #expect(Set(nodes).count == 1)
    }

    @Test func `a restarted daemon counts the parts that it inherits`() throws {
        let lab = try Lab([24])
        var found = AdoptedContainer(id: try lab.run(part: 16).attempt.id, state: .started)
        (found.devices, found.gpuMebibytes) = (lab.devices, 16 << 10)
        try lab.cluster.start(0, finding: [found])
        lab.read()
        let waiters = [lab.submit(part: 10), lab.submit(part: 0), lab.submit(part: 8)]
        lab.cluster.pass(20)
        #expect(waiters.map(lab.cluster.hasStarted) == [false, false, true])
    }

    @Test func `a card that is exclusive or of unknown size takes no part`() throws {
        let lab = try Lab([80, 80])
        lab.read { if $1 == 0 { $0.isExclusive = true } else { $0.memoryBytes = nil } }
        let part = lab.submit(part: 8)
        try lab.run(part: 0)
        let wait = try lab.cluster.wait(of: FileCluster.task(part), at: 0)
        #expect(!lab.cluster.hasStarted(part) && wait?.kind == .noEligibleNode)
    }

    // MARK: Real use

    @Test func `an outside program's memory counts, and its card takes parts in the rest`() throws {
        let lab = try Lab([80])
        lab.read { reading, _ in (reading.outsideMebibytes, reading.isBusy) = (60 << 10, true) }
        for _ in 0..<4 { lab.submit(part: 8) }
        lab.cluster.pass(10)
        #expect(try lab.cluster.starts.count == 2 && lab.lostClaimCount() == 0)
        lab.read()
        lab.cluster.pass(3)
        #expect(lab.cluster.starts.count == 4)
    }

    @Test func `a task over its part counts with its use, and it and its neighbour are told once`()
        throws
    {
        let lab = try Lab([24, 12])
        let (elsewhere, greedy, neighbour) = (
            try lab.run(part: 12), try lab.run(part: 8), try lab.run(part: 8)
        )
        for _ in 0..<3 {
            lab.read { if $1 == 0 { $0.taskMebibytes = [greedy.attempt.id: 12 << 10] } }
        }
        let waiter = lab.submit(part: 8)
        lab.cluster.pass(5)
        #expect(!lab.cluster.hasStarted(waiter) && !lab.cluster.wasKilled(greedy.attempt))
        let told = [greedy, neighbour, elsewhere].map { task in
            lab.warnings(to: task.attempt).map { $0.contains("ask for --gpu-memory 15G") }
        }
        #expect(told == [[true], [true], []])
        lab.cluster.end(greedy.attempt)
        lab.cluster.pass(3)
        #expect(lab.cluster.hasStarted(waiter))
        #expect(try lab.cluster.status(greedy.attempt.id.task, at: 0).gpus?.peakMebibytes == 12_288)
    }

    // MARK: Shares, limits and usage

    @Test(arguments: [(80, 10), (24, 3)])
    func `a limit of one GPU admits a card's worth of parts`(size: UInt32, count: Int) throws {
        let lab = try Lab([size, size], nodeCount: 2)
        _ = lab.cluster.limit([.gpus: .atMost(1)], of: "ana")
        for _ in 0..<15 {
            lab.submit(part: 8)
            lab.cluster.pass(3)
        }
        #expect(lab.cluster.starts.count == count)
    }

    @Test func `shares and usage count the fraction of the card that a part is on`() throws {
        let lab = try Lab([24, 80])
        try lab.run(part: 24, by: "ben")
        let part = try lab.run(part: 20)
        let share = try lab.cluster.node(0) {
            $0.dispatcher.scheduler.holders.shares.share(of: "ana")
        }
        #expect(share == 0.125)
        lab.cluster.pass(100)
        lab.cluster.end(part.attempt)
        guard case .usageTotals(let answers)? = lab.cluster.reply(0, .usageTotals(UsagePeriod()))
        else { throw Refusal(.unavailable, "no totals") }
        var scan = UsageScan(
            UsagePeriod(), nodes: try answers.mapValues { try NodeUsage(decoding: $0) },
            now: lab.cluster.wallTime(of: 0))
        while !scan.isDone { try lab.cluster.node(0) { $0.advance(&scan) } }
        #expect(scan.result().totals["ana"]?.resourceSeconds["gpu"]?.rounded() == 25)
    }

    // MARK: Preemption and kept room

    @Test(arguments: [0, 16] as [UInt32])
    func `a preemptor stops the parts of one card, and no others`(part: UInt32) throws {
        let lab = try Lab([16, 16])
        let victims = try (0..<4).map { _ in try lab.run(part: 8) { $0.isPreemptible = true } }
        let urgent = lab.submit(part: part) { $0.priority = 10 }
        lab.cluster.pass(60) { victims.contains { lab.cluster.wasStopped($0.attempt) } }
        let stopped = victims.filter { lab.cluster.wasStopped($0.attempt) }
        try #require(stopped.count == 2 && stopped[0].card == stopped[1].card)
        for victim in stopped {
            #expect(!lab.cluster.hasStarted(urgent))
            lab.cluster.end(victim.attempt, code: 143)
            lab.cluster.pass(2)
        }
        #expect(lab.cluster.starts.dropFirst(4).map(\.id.task) == [FileCluster.task(urgent)])
    }

    /// Keeps two cards full of parts that run for 40 to 100 s, and submits a whole-card task.
    ///
    /// - Returns: Its wait in seconds, and how many parts started meanwhile; `nil` if it starves.
    private func waitBehindStream(withNotebook: Bool = false, mutation: NodeMutation? = nil) throws
        -> (seconds: Int, partCount: Int)?
    {
        let lab = try Lab([32, 32], mutation: mutation)
        let notebook = withNotebook ? try lab.run(part: 20).attempt.id : nil
        var (ends, submitted, whole) = ([ContainerID: Int](), 0, UInt64?.none)
        var countBefore = 0
        for second in 0..<900 {
            if submitted - ends.count < 3, second.isMultiple(of: 5) {
                lab.submit(part: 8)
                submitted += 1
            }
            if second == 150 { (whole, countBefore) = (lab.submit(part: 0, by: "ben"), ends.count) }
            lab.cluster.pass(1)
            if whole.map(lab.cluster.hasStarted) == true {
                return (second - 150, ends.count - countBefore)
            }
            for start in lab.cluster.starts where start.id != notebook {
                if ends[start.id] == nil { ends[start.id] = second + 100 - ends.count * 37 % 61 }
                if ends[start.id] == second { lab.cluster.end(start) }
            }
        }
        return nil
    }

    @Test func `a whole-card task behind endless parts waits for one card's parts`() throws {
        let wait = try #require(try waitBehindStream())
        #expect(wait.seconds <= 30 + 100 && wait.partCount > 0)
        #expect(try waitBehindStream(mutation: .emptiesNoGPU) == nil)
    }

    @Test func `a notebook on the kept card does not hold up a whole-card task`() throws {
        #expect(try #require(try waitBehindStream(withNotebook: true)).seconds <= 30 + 2 * 100)
    }

    @Test func `a latest start waits for all parts of one card`() throws {
        let lab = try Lab([16, 16])
        for hours in [1, 4, 2, 3] { try lab.run(part: 8) { $0.timeout = .seconds(3_600 * hours) } }
        func hours(until number: UInt64) throws -> Int? {
            let cluster = lab.cluster
            return try cluster.node(0) {
                $0.latestStarts(at: cluster.now).time(of: FileCluster.task(number))
            }
            .map { Int((($0 - cluster.wallTime(of: 0)).seconds / 3_600).rounded()) }
        }
        #expect(try hours(until: lab.submit(part: 8) { $0.timeout = .seconds(60) }) == 1)
        #expect(try hours(until: lab.submit(part: 0)) == 3)
    }
}

/// Nodes with GPUs of given sizes in GiB; a task with a part of 0 asks for a whole card.
private final class Lab {
    let cluster: FileCluster
    let devices: [Device]
    private let sizes: [UInt32]
    private var lastNumber: UInt64 = 0

    init(_ sizes: [UInt32], nodeCount: Int = 1, mutation: NodeMutation? = nil) throws {
        let devices = sizes.indices.map { Device(resource: "gpu", name: "gpu=\($0)") }
        (self.sizes, self.devices) = (sizes, devices)
        cluster = try FileCluster(nodeCount, mutation: mutation) { _, configuration in
            configuration.capacity = Resources(cpuMillis: 64_000, memoryBytes: 256 << 30)
            configuration.capacity.counts["gpu"] = UInt32(devices.count)
            configuration.devices = devices
        }
        read()
        cluster.pass(2)
    }

    static func spec(part: UInt32) -> TaskSpec {
        var spec = FileCluster.plain()
        (spec.resources.gpuMebibytes, spec.resources.counts["gpu"]) = (
            part << 10, part == 0 ? 1 : 0
        )
        return spec
    }

    /// Tells every node of its cards.
    func read(_ change: (inout GPUReading, Int) -> Void = { _, _ in }) {
        let readings = devices.indices.map { index in
            var reading = GPUReading(devices[index], model: "A100")
            reading.memoryBytes = UInt64(sizes[index]) << 30
            change(&reading, index)
            return reading
        }
        for node in cluster.machines.indices { cluster.tell(node, .gpusRead(readings)) }
    }

    @discardableResult
    func submit(
        part: UInt32, by name: String = "ana", _ change: (inout TaskSpec) -> Void = { _ in }
    )
        -> UInt64
    {
        var spec = Self.spec(part: part)
        spec.submitter = name
        change(&spec)
        lastNumber += 1
        cluster.submit(lastNumber, spec)
        return lastNumber
    }

    @discardableResult
    func run(part: UInt32, by name: String = "ana", _ change: (inout TaskSpec) -> Void = { _ in })
        throws -> (attempt: (node: Int, id: ContainerID), card: Int)
    {
        let number = submit(part: part, by: name, change)
        cluster.pass(20) { cluster.hasStarted(number) }
        let attempt = try #require(cluster.starts.first { $0.id.task == FileCluster.task(number) })
        return (attempt, card(of: attempt))
    }

    func card(of attempt: (node: Int, id: ContainerID)) -> Int {
        for entry in cluster[attempt.node].commands where entry.id == attempt.id {
            if case .create(_, let given) = entry.command {
                return devices.firstIndex { given == [$0] } ?? -1
            }
        }
        return -1
    }

    func warnings(to attempt: (node: Int, id: ContainerID)) -> [String] {
        cluster[attempt.node].commands.filter { $0.id == attempt.id }.compactMap {
            if case .warn(let text) = $0.command { text } else { nil }
        }
    }

    /// How many claims the pool has refused, because the scheduler counted differently.
    func lostClaimCount() throws -> Int {
        try cluster.node(0) { $0.table.records.flatMap(\.attempts).count { $0.phase == .lost } }
    }
}
