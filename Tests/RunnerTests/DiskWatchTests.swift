import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tasks that fill a small disk without quotas.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct DiskWatchTests {
    private static let awaiting = "await() { until [ -e /dev/shm/$1 ]; do sleep 0.02; done; }; "

    private func onSmallDisk(_ body: (RunnerBench, String) async throws -> Void) async throws {
        try await RunnerBench.onDisk(with: "size=256m,nr_inodes=12000") { disk in
            try await RunnerBench.run(in: disk) {
                $0.capacity = Resources(cpuMillis: 2_000, memoryBytes: 2 << 30)
                $0.logSizeBytesMax = 1 << 30
            } _: { bench in
                try await body(bench, disk)
            }
        }
    }

    private func start(_ script: String, on bench: RunnerBench) async throws -> ContainerID {
        let id = bench.newID()
        try await bench.start(id, .uncapped("sh", "-c", Self.awaiting + script))
        return id
    }

    private func release(_ id: ContainerID, _ step: String, on bench: RunnerBench) throws {
        let program = try #require(bench.paths(id).program)
        try Files.write([], to: "/proc/\(program)/root/dev/shm/\(step)")
    }

    /// Uses up all free space, as a program outside any task would.
    private func fill(_ disk: String) {
        let file = open("\(disk)/filler", O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        defer { close(file) }
        for size in [1 << 20, 4_096] {
            let zeros = [UInt8](repeating: 0, count: size)
            while write(file, zeros, size) == size {}
        }
    }

    private func hasGap(_ read: (LogStart) async -> LogChunk?) async throws -> Bool {
        var start = LogStart.at(.beginning)
        while true {
            let found = await read(start)
            let chunk = try #require(found)
            if chunk.hasGap(after: start) { return true }
            if chunk.isEnd { return false }
            start = .at(chunk.next)
        }
    }

    @Test(arguments: [
        "cat /dev/zero >/tmp/big; sleep 1000", "cat /dev/zero >/work/big; sleep 1000",
        "exec 3>/tmp/big; rm /tmp/big; cat /dev/zero >&3; sleep 1000",
        "fallocate -l 200M /work/big; exit 1", "cat /dev/zero; sleep 1000",
        "perl -e 'open(F, qq(>/tmp/$_)) for 1..20000'; sleep 1000",
    ])
    func `the largest writer is stopped, and its space is freed`(script: String) async throws {
        try await onSmallDisk { bench, disk in
            let neighbour = try await start(
                "head -c 20M /dev/zero >/tmp/own; echo ready; await end; echo done", on: bench)
            try await bench.wrote(neighbour, "ready")
            let hog = bench.newID()
            let end = try await bench.finish(hog, bench.task(script))
            #expect(bench.killCause(of: hog) == .filledDisk, "\(end)")
            try await eventually("there is room") { DiskSpace(of: disk)?.isShort == false }
            try release(neighbour, "end", on: bench)
            #expect(try await bench.end(of: neighbour) == .exited(ExitStatus(code: 0)))
            #expect(await bench.log(neighbour).map(\.text) == ["ready\n", "done\n"])
        }
    }

    @Test func `storing large outputs leaves the disk's reserve alone`() async throws {
        try await onSmallDisk { bench, disk in
            let (_, _, outputs) = try await bench.complete(
                bench.task("head -c 110M /dev/urandom >big"))
            #expect(outputs.failure?.contains("must stay free") == true, "\(outputs)")
        }
    }

    @Test
    func `when something else fills the disk no task is stopped, and lost output is reported`()
        async throws
    {
        try await onSmallDisk { bench, disk in
            let quiet = try await start(
                "head -c 40M /dev/zero >/tmp/own; echo ready; await go; seq 100", on: bench)
            let scripts = ["seq 20000; : >/dev/shm/sent; await more; echo last", "seq 20000"]
            var loud: [ContainerID] = []
            for script in scripts { loud.append(try await start("await go; \(script)", on: bench)) }
            try await bench.wrote(quiet, "ready")
            // Restart, so that the disk watch measures each task's current use.
            bench.runner.shutdown()
            try bench.restart()
            _ = bench.runner.recover()
            bench.rotator.settle()
            fill(disk)
            for id in [quiet] + loud { try release(id, "go", on: bench) }
            for id in [quiet, loud[1]] {
                #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 0)))
            }
            let reader = LogReader(directory: bench.paths(loud[0]).log)
            try await eventually("the gap shows while the task runs") {
                !reader.segments.rotated.isEmpty
            }
            unlink("\(disk)/filler")
            try release(loud[0], "more", on: bench)
            #expect(try await bench.end(of: loud[0]) == .exited(ExitStatus(code: 0)))
            #expect(await bench.log(loud[0]).last?.text == "last\n")
            #expect(await bench.log(quiet).count == 101)
            for id in [quiet] + loud {
                let isLost = id != quiet
                let live = try await hasGap {
                    await bench.runner.readLog(id, from: $0, waitAtMost: .zero)
                }
                let tree = try #require(bench.part(ContainerLogs.self).store(bench.paths(id)))
                let logs = StoredLogs(blobs: bench.blobs)
                let stored = try await hasGap { await logs.read(tree.digest, from: $0) }
                #expect(live == isLost && stored == isLost)
                #expect(bench.notes(of: id).contains { $0.contains("disk was full") } == isLost)
            }
        }
    }

    @Test func `a log that nobody reads stays near its bound from the start`() async throws {
        try await RunnerBench.run {
            $0.logSizeBytesMax = 4 << 20
        } _: { bench in
            let id = bench.newID()
            _ = try await bench.finish(id, .uncapped("sh", "-c", "yes | head -c 4M"))
            // A new log is not trimmed for a while, so that its first reader gets all of it.
            // Restart that period, in case it expired while the task ran.
            bench.rotator.withFollowers { $0.expect(in: id, at: .now, isAwaited: true) }
            bench.rotator.trimNow(id, toAtMost: .max)
            let bound = (5 << 20) + RunnerConfiguration.logAwaitedSizeBytesMax
            #expect(RunnerBench.diskUse(of: bench.paths(id).log) <= bound)
        }
    }
}

/// Which task is blamed when a 32 GiB disk runs short.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct DiskLedgerTests {
    private let ids = (1...2).map {
        ContainerID(task: TaskID(Wide128(high: 1, low: $0)), token: .zero)
    }

    /// Each row gives an earlier and a later disk measurement, and the index of the task to blame.
    ///
    /// A measurement lists the free space, then the disk use of each of two tasks, in MiB.
    @Test(
        arguments: [
            ([2_000, 0, 0], [1_200, 800, 0], nil), ([2_000, 0, 0], [1_000, 100, 900], 1),
            ([2_000, 9_000, 0], [1_000, 9_000, 20], nil),
            ([1_500, 9_000, 0], [1_100, 9_000, 400], 0),
            ([600, 0, 0], [400, 200, 0], nil), ([600, 0, 0], [250, 350, 0], 0),
            ([20, 0, 0], [0, 10, 10], nil),
        ] as [([UInt64], [UInt64], Int?)])
    func `tasks are blamed only for a shortage that they made`(row: ([UInt64], [UInt64], Int?)) {
        let (before, after, culprit) = row
        func uses(_ row: [UInt64]) -> [ContainerID: UInt64] {
            [ids[0]: row[1] << 20, ids[1]: row[2] << 20]
        }
        var ledger = DiskLedger.bytes(total: 32 << 30)
        ledger.rebase(free: before[0] << 20, uses: uses(before))
        let found = ledger.culprit(free: after[0] << 20, uses: uses(after))
        let expected = culprit.map { ids[$0] }
        #expect(found == expected)
    }
}
