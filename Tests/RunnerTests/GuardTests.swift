import CShims
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests of the guard, which need root and are reported as skipped without it.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct GuardTests {
    @Test func `a lease that is not renewed ends its containers`()
        async throws
    {
        try await RunnerBench.run { bench in
            let bound = bench.newID()
            let waiting = bench.newID()
            try await bench.start(bound, TaskSpec(command: ["sleep", "1000"]))
            var spec = TaskSpec(command: ["sleep", "1000"])
            spec.onPartition = .wait
            try await bench.start(waiting, spec)
            bench.arm(for: .milliseconds(300))
            #expect(try await bench.end(of: bound).isVanished)
            // A task with `onPartition = .wait` is not bound to the lease.
            #expect(bench.paths(waiting).program != nil)
            bench.runner.perform(waiting, .kill)
            #expect(try await bench.end(of: waiting) == .exited(ExitStatus(code: 137)))
        }
    }

    @Test func `no container is created between a lease's end and the next lease`() async throws {
        try await RunnerBench.run { bench in
            bench.arm(for: .zero)
            let late = bench.newID()
            bench.runner.perform(late, .create(TaskSpec(command: ["true"])))
            let end = try await bench.end(of: late)
            #expect(end.isVanished)
            bench.arm(for: .seconds(60))
            let next = bench.newID()
            #expect(
                try await bench.finish(next, TaskSpec(command: ["true"]))
                    == .exited(ExitStatus(code: 0)))
        }
    }

    @Test func `a container that was made under a lease can't be started after it`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.create(id, TaskSpec(command: ["sleep", "1000"]))
            bench.arm(for: .milliseconds(100))
            #expect(try await bench.end(of: id).isVanished)
            bench.arm(for: .seconds(60))
            bench.runner.perform(id, .start)
            let other = bench.newID()
            try await bench.start(other, TaskSpec(command: ["sleep", "1000"]))
            #expect(bench.paths(id).program == nil)
        }
    }

    @Test func `a container can be made as soon as the lease is known`() async throws {
        try await RunnerBench.run { bench in
            // Delay the message that arms the guard.
            bench.guards.killing.arming.suspend()
            defer { bench.guards.killing.arming.resume() }
            let end = try await bench.finish(bench.newID(), TaskSpec(command: ["true"]))
            #expect(end == .exited(ExitStatus(code: 0)))
        }
    }

    @Test func `a lease that ends during creation never counts as the task's failure`()
        async throws
    {
        try await RunnerBench.run { bench in
            for milliseconds in stride(from: 2, through: 60, by: 3) {
                bench.arm(for: .milliseconds(milliseconds))
                let id = bench.newID()
                let end = try await bench.finish(id, TaskSpec(command: ["sleep", "1000"]))
                #expect(end.isVanished, "\(milliseconds) ms: \(end)")
            }
        }
    }

    @Test func `after a restart, a guard's death is distinguished from a program's own exit`()
        async throws
    {
        try await RunnerBench.run { bench in
            let own = bench.newID()
            try await bench.start(own, TaskSpec(command: ["sh", "-c", "kill -9 $$"]))
            let guardian = try #require(bench.guardProcess)
            bench.runner.shutdown()
            try await eventually("the guard ends") { !RunnerBench.isRunning(guardian) }
            try bench.restart()
            let first = bench.runner.recover().map(\.state)
            #expect(first == [.exited(ExitStatus(code: 137))])

            let bound = bench.newID()
            try await bench.start(bound, TaskSpec(command: ["sleep", "1000"]))
            let next = try #require(bench.guardProcess)
            bench.runner.shutdown()
            kill(next, SIGKILL)
            let exitFile = bench.paths(bound).exitFile
            try await eventually("the monitor notes the end") { Files.exists(exitFile) }
            try bench.restart()
            let second = bench.runner.recover().first { $0.id == bound }
            #expect(second?.state.isVanished == true)
        }
    }

    @Test(arguments: [SIGKILL, SIGSTOP])
    func `a guard that is killed or frozen keeps nothing alive`(signal: Int32) async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "1000"]))
            bench.arm(for: .seconds(2))
            bench.guards.killing.arming.sync {}
            kill(try #require(bench.guardProcess), signal)
            #expect(try await bench.end(of: id).isVanished)
            // A new guard replaces the killed one.
            bench.arm(for: .seconds(60))
            let next = bench.newID()
            #expect(
                try await bench.finish(next, TaskSpec(command: ["true"]))
                    == .exited(ExitStatus(code: 0)))
        }
    }

    @Test func `without a daemon the guard ends containers, and then itself`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "1000"]))
            let program = try #require(bench.paths(id).program)
            let guardian = try #require(bench.guardProcess)
            bench.arm(for: .milliseconds(500))
            bench.runner.shutdown()
            try await eventually("the program ends") { kill(program, 0) != 0 }
            try await eventually("the guard ends") { !RunnerBench.isRunning(guardian) }
            try bench.restart()
            let found = bench.runner.recover()
            #expect(found.map(\.id) == [id])
        }
    }

    @Test func `a guard has room for many containers`() async throws {
        try await RunnerBench.run { bench in
            _ = try await bench.finish(bench.newID(), TaskSpec(command: ["true"]))
            let guardian = try #require(bench.guardProcess)
            let limits = try #require(Files.text("/proc/\(guardian)/limits"))
            let files = try #require(
                limits.split(separator: "\n").first { $0.hasPrefix("Max open files") })
            let words = files.split(separator: " ")
            #expect(words[3] == words[4])
        }
    }

    @Test func `a runner that holds nothing leaves nothing behind`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            _ = try await bench.finish(id, TaskSpec(command: ["true"]))
            bench.runner.perform(id, .remove)
            let directory = bench.runner.configuration.runDirectory
            try await eventually("the container is gone") {
                Files.names(in: directory + "/bundles").isEmpty
                    && Files.names(in: directory + "/exits").isEmpty
                    && Files.names(in: directory + "/runtime").isEmpty
            }
            bench.runner.shutdown()
            try await eventually("its directory is gone") { !Files.exists(directory) }
            try bench.restart()
        }
    }

    /// Makes the guard drop its runner's connection, so that the runner's next request fails.
    private func interrupt(_ bench: RunnerBench) throws {
        let other = magpie_connect("\(bench.runner.configuration.runDirectory)/guard.sock", 5)
        try #require(other >= 0)
        defer { close(other) }
        let ping = Array("ping".utf8)
        var answer = [UInt8](repeating: 0, count: 16)
        try #require(send(other, ping, ping.count, Int32(MSG_NOSIGNAL)) == ping.count)
        try #require(recv(other, &answer, answer.count, 0) > 0)
        bench.arm(for: .seconds(60))
        bench.guards.killing.arming.sync {}
    }

    @Test func `a guard that missed one request can still be armed`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "1000"]))
            try interrupt(bench)
            bench.arm(for: .milliseconds(200))
            #expect(try await bench.end(of: id).isVanished)
        }
    }

    @Test func `a guard that did not answer once is not taken for another one`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let script = "until [ -e /tmp/go ]; do sleep 0.05; done; kill -9 $$"
            try await bench.start(id, TaskSpec(command: ["sh", "-c", script]))
            try interrupt(bench)
            let program = try #require(bench.paths(id).program)
            try Files.write([], to: "/proc/\(program)/root/tmp/go")
            let end = try await bench.end(of: id)
            #expect(end == .exited(ExitStatus(code: 137)))
        }
    }

    @Test func `an idle guard ends with its daemon`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            _ = try await bench.finish(id, TaskSpec(command: ["true"]))
            let guardian = try #require(bench.guardProcess)
            bench.runner.shutdown()
            try await eventually("the guard ends") { !RunnerBench.isRunning(guardian) }
        }
    }

    @Test func `requests after a shutdown do not reconnect to the guard`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "1000"]))
            let program = try #require(bench.paths(id).program)
            let guardian = try #require(bench.guardProcess)
            let runner = bench.runner
            runner.shutdown()
            // Requests to the guard must fail after shutdown. They can still occur, if a container
            // ends or is created during the shutdown.
            #expect(bench.guards.killing.current == nil)
            #expect(throws: RunnerError.self) {
                try bench.guards.killing.open(isLeaseBound: false)
            }
            bench.guards.killing.arm()
            kill(program, SIGKILL)
            try await eventually("the guard ends") { !RunnerBench.isRunning(guardian) }
            try bench.restart()
            #expect(bench.runner.recover().map(\.state) == [.exited(ExitStatus(code: 137))])
        }
    }

    @Test func `a restarted daemon finds the guard and rearms it`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "1000"]))
            let guardian = try #require(bench.guardProcess)
            bench.runner.shutdown()
            try bench.restart()
            let found = bench.runner.recover()
            #expect(found.map(\.id) == [id] && found.map(\.state) == [.started])
            #expect(bench.guardProcess == guardian)
            bench.arm(for: .milliseconds(200))
            #expect(try await bench.end(of: id).isVanished)
        }
    }

    @Test func `a program's leftover processes end with it`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.create(id, TaskSpec(command: ["sh", "-c", "sleep 1000 & exit 3"]))
            let sandbox = try #require(bench.paths(id).sandbox)
            bench.runner.perform(id, .start)
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 3)))
            // Check only that the process is not running, since it may still exist as a zombie.
            #expect(!RunnerBench.isRunning(sandbox.process))
            #expect(bench.processes(id).isEmpty)
        }
    }

    @Test(arguments: [false, true])
    func `leftover processes end with the program, even if they keep writing`(isAway: Bool)
        async throws
    {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let script = "yes & until [ -e /tmp/go ]; do sleep 0.05; done; exit 3"
            try await bench.start(id, TaskSpec(command: ["sh", "-c", script]))
            try await bench.wrote(id)
            let program = try #require(bench.paths(id).program)
            if isAway { bench.runner.shutdown() }
            try Files.write([], to: "/proc/\(program)/root/tmp/go")
            var end = ContainerEvent.started
            if isAway {
                try await eventually("the program ends") { kill(program, 0) != 0 }
                try bench.restart()
                end = try #require(bench.runner.recover().first).state
            }
            // The monitor may not have recorded the exit yet.
            if end == .started { end = try await bench.end(of: id) }
            #expect(end == .exited(ExitStatus(code: 3)))
            #expect(bench.processes(id).isEmpty)
        }
    }

    @Test func `leftover processes end with the program, even without guard and daemon`()
        async throws
    {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let script = "sleep 1000 & until [ -e /tmp/go ]; do sleep 0.05; done; exit 3"
            var spec = TaskSpec(command: ["sh", "-c", script])
            // This policy lets the container outlive the guard.
            spec.onPartition = .wait
            try await bench.start(id, spec)
            let paths = bench.paths(id)
            let sandbox = try #require(paths.sandbox)
            let program = try #require(paths.program)
            let guardian = try #require(bench.guardProcess)
            bench.runner.shutdown()
            kill(guardian, SIGKILL)
            try await eventually("the guard is gone") { !RunnerBench.isRunning(guardian) }
            try Files.write([], to: "/proc/\(program)/root/tmp/go")
            try await eventually("the monitor notes the end") {
                Files.exists(paths.exitFile)
            }
            #expect(RunnerBench.isRunning(sandbox.process))
            try bench.restart()
            #expect(bench.runner.recover().map(\.state) == [.exited(ExitStatus(code: 3))])
            try await eventually("its first process is gone") {
                !RunnerBench.isRunning(sandbox.process)
            }
        }
    }

    /// A daemon may be killed just after it spawns the OCI runtime's `start` command, and that
    /// command may not run until the next daemon has adopted the container.
    @Test func `an earlier daemon's pending start cannot start the container later`() async throws {
        try await RunnerBench.run { bench in
            let runner = bench.runner
            if runner.configuration.isRunc {
                try Test.cancel("needs crun: runc releases a created program in another way")
            }
            let id = bench.newID()
            try await bench.create(id, TaskSpec(command: ["sh", "-c", "echo once; sleep 1000"]))
            try Files.write([], to: bench.paths(id).startedMark)
            runner.shutdown()
            try bench.restart()
            #expect(bench.runner.recover().map(\.state) == [.created])
            let late = try Programs.run(
                runner.configuration.runtime, bench.runtime.options + ["start", "\(id)"])
            #expect(late.code != 0, "\(late.output)")
            bench.runner.perform(id, .kill)
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 137)))
            #expect(await bench.log(id).isEmpty)
        }
    }

    @Test func `orphans are reaped, and init's /proc entries are unreadable`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            // Each subshell leaves an orphan; ps would show those that nobody reaped.
            let script = """
                orphans=$(for i in 1 2 3 4 5; do (sleep 0.01 >/dev/null & echo $!); done)
                tries=0
                for p in $orphans; do
                    while [ -e /proc/$p ] && [ $((tries += 1)) -lt 3000 ]; do sleep 0.1; done
                done
                cat /proc/[0-9]*/stat | grep -c ' Z '
                for gate in root fd mem environ; do cat /proc/1/$gate/* /proc/1/$gate; done 2>/dev/null | wc -c
                """
            let end = try await bench.finish(id, TaskSpec(command: ["sh", "-c", script]))
            #expect(end == .exited(ExitStatus(code: 0)))
            #expect(await bench.log(id).map(\.text).joined() == "0\n0\n")
        }
    }

    /// The guard kills a container if the daemon dies between its creation and its start.
    @Test func `a program that was never started has not failed`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.create(id, TaskSpec(command: ["true"]))
            bench.runner.shutdown()
            let paths = bench.paths(id)
            try #require(paths.sandbox).kill()
            try await eventually("its monitor has noted the end") {
                Files.exists(paths.exitFile)
            }
            try bench.restart()
            #expect(bench.runner.recover().first { $0.id == id }?.state.isVanished == true)
        }
    }
}
