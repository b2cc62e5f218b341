import FileTrees
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// The worker processes of a launcher such as torchrun get the stop signal and their grace period,
/// and the runner notices when they die.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct WorkerTests {
    private typealias Job = CheckpointTests.Job

    /// A stand-in for torchrun that kills its workers without a grace period.
    private static let torchrun = """
        import os, signal, subprocess, sys, time
        workers = []
        def fail(*_):
            for worker in workers: worker.kill(); worker.wait()
            time.sleep(1)
        signal.signal(signal.SIGTERM, lambda *_: (fail(), os._exit(1)))
        for run in range(1 + int(os.environ.get("RESTARTS", 0))):
            settings = [dict(os.environ, TORCHELASTIC_RUN_ID="none", RANK=rank, RUN=str(run)) for rank in "01"]
            workers = [subprocess.Popen(sys.argv[1:], env=each) for each in settings]
            while not any(codes := [worker.poll() for worker in workers]) and None in codes: time.sleep(0.05)
            if not any(codes): time.sleep(int(os.environ.get("WINDS_DOWN", 0))); sys.exit(0)
            fail()
            while os.path.exists("linger"): time.sleep(0.05)
        sys.exit(1)
        """

    private static let launchers =
        ["python3 torchrun"]
        + (Files.exists("/usr/bin/mpirun.openmpi")
            ? ["mpirun.openmpi --allow-run-as-root --oversubscribe --mca plm isolated -np 2"] : [])

    /// A script whose checkpoint takes longer to save than mpirun's grace period for its workers.
    private static let slowSave = "echo half >ckpt/step; sleep 3; echo saved; echo 2 >ckpt/step"

    /// Starts two workers that run their scripts and then wait, and returns once the runner has
    /// found them.
    private func start(
        _ bench: RunnerBench, _ command: String, first: String,
        second: String = "trap 'exit 0' TERM"
    ) async throws -> Job {
        let inputs = try bench.upload(
            """
            cat >torchrun <<'END'
            \(Self.torchrun)
            END
            cat >worker <<'END'
            rank=${RANK:-$OMPI_COMM_WORLD_RANK}
            pause() { touch /gate/at$1; until [ -e /gate/go$1 ]; do sleep 0.05; done; }
            if [ $rank = 0 ]; then \(first); else \(second); fi
            pause $rank
            END
            """)
        let job = try await Job(
            bench, command, from: try bench.upload("mkdir ckpt; echo 1 >ckpt/step"), inputs: inputs)
        try await job.reach(0)
        try await job.reach(1)
        try await job.awaitWorkers { $0.workers.count == 2 }
        return job
    }

    @Test(arguments: launchers)
    func `workers that save on the signal have their time, and lose no step`(launcher: String)
        async throws
    {
        try await RunnerBench.run { bench in
            let job = try await start(
                bench, "exec \(launcher) sh worker", first: "trap '\(Self.slowSave); exit 0' TERM")
            #expect(try await job.stop() == 0)
            #expect(try bench.listing(await job.tree(.exited)).last == "ckpt/step=2")
        }
    }

    @Test func `a launcher whose workers have just ended keeps its exit code`() async throws {
        try await RunnerBench.run { bench in
            let job = try await start(
                bench, "WINDS_DOWN=3 exec python3 torchrun sh worker", first: ":")
            try job.leave(0)
            try job.leave(1)
            try await job.awaitWorkers { $0.workers.isEmpty }
            #expect(try await job.stop() == 0)
        }
    }

    @Test(arguments: launchers)
    func `a worker has its time although another one dies of the signal`(launcher: String)
        async throws
    {
        try await RunnerBench.run { bench in
            let job = try await start(
                bench, "exec \(launcher) sh worker", first: "trap '\(Self.slowSave); exit 0' TERM",
                second: ":")
            #expect(try await job.stop() != 0)
            #expect(job.step == "2")
            #expect(try job.end(.failed).doubtfulFile != nil)
        }
    }

    @Test(arguments: launchers, [("", 143), ("trap 'exit 7' TERM; ", 7)] as [(String, Int32)])
    func `a script around the launcher gets the signal, and its exit cuts no save short`(
        launcher: String, script: (trap: String, code: Int32)
    ) async throws {
        try await RunnerBench.run { bench in
            let job = try await start(
                bench, "\(script.trap)\(launcher) sh worker & wait; echo went on",
                first: "trap '\(Self.slowSave); exit 0' TERM")
            #expect(try await job.stop() == script.code)
            #expect(await bench.log(job.id).map(\.text).joined() == "saved\n")
            let tree = try await job.tree(script.code < 128 ? .failed : .killed)
            #expect(try bench.listing(tree).last == "ckpt/step=2")
        }
    }

    @Test
    func `a script's exit code of 0 does not vouch for workers that outlast the grace period`()
        async throws
    {
        try await RunnerBench.run { bench in
            let job = try await start(
                bench, "trap 'exit 0' TERM; python3 torchrun sh worker & wait",
                first: "trap 'echo half >ckpt/step; pause 2' TERM")
            bench.runner.perform(job.id, .noteEnd(.drained))
            bench.runner.perform(job.id, .stop(nil))
            try await job.reach(2)
            let process = "/proc/\(try #require(bench.paths(job.id).program))"
            // A traced process also stops for signals, so check that it is stopped in exit_group
            // (231 on x86-64, 94 on ARM).
            try await eventually("the script is held at its exit") {
                let call = Files.text("\(process)/syscall") ?? ""
                return ["231 ", "94 "].contains(where: call.hasPrefix)
                    && Files.text("\(process)/stat")?.contains(") t ") == true
            }
            bench.runner.perform(job.id, .kill)
            #expect(try await bench.end(of: job.id) == .exited(ExitStatus(code: 0)))
            #expect(try job.end(.exited).doubtfulFile != nil)
        }
    }

    @Test func `a respawned worker gets the signal too`() async throws {
        try await RunnerBench.run { bench in
            let job = try await start(
                bench, "RESTARTS=1 exec python3 torchrun sh worker", first: ":", second: ":")
            #expect(try await job.stop() == 1)
        }
    }

    @Test func `only the topmost process gets the signal, and its child once it has died`()
        async throws
    {
        try await RunnerBench.run { bench in
            for (wrapper, step) in [
                ("trap 'sleep 1; exit 0' TERM;", "1"), ("", "2"),
                // The wrapper has an empty environment for one second, which mimics a process that
                // is exiting.
                ("trap 'exec env -i sleep 1' TERM;", "1"),
            ] {
                let job = try await start(
                    bench, "exec python3 torchrun sh -c \"\(wrapper) sh worker & wait\"",
                    first: "trap 'echo 2 >ckpt/step; exit 0' TERM")
                _ = try await job.stop()
                #expect(job.step == step)
            }
        }
    }

    @Test func `a launcher without workers gets the signal itself`() async throws {
        try await RunnerBench.run { bench in
            let job = try await start(
                bench, "touch linger; exec python3 torchrun sh worker", first: "pause 0; exit 3")
            try job.leave(0)
            try await job.awaitWorkers { $0.workers.isEmpty }
            #expect(try await job.stop() == 1)
        }
    }

    @Test(arguments: launchers, ["exec 3>ckpt/step; sleep 1", "trap ': >ckpt/step; exit 1' TERM"])
    func `a stop in the middle of a save leaves the folder in doubt`(
        launcher: String, script: String
    ) async throws {
        try await RunnerBench.run { bench in
            let job = try await start(bench, "exec \(launcher) sh worker", first: script)
            let code = try #require(try await job.stop())
            let end = try job.end(code < 128 ? .failed : .killed)
            #expect(code != 0 && end.doubtfulFile?.description == "ckpt/step")
            #expect(end.cut == job.folder?.stopTime)
        }
    }

    @Test(arguments: launchers, [true, false])
    func `after a worker's crash only what was quiet before counts`(
        launcher: String, wasQuiet: Bool
    ) async throws {
        try await RunnerBench.run { bench in
            let crash = "pause 0; echo 2 >ckpt/step; \(wasQuiet ? "pause 2; " : "")exit 1"
            let job = try await start(bench, "exec \(launcher) sh worker", first: crash)
            try job.leave(0)
            if wasQuiet {
                try await job.reach(2)
                try await Task.sleep(for: .seconds(3))
                try job.leave(2)
            }
            #expect(try await bench.end(of: job.id) == .exited(ExitStatus(code: 1)))
            try bench.restart()
            _ = bench.runner.recover()
            let end = try job.end(.failed)
            #expect(!end.isTrusted && (end.doubtfulFile == nil) == wasQuiet)
        }
    }

    @Test(arguments: ["pause 0; : >ckpt/step", "exec 3>ckpt/step; sleep 1; pause 0"])
    func `no moment is quiet after a worker has died in a save, until the next save`(script: String)
        async throws
    {
        try await RunnerBench.run { bench in
            // The checkpoint file's mtime must be later than the workers' restart. Sleep before
            // writing it, since an mtime can lag by one clock tick.
            let save = "pause 2; sleep 0.05; echo 2 >ckpt/step; pause 3"
            let job = try await start(
                bench, "touch linger; RESTARTS=1 exec python3 torchrun sh worker",
                first: "[ $RUN = 1 ] || { \(script); exit 1; }; \(save)")
            let activity = FolderActivity(of: try #require(job.folder)) { bench.processes(job.id) }
            activity.glance()
            try job.leave(0)
            try await job.awaitWorkers { $0.workers.isEmpty }
            #expect(try activity.look().open.unfinished?.description == "ckpt/step")
            Files.remove("/proc/\(try #require(bench.paths(job.id).program))/cwd/linger")
            try await job.awaitWorkers { $0.workers.count == 2 }
            #expect(try activity.look().open.unfinished?.description == "ckpt/step")
            try job.leave(2)
            try await job.reach(3)
            #expect(try activity.look().open.unfinished == nil)
        }
    }

    @Test(arguments: [("", true), ("exec 3>ckpt/next;", false)])
    func `another program's exit code of 1 is trusted unless a file was open at the stop`(
        script: String, isTrusted: Bool
    ) async throws {
        try await RunnerBench.run { bench in
            let job = try await Job(
                bench, "\(script) trap 'echo 2 >ckpt/a; mv ckpt/a ckpt/b; exit 1' TERM; pause 1")
            try await job.reach(1)
            #expect(try await job.stop() == 1)
            #expect((try job.end(.failed).doubtfulFile == nil) == isTrusted)
        }
    }

    @Test func `old losses are merged, and none is forgotten`() {
        var record = WorkerRecord(since: WallTime(milliseconds: 0))
        func time(_ step: Int) -> WallTime { WallTime(milliseconds: Int64(step) * 1_000) }
        for step in 1...WorkerRecord.lossesMax + 2 {
            record.see([pid_t(step)], lastLook: time(step - 1), at: time(step))
            let merged = step == WorkerRecord.lossesMax + 2
            if step > 2 { #expect(record.firstLoss(affecting: time(2)) == time(merged ? 1 : 2)) }
        }
    }
}

extension CheckpointTests.Job {
    var folder: CheckpointFolder? { CheckpointFolder(in: bench.paths(id).work) }

    fileprivate var step: String? { Files.text(bench.paths(id).work.root + "/ckpt/step") }

    func end(_ occasion: CheckpointRequest.Occasion) throws -> FolderEnd {
        try FolderEnd(of: #require(folder), occasion, bench.paths(id))
    }

    fileprivate func awaitWorkers(_ condition: (WorkerRecord) -> Bool) async throws {
        try await eventually("workers") {
            folder.flatMap { WorkerRecord(of: $0) }.map(condition) ?? false
        }
    }
}
