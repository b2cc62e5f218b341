import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// A task can be stopped in any state, and leaves nothing behind.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct StopTests {
    @Test func `a program is asked to end by its own signal, its image's, or SIGTERM`() async throws
    {
        try await RunnerBench.run { bench in
            let spec = TaskSpec(
                command: [
                    "sh", "-c",
                    """
                    trap 'exit 10' USR1; trap 'exit 15' TERM; trap 'exit 2' INT
                    echo ready; while :; do sleep 0.05; done
                    """,
                ])
            for (own, image, code) in [
                (SIGUSR1, nil, 10), (nil, "SIGINT", 2), (SIGUSR1, "INT", 10), (nil, nil, 15),
                (nil, "nonsense", 15),
            ] as [(Int32?, String?, Int32)] {
                let id = bench.newID()
                try await bench.start(id, spec)
                try await bench.wrote(id)
                if let image {
                    try Files.write(Array(image.utf8), to: bench.paths(id).stopSignalFile)
                }
                bench.runner.perform(id, .stop(own))
                #expect(try await bench.end(of: id) == .exited(ExitStatus(code: code)))
            }
        }
    }

    @Test(arguments: [SIGHUP, SIGINT, SIGUSR1, SIGKILL, 34, 64])
    func `any signal reaches the program`(signal: Int32) async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "100"]))
            bench.runner.perform(id, .signal(signal))
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 128 + signal)))
        }
    }

    @Test func `the next daemon is told why a container was being ended`() async throws {
        try await RunnerBench.run { bench in
            let ids = [bench.newID(), bench.newID(), bench.newID()]
            for id in ids { try await bench.start(id, TaskSpec(command: ["sleep", "1000"])) }
            // Prevent one container's end-cause file from being written. That container must still
            // be killed.
            try Files.makeDirectory(bench.paths(ids[1]).endCauseFile + ".new")
            for id in ids[..<2] {
                bench.runner.perform(id, .noteEnd(.handedBack))
                bench.runner.perform(id, .noteEnd(.forfeited))
                bench.runner.perform(id, .kill)
                #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 137)))
            }
            bench.runner.shutdown()
            try bench.restart()
            let found = bench.runner.recover()
            #expect(
                ids.map { id in found.first { $0.id == id }?.endCause } == [.forfeited, nil, nil])
        }
    }

    @Test func `a stopped program and its children are ended`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(
                id, TaskSpec(command: ["sh", "-c", "sleep 100 & sleep 100 & echo ready; wait"]))
            try await bench.wrote(id)
            let processes = bench.processes(id)
            #expect(processes.count == 3)
            // Until its exec a child is a shell, which a stop would resume.
            try await eventually("both children run sleep") {
                processes.count { Files.text("/proc/\($0)/stat")?.contains("(sleep)") == true } == 2
            }
            for process in processes { Glibc.kill(process, SIGSTOP) }
            try await eventually("all are stopped") {
                processes.allSatisfy { Files.text("/proc/\($0)/stat")?.contains(") T ") == true }
            }
            bench.runner.perform(id, .stop(nil))
            bench.runner.perform(id, .kill)
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 137)))
            try await eventually("nothing runs") {
                !processes.contains(where: RunnerBench.isRunning)
            }
        }
    }

    @Test(
        .enabled(if: RunnerBench.hasGroups, "an ordinary user has no control groups"),
        arguments: [true, false])
    func `a frozen task is ended, and runs no more`(byRunner: Bool) async throws {
        try await RunnerBench.run { bench in
            let (id, woke) = try await bench.startFrozen()
            let processes = bench.processes(id)
            bench.runner.perform(id, .stop(nil))
            bench.runner.perform(id, byRunner ? .kill : .signal(SIGKILL))
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 137)))
            try await eventually("nothing runs") {
                !processes.contains(where: RunnerBench.isRunning)
            }
            // SIGTERM was pending while the task was frozen, but the kill must take effect first.
            #expect(!Files.exists(woke))
        }
    }

    /// After a PID namespace's init is killed, the namespace's other processes may live on for a
    /// while.
    ///
    /// The test prolongs that time by freezing init. It needs cgroup v1, since only v1 keeps a
    /// killed process frozen.
    @Test(
        .enabled(if: RunnerBench.hasGroups, "an ordinary user has no control groups"),
        .enabled(if: !Cgroups().isUnified, "the freezer of control groups v1 is needed"))
    func `a frozen task runs no more, however long its namespace takes to end`() async throws {
        try await RunnerBench.run { bench in
            let (id, woke) = try await bench.startFrozen()
            let processes = bench.processes(id)
            let first = try #require(bench.paths(id).sandbox).process
            let freezer = "\(Cgroups.root)/freezer/\(bench.newID())"
            try Files.makeDirectory(freezer)
            func thaw() { Files.send("THAWED".utf8, to: freezer + "/freezer.state") }
            defer { thaw() }
            Files.send("\(first)".utf8, to: freezer + "/cgroup.procs")
            Files.send("FROZEN".utf8, to: freezer + "/freezer.state")
            try await eventually("the first process is frozen") {
                Files.text(freezer + "/freezer.state") == "FROZEN"
            }
            bench.runner.perform(id, .stop(nil))
            bench.runner.perform(id, .kill)
            try await eventually("nothing of it runs") {
                !processes.contains(where: RunnerBench.isRunning)
            }
            thaw()
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 137)))
            #expect(!Files.exists(woke))
            try await eventually("its group is empty") { rmdir(freezer) == 0 }
        }
    }

    @Test func `a program that ignores signals is ended, with its children`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(
                id,
                TaskSpec(
                    command: [
                        "sh", "-c",
                        """
                        trap '' TERM INT HUP
                        setsid sh -c 'trap "" TERM; sleep 100' &
                        (setsid sleep 100 &)
                        echo ready; sleep 100
                        """,
                    ]))
            try await bench.wrote(id)
            try await eventually("all run") {
                bench.processes(id).count == 5
            }
            let processes = bench.processes(id)
            bench.runner.perform(id, .stop(nil))
            bench.runner.perform(id, .kill)
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 137)))
            #expect(!processes.contains(where: RunnerBench.isRunning))
        }
    }
}

extension RunnerBench {
    /// Starts and freezes a task that creates a file on SIGTERM, and returns its ID and that file's
    /// path.
    func startFrozen() async throws -> (ContainerID, woke: String) {
        let allowed = folder + "/allowed"
        try Files.makeDirectory(allowed)
        var spec = TaskSpec(
            command: [
                "sh", "-c",
                "trap 'touch /mnt/v/woke' TERM; echo ready; while :; do sleep 0.05; done",
            ])
        spec.volumes = [VolumeMount(source: allowed, target: "/mnt/v", isReadOnly: false)]
        let id = newID()
        try await start(id, spec)
        try await wrote(id)
        let pause = try Programs.run(
            runner.configuration.runtime, runtime.options + ["pause", "\(id)"])
        #expect(pause.code == 0, "\(pause.output)")
        return (id, allowed + "/woke")
    }

    /// Waits until a task's output contains `text`, or until there is any output if `text` is
    /// empty.
    func wrote(_ id: ContainerID, _ text: String = "") async throws {
        try await eventually("\(id) has written: \(text)") {
            let chunk = await runner.readLog(
                id, from: .at(.beginning), waitAtMost: .milliseconds(500))
            let bytes = chunk?.entries.flatMap(\.bytes) ?? []
            guard !text.isEmpty else { return !bytes.isEmpty }
            return String(decoding: bytes, as: UTF8.self).contains(text)
        }
    }
}
