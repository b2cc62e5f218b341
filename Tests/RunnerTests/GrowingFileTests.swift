import FileTrees
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests that checkpoints classify a file as a log after a whole checkpoint interval of appends
/// only, even if the file is often reopened.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct GrowingFileTests {
    private typealias Job = CheckpointTests.Job

    private static let logs = ["ckpt/eval", "ckpt/train"].compactMap { try? TreePath($0) }

    @Test(arguments: [
        (":", true), (": >ckpt/train", false), ("seq 100000 >ckpt/train", false),
    ])
    func `reopened logs hold up no checkpoint, unless one is rewritten at the end`(
        last: String, isWhole: Bool
    ) async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench,
                """
                trap 'printf . >>ckpt/eval; \(last); exit 137' TERM; echo 1 >ckpt/step
                while :; do printf . >>ckpt/train; printf . >>ckpt/eval; sleep 0.05; done
                """, every: .seconds(1))
            let folder = try #require(job.folder)
            try await eventually("both are logs") {
                Self.logs.allSatisfy(GrowingFiles(of: folder).isLog)
            }
            #expect(try bench.listing(await job.tree()).contains("ckpt/step=1"))
            try bench.restart()
            _ = bench.runner.recover()
            #expect(try await job.stop() == 137)
            #expect((try job.end(.killed).doubtfulFile == nil) == isWhole)
        }
    }

    @Test func `a file that is rewritten in place with a larger size is no log`() async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(bench, "pause 1", every: .milliseconds(1))
            try await job.reach(1)
            bench.part(ContainerCheckpoints.self).forget(job.id)
            let folder = try #require(job.folder)
            var growing = GrowingFiles(of: folder)
            for size in 1...4 {
                try Files.write(
                    text: String(repeating: "\(size)", count: size),
                    to: folder.work.root + "/ckpt/eval")
                try Files.write(
                    text: String(repeating: ".", count: size), to: folder.work.root + "/ckpt/train")
                _ = try growing.survey(settingAside: [])
                try await Task.sleep(for: .milliseconds(2))
            }
            #expect(Self.logs.map(growing.isLog) == [false, true])
        }
    }
}
