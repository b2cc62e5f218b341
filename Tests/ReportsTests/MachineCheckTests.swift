import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Reports
@testable import Scheduling
@testable import Table

/// Tests of clocks that are off, and of GPUs that are gone, idle or slowed down.
@Suite struct MachineCheckTests {
    private static let gpus = (0..<2).map { Device(resource: "gpu", name: "gpu=\($0)") }

    private func gpuCluster() throws -> FileCluster {
        try FileCluster(1) { _, configuration in
            (configuration.capacity.counts["gpu"], configuration.devices) = (2, Self.gpus)
        }
    }

    private func task(gpus: UInt32, by name: String) -> TaskSpec {
        var spec = FileCluster.plain()
        (spec.resources.counts["gpu"], spec.submitter) = (gpus, name)
        return spec
    }

    private func read(_ percents: [UInt64], outsiders: String = "", in cluster: FileCluster) {
        let readings = zip(Self.gpus, percents).map { device, percent in
            var reading = GPUReading(device, model: "A100")
            (reading.percent, reading.outsiders) = (percent, percent > 0 ? outsiders : "")
            return reading
        }
        cluster.tell(0, .gpusRead(readings))
    }

    private func messages(_ code: ClusterHealth.Finding.Code, _ cluster: FileCluster) throws
        -> [String]
    {
        try cluster.health().findings.filter { $0.code == code }.map(\.message)
    }

    @Test(arguments: [30, 90, -90, 2 * 365 * 86_400])
    func `health names the clock that is a minute off, and no other`(seconds: Int) throws {
        let cluster = try FileCluster(3)
        for index in 0..<3 { cluster[index].clockLead = .seconds(86_400) }
        cluster[2].clockLead += .seconds(seconds)
        for index in 0..<3 { cluster.tell(index, .wallClock(cluster.wallTime(of: index))) }
        cluster.pass(150)
        let found = try messages(.clockSkew, cluster).filter { $0.contains("has a clock") }
        #expect(found.map { $0.contains("node2") } == (abs(seconds) < 60 ? [] : [true]))
    }

    @Test func `a card that is gone after a restart is named, until that is accepted`() throws {
        let cluster = try FileCluster(2)
        func restart(withGPUs count: Int) throws -> Bool {
            try cluster.start(1)
            cluster.tell(1, .gpusCounted(count))
            cluster.pass(10)
            return try messages(.gpuLost, cluster).contains { $0.contains("1 of 2") }
        }
        #expect(try [2, 1, 1].map(restart) == [false, true, true])
        _ = cluster.reply(0, .acceptGPUs(try cluster.node(1) { $0.id }))
        cluster.pass(3)
        #expect(try messages(.gpuLost, cluster).isEmpty)
        #expect(try [1, 2, 1].map(restart) == [false, false, true])
    }

    @Test func `a task gets the idle GPU, and the next one that which an outsider slows down`()
        throws
    {
        let cluster = try gpuCluster()
        read([99, 0], outsiders: "python3 (PID 7)", in: cluster)
        for number in 1...2 as ClosedRange<UInt64> {
            _ = try cluster.launch(task(gpus: 1, by: "ana"), as: FileCluster.task(number))
        }
        let given = cluster[0].commands.compactMap {
            if case .create(_, let devices) = $0.command { devices } else { nil }
        }
        #expect(given == [[Self.gpus[1]], [Self.gpus[0]]])
    }

    @Test(arguments: ["ben", "ana", nil])
    func `a GPU's holder is told once, after an idle hour with a colleague waiting`(waiter: String?)
        throws
    {
        let cluster = try gpuCluster()
        try cluster.notify()
        _ = try cluster.launch(task(gpus: 2, by: "ana"), as: FileCluster.task(1))
        if let waiter { cluster.submit(2, task(gpus: 1, by: waiter)) }
        var counts: [Int] = []
        // The task works in the 40th minute, so the idle hour ends in the 100th.
        for minute in 1...115 {
            read(minute == 40 ? [50, 50] : [0, 0], in: cluster)
            cluster.run(for: .seconds(60))
            cluster.tell(0, .housekeeping)
            counts.append(cluster.service.texts.count { $0.contains("idle for 1h") })
        }
        #expect(counts[95] == 0 && counts.last == (waiter == "ben" ? 1 : 0))
    }
}
