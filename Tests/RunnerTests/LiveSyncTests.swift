import FileTrees
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Live sync stores a real container's files one by one, and never a half-written file.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct LiveSyncTests {
    /// A live-sync task whose script blocks at each `pause N` until the test resumes it.
    private struct Job {
        let bench: RunnerBench
        let id: ContainerID
        let spec: TaskSpec
        let checkpoint: CheckpointSpec

        init(
            _ bench: RunnerBench, _ script: String, inputs: FileTree? = nil,
            folders: [String] = [], every interval: Duration = .seconds(3_600),
            from start: FileTree? = nil
        ) async throws {
            (self.bench, id) = (bench, bench.newID())
            let pause =
                "pause() { touch /gate/at$1; until [ -e /gate/go$1 ]; do sleep 0.05; done; }"
            var spec = bench.task("\(pause)\n\(script)", inputs: inputs)
            var checkpoint = CheckpointSpec(folders: folders, interval: interval)
            checkpoint.hasLiveSync = true
            checkpoint.start = start.map {
                Checkpoint(token: .zero, sequence: 1, tree: $0, time: WallTime(milliseconds: 1))
            }
            spec.checkpoint = checkpoint
            let gate = "\(bench.folder)/allowed/\(id)"
            try Files.makeDirectory(gate)
            chmod(gate, 0o777)
            spec.volumes.append(VolumeMount(source: gate, target: "/gate", isReadOnly: false))
            (self.spec, self.checkpoint) = (spec, checkpoint)
            try await bench.start(id, spec)
        }

        /// Resumes the task's script, and waits until it blocks at the pause with this number.
        func reach(_ pause: Int) async throws {
            let gate = "\(bench.folder)/allowed/\(id)"
            try Files.write([], to: "\(gate)/go\(pause - 1)")
            try await eventually("pause \(pause)") { Files.exists("\(gate)/at\(pause)") }
        }

        func store(_ occasion: CheckpointRequest.Occasion = .periodic, after previous: FileTree?)
            async throws -> CheckpointResult
        {
            let request = CheckpointRequest(
                spec: checkpoint, files: TaskFiles(inputs: nil), occasion: occasion,
                previous: previous?.digest)
            let result: CheckpointResult? = await awaitCallback { done in
                bench.runner.storeCheckpoint(of: id, request) { done($0) }
            }
            return try #require(result)
        }

        func tree(
            _ occasion: CheckpointRequest.Occasion = .periodic, after previous: FileTree? = nil
        ) async throws -> FileTree {
            let result = try await store(occasion, after: previous)
            if case .stored(let tree) = result { return tree }
            throw RunnerError("nothing was stored: \(result)")
        }

        /// Stops the task as a drain does, once the runner has seen these files open.
        func stop(open: Set<String>) async throws {
            let folder = try #require(CheckpointFolder(in: bench.paths(id).work))
            try await eventually("open files") {
                Set(LiveSyncWriters.recorded(in: folder).map(\.description)) == open
            }
            bench.runner.perform(id, .noteEnd(.drained))
            bench.runner.perform(id, .stop(nil))
            _ = try await bench.end(of: id)
        }

        func files(_ tree: FileTree?) throws -> [String] {
            try bench.listing(tree).filter { !$0.hasSuffix("/") }
        }
    }

    /// The entry in a tree's listing that marks the stored copy of the file `model` as outdated.
    private static let mark = ".magpie/unfinished/model="

    @Test(arguments: [false, true])
    func `an open file keeps its last version, and holds back no other`(isCopied: Bool)
        async throws
    {
        try await RunnerBench.run { bench in
            // This file's path is too long to be renamed on an overlay mount, so the runner must
            // copy the inputs instead of mounting them.
            let long = isCopied ? "; touch \(String(repeating: "x", count: 240))" : ""
            let inputs = try bench.upload("echo 0 | tee gone back; echo '*.png' >.gitignore" + long)
            let job = try await Job(
                bench,
                """
                pause 1; rm gone back; echo 1 | tee nb db plot.png; pause 2
                exec 3>db 4>log 5>back; printf half >&3; echo 2 >nb; pause 3
                exec 3>&- 4>&- 5>&-; pause 4
                """, inputs: inputs)
            #expect(bench.paths(job.id).work.inputLayers.isEmpty == isCopied)
            try await job.reach(1)
            #expect(try await job.store(after: nil) == .unchanged)
            try await job.reach(2)
            let first = try await job.tree()
            let marks = [".magpie/deleted/back=", ".magpie/deleted/gone="]
            #expect(try job.files(first) == marks + ["db=1", "nb=1", "plot.png=1"])
            try await job.reach(3)
            try bench.restart()
            _ = bench.runner.recover()
            // Pass no previous tree, as the core does while the last tree is still being copied to
            // peers.
            let second = try await job.tree(after: nil)
            #expect(try job.files(second) == marks + ["db=1", "nb=2", "plot.png=1"])
            #expect(try await job.store(after: second) == .unchanged)
            try await job.reach(4)
            let closed = [marks[1], "back=", "db=half", "log=", "nb=2", "plot.png=1"]
            #expect(try job.files(await job.tree(after: second)) == closed)
        }
    }

    @Test func `a file that changes between two scans is busy`() async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench,
                "mkdir d; touch same d/same grows goes; pause 1; echo 1 >>grows; mv goes d/comes; pause 2"
            )
            func look() throws -> LiveSyncScan {
                try LiveSyncScan(of: bench.paths(job.id).work, without: [], open: [])
            }
            try await job.reach(1)
            let first = try look()
            try await job.reach(2)
            let busy = try first.busyPaths(until: look()).sorted().map(\.description)
            #expect(busy == ["d/comes", "goes", "grows"])
        }
    }

    @Test func `changes that are all undone give an empty tree`() async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(bench, "touch draft; pause 1; rm draft; pause 2")
            try await job.reach(1)
            let first = try await job.tree()
            try await job.reach(2)
            let second = try await job.tree(after: first)
            #expect(second.entryCount == 0)
            let next = try await Job(bench, "ls -A; echo listed; pause 1", from: second)
            try await next.reach(1)
            #expect(Files.names(in: bench.paths(next.id).work.root).isEmpty)
        }
    }

    @Test(arguments: [CheckpointRequest.Occasion.killed, .failed, .exited])
    func `a stop stores the last save, and open files only after a clean exit`(
        occasion: CheckpointRequest.Occasion
    ) async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench, "echo 1 | tee nb model; pause 1; exec 3>model; echo 2 | tee nb >&3; pause 2")
            try await job.reach(1)
            let first = try await job.tree()
            try await job.reach(2)
            try await job.stop(open: ["model"])
            let final = try await job.tree(occasion, after: first)
            let model = occasion == .exited ? ["model=2"] : [Self.mark, "model=1"]
            #expect(try job.files(final) == model + ["nb=2"])
            let next = try await Job(bench, "exec 3>nb; echo 3 >new; pause 1", from: final)
            try await next.reach(1)
            let later = try job.files(await next.tree(after: final))
            #expect(later == model.suffix(1) + ["nb=2", "new=3"])
        }
    }

    @Test func `what a program wrote just before it was killed is not taken`() async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench,
                "echo 1 | tee nb model; pause 1; echo 2 >nb; sleep 2; kill -KILL $$")
            try await job.reach(1)
            let first = try await job.tree()
            try Files.write([], to: "\(bench.folder)/allowed/\(job.id)/go1")
            _ = try await bench.end(of: job.id)
            // Write from the test and not the script, so that the file's mtime is close to the exit
            // even on a slow machine.
            try Files.write(text: "half", to: bench.paths(job.id).work.root + "/model")
            #expect(
                try job.files(await job.tree(.killed, after: first)) == [
                    Self.mark, "model=1", "nb=2",
                ])
        }
    }

    @Test func `a named folder waits for its interval, but not at the end`() async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench, "rm ckpt/sent; echo 1 | tee nb ckpt/a; pause 1",
                inputs: try bench.upload("mkdir ckpt; touch ckpt/sent"), folders: ["ckpt"])
            try await job.reach(1)
            let first = try await job.tree()
            #expect(try job.files(first) == ["nb=1"])
            try await job.stop(open: [])
            #expect(try job.files(await job.tree(.exited, after: first)) == ["ckpt/a=1", "nb=1"])
        }
    }

    @Test func `a named folder cut off mid-save keeps its last whole state, with a remark`()
        async throws
    {
        try await RunnerBench.run { bench in
            let start = try bench.upload("mkdir ckpt; echo 1 | tee nb ckpt/a >ckpt/b")
            let job = try await Job(
                bench, "echo 2 | tee nb ckpt/a; exec 3>ckpt/b; pause 1", folders: ["ckpt"],
                from: start)
            try await job.reach(1)
            try await job.stop(open: ["ckpt/b"])
            let result = try await job.store(.killed, after: start)
            guard case .storedWithRemark(let tree, let remark) = result else {
                throw RunnerError("no remark: \(result)")
            }
            let files = ["ckpt/a=1", "ckpt/b=1", "nb=2"]
            #expect(try job.files(tree) == files && remark.cause == .folderKept)
            let outputs = try await bench.storeOutputs(job.id, job.spec.files)
            #expect(try job.files(outputs.files) == files)
        }
    }

    @Test func `a named folder that is never quiet stays whole, and is reported`() async throws {
        try await RunnerBench.run { bench in
            let start = try bench.upload("mkdir ckpt; echo 1 | tee ckpt/a >ckpt/b")
            // Keep replacing the open file with a new one. The folder is then never quiet, yet no
            // file stays open long enough to count as a log.
            let script = """
                exec 3>ckpt/b; echo 2 | tee nb ckpt/a; touch /gate/at1
                while :; do exec 4>ckpt/next; mv ckpt/next ckpt/b; exec 3>&4; sleep 0.05; done
                """
            let job = try await Job(
                bench, script, folders: ["ckpt"], every: .seconds(1), from: start)
            try await job.reach(1)
            let tree = try await job.tree(after: start)
            #expect(try job.files(tree) == ["ckpt/a=1", "ckpt/b=1", "nb=2"])
            var result = CheckpointResult.unchanged
            try await eventually("the folder has changed") {
                result = try await job.store(after: tree)
                return result != .unchanged
            }
            guard case .notStored(let failure) = result else { throw RunnerError("\(result)") }
            #expect(failure.cause == .busy)
        }
    }
}
