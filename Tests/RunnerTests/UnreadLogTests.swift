import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Trimming a log keeps the output that its reader has not read yet.
///
/// These tests need root, and are reported as skipped without it.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct UnreadLogTests {
    /// The limit on unread output that a log retains in these tests.
    private static let unreadSizeBytesMax: UInt64 = 1 << 20

    /// Registers a reader, then runs a task that writes many times the log's size limit.
    private func floodReader(_ bench: RunnerBench) async throws -> ContainerID {
        let id = bench.newID()
        try await bench.create(id, TaskSpec(command: ["seq", "50000"]))
        let nothing = await bench.runner.readLog(id, from: .at(.beginning), waitAtMost: .zero)
        #expect(nothing?.entries == [])
        bench.runner.perform(id, .start)
        #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 0)))
        return id
    }

    @Test func `unread output is kept beyond a log's usual size`() async throws {
        try await RunnerBench.run { configuration in
            configuration.logSizeBytesMax = RunnerConfiguration.logSizeBytesMin
        } _: { bench in
            let id = try await floodReader(bench)
            let text = await bench.log(id).map(\.text).joined()
            let isWhole = text == (1...50_000).map { "\($0)\n" }.joined()
            #expect(isWhole, "\(text.utf8.count) bytes, from \(text.prefix(20))")
        }
    }

    @Test func `unread output is bounded, so a late reader sees a gap`()
        async throws
    {
        try await RunnerBench.run { configuration in
            configuration.logSizeBytesMax = RunnerConfiguration.logSizeBytesMin
            configuration.logUnreadSizeBytesMax = Self.unreadSizeBytesMax
        } _: { bench in
            let id = try await floodReader(bench)
            let log = bench.paths(id).log
            // Allow some slack, since files occupy whole disk blocks.
            let bound = Self.unreadSizeBytesMax + (256 << 10)
            try await eventually("the log is within its bound") {
                RunnerBench.diskUse(of: log) <= bound
            }
            #expect(RunnerBench.diskUse(of: log) > RunnerConfiguration.logSizeBytesMin * 2)
            try await eventually("a reader gets the beginning, and is told of the gap") {
                await bench.logBeforeGap(id)?.first?.text == "1\n"
            }
        }
    }
}
