import CShims
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30))) struct StoredLogTests {
    private func inHours(_ hours: Int64) -> WallTime {
        WallTime(milliseconds: (Int64(time(nil)) + hours * 3_600) * 1_000)
    }

    @Test(.needsContainers)
    func `a stored log reads like the raw one, across segments and a hole`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let directory = bench.paths(id).log
            try Files.makeDirectory(directory)
            let filler = String(repeating: "x", count: 2_000)
            for (name, count) in [("log.3", 600), ("log.4", 40), ("log", 10)] {
                let lines = (0..<count).map {
                    "2026-11-24T10:00:0\($0 % 10).5+00:00 \($0 % 3 == 0 ? "stderr" : "stdout") F "
                        + "\($0) \(filler)\n"
                }
                try Files.write(Array(lines.joined().utf8), to: "\(directory)/\(name)")
            }
            magpie_punch_hole("\(directory)/log.3", 0, 950_001)
            let tree = try #require(await bench.storeOutputs(id, nil).log)
            let stored = StoredLogs(blobs: bench.blobs)
            let starts: [LogStart] = [
                .at(.beginning), .at(LogCursor(segment: 4, offset: 1 << 40)),
                .lastLines(30, of: nil), .lastLines(9_000, of: .stderr), .newest(after: .beginning),
            ]
            for var start in starts {
                while true {
                    let raw = LogReader(directory: directory).read(from: start, isOver: true)
                    let isSame = await stored.read(tree.digest, from: start) == raw
                    try #require(isSame, "\(start)")
                    if raw.isEnd { break }
                    start = .at(raw.next)
                }
            }
            let other = try bench.upload("echo secret >file")
            #expect(await stored.read(other.digest, from: .at(.beginning)) == nil)
        }
    }

    @Test(.needsContainers)
    func `an hour after its end a raw log goes if it is stored or empty, and unread`() async throws
    {
        try await RunnerBench.run { bench in
            let (stored, read, empty, unstored) =
                (bench.newID(), bench.newID(), bench.newID(), bench.newID())
            let all = [stored, read, empty, unstored]
            for id in all {
                _ = try await bench.finish(id, .uncapped("seq", id == empty ? "0" : "3"))
                if id != unstored {
                    #expect(try await (bench.storeOutputs(id, nil).log == nil) == (id == empty))
                }
                bench.settle(id, .remove)
            }
            try bench.restart()
            let runner = bench.runner
            _ = runner.recover()
            bench.janitor.sweep.waitUntilEmpty()
            _ = await bench.log(read)
            runner.expire(at: inHours(0))
            #expect(all.allSatisfy { Files.exists(bench.paths($0).log) })
            runner.expire(at: inHours(2))
            #expect(all.filter { Files.exists(bench.paths($0).log) } == [read, unstored])
            #expect(await runner.readLog(stored, from: .at(.beginning), waitAtMost: .zero) == nil)
            let chunk = await runner.readLog(empty, from: .at(.beginning), waitAtMost: .zero)
            #expect(chunk?.isEnd == true)
            bench.settle(empty, .removeLog)
            #expect(Files.names(in: bench.folder + "/empty-logs").isEmpty)
        }
    }

    @Test(.needsContainers)
    func `a removed log does not read as an empty one`() async throws {
        try await RunnerBench.run { bench in
            let (id, _, _) = try await bench.complete(TaskSpec(command: ["echo", "text"]))
            bench.settle(id, .removeLog)
            #expect(await bench.runner.readLog(id, from: .at(.beginning), waitAtMost: .zero) == nil)
            bench.settle(id, .remove)
            // Simulate a command in progress, which creates a table entry for the container.
            _ = bench.table.queue(of: id)
            #expect(await bench.runner.readLog(id, from: .at(.beginning), waitAtMost: .zero) == nil)
        }
    }

    @Test func `raw logs are bounded, but one without a tree stays for an hour`() {
        var generator = SystemRandomNumberGenerator()
        let task = TaskID(at: WallTime(milliseconds: 1), using: &generator)
        let rows: [(count: Int, sizeBytes: UInt64, isRedundant: Bool, due: [Int])] = [
            (LogExpiry.redundantCountMax + 2, 1, true, [2, LogExpiry.redundantCountMax]),
            (LogExpiry.unstoredCountMax + 3, 1, false, [0, 3]),
            (5, LogExpiry.unstoredSizeBytesMax / 4, false, [0, 1]),
        ]
        for row in rows {
            var expiry = LogExpiry()
            for index in 0..<row.count {
                let token = FencingToken(generation: 1, index: UInt64(index))
                expiry.add(
                    LogExpiry.Log(
                        id: ContainerID(task: task, token: token),
                        ended: WallTime(milliseconds: Int64(index)), sizeBytes: row.sizeBytes,
                        isRedundant: row.isRedundant))
            }
            let due = [60_000, 4_000_000].map { expiry.takeDue(at: WallTime(milliseconds: $0)) }
            #expect(due.map(\.count) == row.due)
            #expect(due.joined().first?.id.token.index == 0)
        }
    }
}
