import Foundation
import Glibc
import Model
import Testing

@testable import Runner

/// Tasks that name no limits, on real cgroups of either version.
@Suite(
    .serialized, .enabled(if: geteuid() == 0, "containers in these tests need root"),
    .timeLimit(.minutes(10)))
struct DefaultResourceTests {
    private static let capacity = Resources(cpuMillis: 1_000, memoryBytes: 400 << 20)

    private func onSmallNode(_ body: (RunnerBench) async throws -> Void) async throws {
        try await RunnerBench.run(with: { $0.capacity = Self.capacity }, body)
    }

    /// A task that fills so much memory, says so, and waits until it gets SIGTERM.
    private func holding(_ mebibytes: Int, named: UInt64? = nil) -> TaskSpec {
        var spec = TaskSpec.uncapped(
            "perl", "-e",
            "$| = 1; $SIG{TERM} = sub { exit 3 }; vec($x, (\(mebibytes) << 20) - 1, 8) = 1; "
                + "print qq(full\\n); sleep 1000")
        if let named {
            spec.unnamedLimits.remove(.memory)
            spec.resources.memoryBytes = named << 20
        }
        return spec
    }

    private func start(_ spec: TaskSpec, on bench: RunnerBench) async throws -> ContainerID {
        let id = bench.newID()
        try await bench.start(id, spec)
        try await bench.wrote(id, "full")
        return id
    }

    private func sharedLimit(_ bench: RunnerBench) -> UInt64? {
        bench.runner.cgroups.memoryLimit(of: bench.runner.configuration.sharedGroup)
    }

    private func measure(_ bench: RunnerBench) async -> [MeasuredUse] {
        await awaitCallback { done in bench.runner.measureAll { done($0) } } ?? []
    }

    @Test func `what is not named is bounded by the node alone`() async throws {
        try await onSmallNode { bench in
            let id = try await start(holding(200), on: bench)
            let (cgroups, group) = (bench.runner.cgroups, bench.paths(id).group)
            #expect(cgroups.cpuLimit(of: group) == nil)
            #expect(cgroups.pidsLimit(of: group) == 4_096)
            #expect(cgroups.memoryLimit(of: group) ?? .max > 1 << 50)
            #expect(sharedLimit(bench) == 400 << 20)
            let hasMoreCores = sysconf(Int32(_SC_NPROCESSORS_ONLN)) > 1
            let nodeLimit = cgroups.cpuLimit(of: bench.runner.configuration.nodeGroup)
            #expect(nodeLimit == (hasMoreCores ? 1_000 : nil))
            bench.runner.perform(id, .kill)
            _ = try await bench.end(of: id)
            try await bench.leavesNothing(id)
        }
    }

    @Test func `named CPU is enforced and keeps its weight in the shared cgroup`() async throws {
        try await onSmallNode { bench in
            var spec = holding(1)
            spec.unnamedLimits.remove(.cpu)
            spec.resources.cpuMillis = 700
            let groups = [try await start(spec, on: bench), try await start(holding(1), on: bench)]
                .map { bench.paths($0).group }
            let cgroups = bench.runner.cgroups
            #expect(cgroups.cpuLimit(of: groups[0]) == 700)
            let weights = groups.compactMap(cgroups.cpuWeight)
            try #require(weights.count == 2 && weights[0] > weights[1])
            let shared = cgroups.cpuWeight(of: bench.runner.configuration.sharedGroup)
            #expect(shared == weights[0] + weights[1])
        }
    }

    @Test func `a memory hog is killed alone, and nobody else is blamed`() async throws {
        try await onSmallNode { bench in
            let named = try await start(holding(100, named: 160), on: bench)
            let bystander = try await start(holding(8), on: bench)
            #expect(sharedLimit(bench) == 240 << 20)
            let hog = try await bench.finish(bench.newID(), holding(300))
            #expect(hog == .exited(ExitStatus(code: 137, wasOutOfMemory: true)))
            for id in [bystander, named] {
                bench.runner.perform(id, .signal(SIGTERM))
                #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 3)))
            }
            // The reservation is free again.
            _ = try await start(holding(300), on: bench)
        }
    }

    @Test func `memory that default tasks use is not taken from them`() async throws {
        try await onSmallNode { bench in
            let large = try await start(holding(250), on: bench)
            let late = bench.newID()
            guard case .declined = try await bench.finish(late, holding(1, named: 200)) else {
                throw RunnerBench.Timeout(description: "the task must be declined")
            }
            try await bench.leavesNothing(late)
            #expect(sharedLimit(bench) == 400 << 20)
            let small = try await start(holding(1, named: 100), on: bench)
            #expect(sharedLimit(bench) == 300 << 20)
            bench.runner.perform(small, .kill)
            _ = try await bench.end(of: small)
            #expect(sharedLimit(bench) == 400 << 20)
            bench.runner.perform(large, .signal(SIGTERM))
            #expect(try await bench.end(of: large) == .exited(ExitStatus(code: 3)))
        }
    }

    @Test func `reservations of an earlier daemon's tasks still count`() async throws {
        try await onSmallNode { bench in
            let named = try await start(holding(1, named: 160), on: bench)
            _ = try await start(holding(1), on: bench)
            bench.runner.shutdown()
            try bench.restart()
            #expect(bench.runner.recover().map(\.state) == [.started, .started])
            _ = try await start(holding(1, named: 40), on: bench)
            #expect(sharedLimit(bench) == 200 << 20)
            bench.runner.perform(named, .kill)
            _ = try await bench.end(of: named)
            #expect(sharedLimit(bench) == 360 << 20)
        }
    }

    @Test func `use is measured without the file cache`() async throws {
        try await onSmallNode { bench in
            let holder = try await start(holding(100), on: bench)
            let writer = try await start(
                .uncapped(
                    "sh", "-c", "head -c 100M /dev/zero >/tmp/f; echo full; while :; do :; done"),
                on: bench)
            try await bench.eventually("the loop is measured above its reservation") {
                await measure(bench).contains {
                    $0.container == writer && $0.resources.cpuMillis > 0
                }
            }
            let uses = Dictionary(
                uniqueKeysWithValues: await measure(bench).map { ($0.container, $0.resources) })
            #expect(try #require(uses[holder]).memoryBytes >= 100 << 20)
            #expect(try #require(uses[writer]).memoryBytes < 20 << 20)
        }
    }

    @Test func `a rate is the CPU time since the last reading, over a second at least`() {
        let (meter, start) = (UsageMeter(), ContinuousClock.now)
        let id = ContainerID(task: TaskID(Wide128(high: 1, low: 1)), token: .zero)
        func millis(_ cpu: UInt64, at time: Duration) -> UInt32 {
            let reading = UsageMeter.Reading(cpuMicroseconds: cpu * 1_000)
            return meter.use(of: id, reading, at: start + time).resources.cpuMillis
        }
        meter.begin(id, at: start)
        #expect(millis(20, at: .milliseconds(10)) == 20)
        #expect(millis(3_020, at: .milliseconds(2_010)) == 1_500)
        meter.end(id)
        #expect(millis(900_000, at: .seconds(3)) == 0)
    }
}

extension TaskSpec {
    /// A task as `client run` submits it without options.
    static func uncapped(_ command: String...) -> TaskSpec {
        var spec = TaskSpec(command: command)
        spec.unnamedLimits = .all
        return spec
    }
}
