import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tasks without explicit resource limits, on real cgroups v1 or v2.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct DefaultResourceTests {
    private static let capacity = Resources(cpuMillis: 1_000, memoryBytes: 400 << 20)

    private func onSmallNode(_ body: (RunnerBench) async throws -> Void) async throws {
        try await RunnerBench.run(with: { $0.capacity = Self.capacity }, body)
    }

    /// A task that allocates this much memory, prints "full", and waits for SIGTERM.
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

    /// Waits until the joint limit of all tasks without `--memory` is about `mebibytes` plus
    /// headroom.
    private func expectShared(_ mebibytes: UInt64, _ bench: RunnerBench) async throws {
        let wanted = (mebibytes << 20) + bench.resources.tasks.headroomBytes
        let (below, above): (UInt64, UInt64) = (24 << 20, 16 << 20)
        try await eventually("the shared limit is \(mebibytes) MiB") {
            let limit = bench.cgroups.memoryLimit(of: bench.runner.configuration.sharedGroup)
            return (wanted - below...wanted + above).contains(limit ?? 0)
        }
    }

    private func expectUnharmed(_ ids: ContainerID..., on bench: RunnerBench) async throws {
        for id in ids {
            bench.runner.perform(id, .signal(SIGTERM))
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 3)))
        }
    }

    /// A task that prints "full" at once, and allocates its memory on SIGUSR1.
    private func growing(to mebibytes: Int, named: UInt64? = nil) -> TaskSpec {
        var spec = holding(1, named: named)
        let growth = "vec($y, (\(mebibytes) << 20) - 1, 8) = 1; print qq(grown\\n); sleep 1000"
        spec.command[2] = "$SIG{USR1} = sub { \(growth) }; " + spec.command[2]
        return spec
    }

    private static let killed = ContainerEvent.exited(ExitStatus(code: 137, wasOutOfMemory: true))

    private func measure(_ bench: RunnerBench) async -> [MeasuredUse] {
        await awaitCallback { done in bench.runner.measureAll { done($0) } } ?? []
    }

    @Test func `a resource without an explicit limit is bounded only by the node`() async throws {
        try await onSmallNode { bench in
            let id = try await start(holding(200), on: bench)
            let (cgroups, group) = (bench.cgroups, bench.paths(id).group)
            #expect(cgroups.cpuLimit(of: group) == nil)
            #expect(cgroups.pidsLimit(of: group) == 4_096)
            #expect(cgroups.memoryLimit(of: group) ?? .max > 1 << 50)
            try await expectShared(400, bench)
            let hasMoreCores = sysconf(Int32(_SC_NPROCESSORS_ONLN)) > 1
            let nodeLimit = cgroups.cpuLimit(of: bench.runner.configuration.nodeGroup)
            #expect(nodeLimit == (hasMoreCores ? 1_000 : nil))
            bench.runner.perform(id, .kill)
            _ = try await bench.end(of: id)
            try await bench.leavesNothing(id)
        }
    }

    @Test func `a CPU limit is enforced and keeps its weight in the shared cgroup`() async throws {
        try await onSmallNode { bench in
            var spec = holding(1)
            spec.unnamedLimits.remove(.cpu)
            spec.resources.cpuMillis = 700
            let groups = [try await start(spec, on: bench), try await start(holding(1), on: bench)]
                .map { bench.paths($0).group }
            let cgroups = bench.cgroups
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
            try await expectShared(300, bench)
            let hog = try await bench.finish(bench.newID(), holding(330))
            #expect(hog == .exited(ExitStatus(code: 137, wasOutOfMemory: true)))
            for id in [bystander, named] {
                bench.runner.perform(id, .signal(SIGTERM))
                #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 3)))
            }
            // The ended tasks' memory reservation is released, so a 300 MiB task now fits.
            _ = try await start(holding(300), on: bench)
        }
    }

    @Test func `memory that default tasks use is not taken from them`() async throws {
        try await onSmallNode { bench in
            let large = try await start(holding(250), on: bench)
            let late = bench.newID()
            guard case .declined = try await bench.finish(late, holding(1, named: 200)) else {
                throw NeverHappened(description: "the task must be declined")
            }
            try await bench.leavesNothing(late)
            try await expectShared(400, bench)
            let small = try await start(holding(80, named: 100), on: bench)
            try await expectShared(320, bench)
            bench.runner.perform(small, .kill)
            _ = try await bench.end(of: small)
            try await expectShared(400, bench)
            bench.runner.perform(large, .signal(SIGTERM))
            #expect(try await bench.end(of: large) == .exited(ExitStatus(code: 3)))
        }
    }

    @Test func `reservations of an earlier daemon's tasks still count`() async throws {
        try await onSmallNode { bench in
            let named = try await start(holding(120, named: 160), on: bench)
            _ = try await start(holding(1), on: bench)
            bench.runner.shutdown()
            try bench.restart()
            #expect(bench.runner.recover().map(\.state) == [.started, .started])
            _ = try await start(holding(1, named: 40), on: bench)
            try await expectShared(280, bench)
            bench.runner.perform(named, .kill)
            _ = try await bench.end(of: named)
            try await expectShared(400, bench)
        }
    }

    @Test(arguments: [
        "for i in 1 2 3 4 5 6 7 8 9; do perl -e 'vec($x, 35 << 20, 8) = 1; sleep 1000' & done; wait",
        "head -c 1G /dev/zero >/scratch/big; sleep 1000",
    ])
    func `the task that uses most fails, not the largest process`(script: String) async throws {
        try await onSmallNode { bench in
            let steady = try await start(holding(120), on: bench)
            var spec = TaskSpec.uncapped("sh", "-c", script)
            spec.options.tmpfs = [TmpfsMount(target: "/scratch")]
            let hog = bench.newID()
            #expect(try await bench.finish(hog, spec) == Self.killed)
            #expect(bench.killCause(of: hog) == .outOfMemory)
            try await expectUnharmed(steady, on: bench)
        }
    }

    @Test func `a reservation kills nothing until it is used, and then a default task gives way`()
        async throws
    {
        try await onSmallNode { bench in
            let plain = try await start(growing(to: 150), on: bench)
            let named = try await start(growing(to: 300, named: 330), on: bench)
            bench.runner.perform(plain, .signal(SIGUSR1))
            try await bench.wrote(plain, "grown")
            bench.runner.perform(named, .signal(SIGUSR1))
            #expect(try await bench.end(of: plain) == Self.killed)
            #expect(bench.killCause(of: plain) == .displaced)
            #expect(try #require(bench.usage(of: plain)).memoryPeakBytes >= 150 << 20)
            try await bench.wrote(named, "grown")
            try await expectUnharmed(named, on: bench)
            // A restarted daemon recovers the same exit status and cause.
            bench.runner.shutdown()
            try bench.restart()
            let found = bench.runner.recover().first { $0.id == plain }
            #expect(found?.state == Self.killed && found?.endCause == .displaced)
        }
    }

    @Test func `without a daemon the kernel ends a hog, and spares a reservation`() async throws {
        try await onSmallNode { bench in
            let named = try await start(holding(200, named: 250), on: bench)
            let hog = try await start(growing(to: 1_000), on: bench)
            bench.resources.watch?.stop()
            bench.runner.perform(hog, .signal(SIGUSR1))
            #expect(try await bench.end(of: hog) == Self.killed)
            try await expectUnharmed(named, on: bench)
        }
    }

    @Test func `a member that fills the shared memory fails alone`() async throws {
        try await onSmallNode { bench in
            let hog = "perl -e 'vec($x, 430 << 20, 8) = 1; sleep 1000'"
            let (id, spec) = (bench.newID(), try bench.chunk(scripts: hog, hog, "true"))
            #expect(try await bench.finish(id, spec) == .exited(ExitStatus(code: 1)))
            let expected = ["137 outOfMemory |", "137 outOfMemory |", "0 exited |"]
            #expect(await bench.transcript(id, spec).results == expected)
        }
    }

    @Test func `a task gives way when a later one fills the node`() async throws {
        try await onSmallNode { bench in
            let first = try await start(holding(300), on: bench)
            let second = try await start(holding(130), on: bench)
            #expect(try await bench.end(of: first) == Self.killed)
            #expect(bench.killCause(of: first) == .displaced)
            try await expectUnharmed(second, on: bench)
        }
    }

    /// Each row has four memory sizes in MiB, on a node with 1,000 MiB.
    ///
    /// They are the task's use, the use of all tasks without `--memory`, the memory reserved now,
    /// and the memory reserved when the task started.
    @Test(
        arguments: [
            ([900, 1_050, 0, 0], EndCause.outOfMemory), ([700, 710, 300, 300], .outOfMemory),
            ([200, 210, 800, 800], .displaced), ([700, 710, 300, 0], .displaced),
            ([980, 990, 20, 0], .outOfMemory),
        ] as [([UInt64], EndCause)])
    func `a reservation can displace the largest task`(uses: [UInt64], cause: EndCause) {
        let found = MemoryWatch.cause(
            forUsing: uses[0], ofShared: uses[1], named: uses[2], namedAtStart: uses[3],
            capacity: 1_000)
        #expect(found == cause)
    }

    @Test func `tasks cannot use up the node's process IDs, alone or together`() async throws {
        try await RunnerBench.run {
            $0.capacity = Self.capacity
            $0.processCountMax = 200
        } _: { bench in
            func forking(_ count: Int) -> TaskSpec {
                var spec = TaskSpec.uncapped(
                    "perl", "-e",
                    "$| = 1; $SIG{TERM} = sub { exit 3 }; for (1..\(count)) { $p = fork; "
                        + "last unless defined $p; sleep 1000 unless $p } print qq(full\\n); sleep 1000"
                )
                spec.unnamedLimits.remove(.pids)
                spec.pidsMax = 1_000_000
                return spec
            }
            let bomb = try await start(forking(1_000), on: bench)
            let cgroups = bench.cgroups
            #expect(cgroups.processCount(of: bench.paths(bomb).group) == 100)
            #expect(cgroups.pidsLimit(of: bench.group) == 200)
            #expect(bench.notes(of: bomb).first?.contains("--pids is lowered to 100") == true)
            try await bench.wrote(bomb, "magpie: --pids is lowered to 100")
            let other = try await start(forking(85), on: bench)
            #expect(try await bench.end(of: bomb) == .exited(ExitStatus(code: 137)))
            #expect(bench.killCause(of: bomb) == .tooManyProcesses)
            try await expectUnharmed(other, on: bench)
        }
    }

    @Test func `use is measured without the file cache`() async throws {
        try await onSmallNode { bench in
            let holder = try await start(holding(100), on: bench)
            let writer = try await start(
                .uncapped(
                    "sh", "-c", "head -c 100M /dev/zero >/tmp/f; echo full; while :; do :; done"),
                on: bench)
            try await eventually("the loop is measured above its reservation") {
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
