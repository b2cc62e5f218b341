import CShims
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// What ends containers when nobody else does; needs root, and says so where it is skipped.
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
            // The other does not hang on the lease.
            #expect(bench.paths(waiting).program != nil)
            bench.runner.perform(waiting, .kill)
            #expect(try await bench.end(of: waiting) == .exited(ExitStatus(code: 137)))
        }
    }

    @Test func `after its lease nothing is made, and under the next one it is`() async throws {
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
            // The guard hears of it only later.
            bench.guards.killing.arming.suspend()
            defer { bench.guards.killing.arming.resume() }
            let end = try await bench.finish(bench.newID(), TaskSpec(command: ["true"]))
            #expect(end == .exited(ExitStatus(code: 0)))
        }
    }

    @Test func `whenever the lease ends, a container that is being made has not failed`()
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

    @Test func `with the daemon away, a killed guard is told from a program's own end`()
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
            // Another guard takes its place.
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

    /// Has the guard hang up on its runner, which hears of it by a request that is not answered.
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

    @Test func `a guard that did not answer once is armed on`() async throws {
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

    @Test func `what comes after a shutdown does not call the guard back`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, TaskSpec(command: ["sleep", "1000"]))
            let program = try #require(bench.paths(id).program)
            let guardian = try #require(bench.guardProcess)
            let runner = bench.runner
            runner.shutdown()
            // As when a container ends, or is to be made, while the daemon does.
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

    @Test func `a restarted daemon finds the guard and arms it on`() async throws {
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

    @Test func `what a program left behind ends with it`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.create(id, TaskSpec(command: ["sh", "-c", "sleep 1000 & exit 3"]))
            let sandbox = try #require(bench.paths(id).sandbox)
            bench.runner.perform(id, .start)
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 3)))
            // Its parent may still have to take note of that.
            #expect(!RunnerBench.isRunning(sandbox.process))
            #expect(bench.processes(id).isEmpty)
        }
    }

    @Test(arguments: [false, true])
    func `what a program left behind ends with it though it writes without end`(isAway: Bool)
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
            // Its monitor may have found a moment's rest.
            if end == .started { end = try await bench.end(of: id) }
            #expect(end == .exited(ExitStatus(code: 3)))
            #expect(bench.processes(id).isEmpty)
        }
    }

    @Test func `what a program left behind ends with it when neither guard nor daemon is there`()
        async throws
    {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let script = "sleep 1000 & until [ -e /tmp/go ]; do sleep 0.05; done; exit 3"
            var spec = TaskSpec(command: ["sh", "-c", script])
            // Such a one outlives the guard.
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

    /// A runtime that a killed daemon had called may come to its work later.
    @Test func `what an earlier daemon was about to start nobody starts later`() async throws {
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

    @Test func `orphans are reaped, and init gives nothing away`() async throws {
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

    /// The guard does so when a daemon dies between the making of a container and its start.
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
