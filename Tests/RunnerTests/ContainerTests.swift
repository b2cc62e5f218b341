import CShims
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// Tests with real containers, which need root and are reported as skipped without it.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct ContainerTests {
    @Test func `a program's output and exit code come back`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let end = try await bench.finish(
                id, TaskSpec(command: ["sh", "-c", "echo out; echo err >&2; exit 3"]))
            #expect(end == .exited(ExitStatus(code: 3)))
            let entries = await bench.log(id)
            #expect(entries.filter { $0.stream == .stdout }.map(\.text) == ["out\n"])
            #expect(entries.filter { $0.stream == .stderr }.map(\.text) == ["err\n"])
        }
    }

    @Test func `each reason that a program cannot run has its own exit code`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            guard
                case .failed(let missing) = try await bench.finish(
                    id, TaskSpec(command: ["no-such-program"]))
            else {
                Issue.record("a missing program must fail")
                return
            }
            #expect(missing.code == 127)
            // The log must exist, though empty, so that a client that follows it reaches the end.
            let log = await bench.runner.readLog(id, from: .at(.beginning), waitAtMost: .zero)
            #expect(log?.isEnd == true)
            guard
                case .failed(let directory) = try await bench.finish(
                    bench.newID(), TaskSpec(command: ["/etc/passwd"]))
            else {
                Issue.record("a file without permission must fail")
                return
            }
            #expect(directory.code == 126)
            var spec = TaskSpec(command: ["true"])
            spec.rootfs = .directory(bench.folder + "/root")
            guard case .failed(let root) = try await bench.finish(bench.newID(), spec) else {
                Issue.record("a missing root file system must fail")
                return
            }
            #expect(root.code == 125)
        }
    }

    @Test func `a directory serves as root file system, and nothing is made in it`() async throws {
        try await RunnerBench.run { bench in
            // A root file system needs nothing but one static program.
            let root = bench.folder + "/root"
            try Files.makeDirectory(root + "/bin", mode: 0o755)
            try FileManager.default.copyItem(
                atPath: "/sbin/ldconfig", toPath: root + "/bin/program")
            var spec = TaskSpec(command: ["program", "--version"])
            spec.rootfs = .directory(root)
            let id = bench.newID()
            #expect(try await bench.finish(id, spec) == .exited(ExitStatus(code: 0)))
            #expect(await bench.log(id).map(\.text).joined().contains("ldconfig"))
            #expect(Files.names(in: root) == ["bin"])
            #expect(Files.names(in: root + "/bin") == ["program"])
        }
    }

    @Test func `an image is not pruned while a container uses it`() async throws {
        try await RunnerBench.run { bench in
            let root = bench.folder + "/root"
            try Files.makeDirectory(root + "/bin", mode: 0o755)
            try FileManager.default.copyItem(
                atPath: "/sbin/ldconfig", toPath: root + "/bin/program")
            let images = bench.runner.images
            let image = try await images.import(root, as: imageName("box"))
            func spec(_ command: String) throws -> TaskSpec {
                var spec = TaskSpec(command: [command, "--version"])
                spec.rootfs = .image(try imageName("box"), image)
                return spec
            }
            let good = bench.newID()
            #expect(
                try await bench.finish(good, spec("program")) == .exited(ExitStatus(code: 0)))
            let bad = bench.newID()
            _ = try await bench.finish(bad, spec("no-such-program"))
            for id in [good, bad] {
                #expect(try await images.prune(keeping: [], limitBytes: 0).images.isEmpty)
                bench.runner.perform(id, .remove)
                try await eventually("\(id) is forgotten") {
                    bench.table.lifecycle(of: id).isForgotten
                }
            }
            #expect(try await images.prune(keeping: [], limitBytes: 0).images == [image])
            // Once the image is pruned, creating a container fails, and must not leave the image
            // marked as in use.
            let late = bench.newID()
            guard case .vanished = try await bench.finish(late, spec("program")) else {
                Issue.record("a container needs its image")
                return
            }
            #expect(images.holds.isEmpty)
        }
    }

    @Test func `a killed program shows its signal, and init forwards SIGTERM`() async throws {
        try await RunnerBench.run { bench in
            let patient = bench.newID()
            try await bench.start(patient, TaskSpec(command: ["sleep", "100"]))
            bench.runner.perform(patient, .signal(SIGTERM))
            #expect(try await bench.end(of: patient) == .exited(ExitStatus(code: 143)))
            let stubborn = bench.newID()
            try await bench.start(
                stubborn,
                TaskSpec(command: ["sh", "-c", "trap '' TERM; echo ready; sleep 100"]))
            bench.runner.perform(stubborn, .kill)
            #expect(try await bench.end(of: stubborn) == .exited(ExitStatus(code: 137)))
        }
    }

    @Test func `a signal right after the start is not lost`() async throws {
        try await RunnerBench.run { bench in
            try await withThrowingTaskGroup(of: ContainerEvent.self) { group in
                for _ in 0..<16 {
                    let id = bench.newID()
                    group.addTask {
                        try await bench.create(id, TaskSpec(command: ["sleep", "100"]))
                        bench.runner.perform(id, .start)
                        bench.runner.perform(id, .signal(SIGTERM))
                        return try await bench.end(of: id)
                    }
                }
                for try await end in group { #expect(end == .exited(ExitStatus(code: 143))) }
            }
        }
    }

    @Test func `a created container can be killed before it starts`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.create(id, TaskSpec(command: ["true"]))
            bench.runner.perform(id, .kill)
            _ = try await bench.end(of: id)
            bench.runner.perform(id, .start)
        }
    }

    @Test(.enabled(if: RunnerBench.hasGroups, "an ordinary user has no control groups"))
    func `a task that exceeds its memory is killed and reported as out of memory`() async throws {
        try await RunnerBench.run { bench in
            var spec = TaskSpec(command: ["sh", "-c", "head -c 200M /dev/zero | tail"])
            spec.resources.memoryBytes = 32 << 20
            let end = try await bench.finish(bench.newID(), spec)
            #expect(end == .exited(ExitStatus(code: 137, wasOutOfMemory: true)))
        }
    }

    @Test(.enabled(if: RunnerBench.hasGroups, "an ordinary user has no control groups"))
    func `a fork bomb stays within its limit`() async throws {
        try await RunnerBench.run { bench in
            var spec = TaskSpec(
                command: [
                    "sh", "-c",
                    "for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do sleep 5 & done; wait",
                ])
            spec.pidsMax = 8
            guard case .exited(let status) = try await bench.finish(bench.newID(), spec) else {
                Issue.record("the task must run")
                return
            }
            #expect(status.code != 0)
        }
    }

    @Test func `only allowed volumes are mounted, and read-only ones can't be written`()
        async throws
    {
        try await RunnerBench.run { bench in
            let allowed = bench.folder + "/allowed"
            try Files.makeDirectory(allowed)
            var spec = TaskSpec(command: ["sh", "-c", "echo hello > /mnt/volume/file"])
            spec.volumes = [
                VolumeMount(source: allowed, target: "/mnt/volume", isReadOnly: false)
            ]
            #expect(try await bench.finish(bench.newID(), spec) == .exited(ExitStatus(code: 0)))
            #expect(Files.text(allowed + "/file") == "hello")
            spec.volumes[0].isReadOnly = true
            guard case .exited(let status) = try await bench.finish(bench.newID(), spec) else {
                Issue.record("the task must run")
                return
            }
            #expect(status.code != 0)
            symlink("/etc", allowed + "/escape")
            spec.volumes[0].source = allowed + "/escape"
            guard case .failed(let failure) = try await bench.finish(bench.newID(), spec) else {
                Issue.record("a link out of the allowed directory must be refused")
                return
            }
            #expect(failure.code == 125)
        }
    }

    @Test func `running, ended and orphaned containers are found by a new runner`() async throws {
        try await RunnerBench.run { bench in
            let running = bench.newID()
            try await bench.start(running, TaskSpec(command: ["sleep", "100"]))
            let created = bench.newID()
            try await bench.create(created, TaskSpec(command: ["true"]))
            // Simulate a daemon that died just before it asked the runtime to start this container.
            let marked = bench.newID()
            try await bench.create(marked, TaskSpec(command: ["true"]))
            try Files.write([], to: bench.paths(marked).startedMark)
            let orphan = bench.newID()
            try await bench.start(orphan, TaskSpec(command: ["sleep", "100"]))
            let ended = bench.newID()
            try await bench.start(ended, TaskSpec(command: ["sh", "-c", "exit 4"]))
            _ = try await bench.end(of: ended)
            bench.runner.shutdown()
            let monitor = try #require(bench.paths(orphan).monitor)
            Glibc.kill(monitor, SIGKILL)
            try await eventually("the monitor is gone") { bench.paths(orphan).monitor == nil }
            try bench.restart()
            let found = Dictionary(
                uniqueKeysWithValues: bench.runner.recover().map { ($0.id, $0.state) })
            #expect(found[running] == .started)
            #expect(found[created] == .created)
            #expect(found[marked] == .created)
            #expect(found[orphan]?.isVanished == true)
            #expect(found[ended] == .exited(ExitStatus(code: 4)))
            bench.runner.perform(running, .kill)
            #expect(try await bench.end(of: running) == .exited(ExitStatus(code: 137)))
        }
    }

    @Test func `a new runner knows for how long a program has run, whatever time of day it is`()
        async throws
    {
        func now() -> Instant { Instant(nanoseconds: magpie_boottime()) }
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let begun = now()
            try await bench.start(id, TaskSpec(command: ["sleep", "100"]))
            try await eventually("the parent has started the program") {
                bench.paths(id).program != bench.paths(id).parent
            }
            let started = now()
            bench.runner.shutdown()
            try bench.restart()
            let asked = now()
            let age = try #require(bench.runner.recover().first?.age)
            let tick = Duration.milliseconds(10)
            #expect(age >= asked - started && age <= now() - begun + tick)
        }
    }

    @Test func `containers in parallel do not disturb each other`() async throws {
        try await RunnerBench.run { bench in
            let ids = (0..<24).map { _ in bench.newID() }
            for (number, id) in ids.enumerated() {
                bench.runner.perform(
                    id, .create(TaskSpec(command: ["sh", "-c", "echo \(number); exit \(number)"])))
            }
            for (number, id) in ids.enumerated() {
                try await bench.await(id) { $0 == .created }
                bench.runner.perform(id, .start)
                let end = try await bench.end(of: id)
                #expect(end == .exited(ExitStatus(code: Int32(number))))
                #expect(await bench.log(id).map(\.text) == ["\(number)\n"])
            }
        }
    }

    @Test(.slow) func `rotated logs come back whole`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let count = 300_000
            let end = try await bench.finish(
                id, TaskSpec(command: ["sh", "-c", "seq 1 \(count); sleep 2; echo end"]))
            #expect(end == .exited(ExitStatus(code: 0)))
            let text = await bench.log(id).map(\.text).joined()
            let lines = text.split(separator: "\n")
            #expect(lines.count == count + 1)
            #expect(lines.prefix(count).enumerated().allSatisfy { $1 == "\($0 + 1)" })
        }
    }

    @Test func `an earlier daemon's container without a bundle is removed`() async throws {
        try await RunnerBench.run { bench in
            let kept = bench.newID()
            try await bench.start(kept, TaskSpec(command: ["sleep", "100"]))
            let orphan = bench.newID()
            try await bench.start(orphan, TaskSpec(command: ["sleep", "100"]))
            let paths = bench.paths(orphan)
            let program = try #require(paths.program)
            bench.runner.shutdown()
            // Simulate an interrupted removal, which deleted only the bundle.
            let monitor = try #require(paths.monitor)
            Files.remove(paths.bundle)
            try bench.restart()
            #expect(bench.runner.recover().map(\.id) == [kept])
            try await eventually("nothing of it runs") {
                !RunnerBench.isRunning(program) && !RunnerBench.isRunning(monitor)
            }
            try bench.restart()
            #expect(bench.runner.recover().map(\.id) == [kept])
            let cgroups = Cgroups()
            #expect(!Files.exists(paths.layer) && !Files.exists(paths.exitFile))
            if RunnerBench.hasGroups {
                #expect(cgroups.names(below: bench.group) == ["\(kept)"])
            }
            #expect(
                Files.names(in: bench.runner.configuration.runDirectory + "/runtime") == ["\(kept)"]
            )
            let log = await bench.runner.readLog(
                orphan, from: .at(.beginning), waitAtMost: .zero)
            #expect(log?.isEnd == true)
            bench.runner.perform(kept, .kill)
            _ = try await bench.end(of: kept)
        }
    }

    @Test func `after a restart, a rotated log is kept for its readers`() async throws {
        try await RunnerBench.run { bench in
            let (small, rotated) = (bench.newID(), bench.newID())
            for paths in [small, rotated].map(bench.paths) {
                try Files.makeDirectory(paths.log)
                for file in ["\(paths.log)/log", paths.endedMark] { try Files.write([], to: file) }
            }
            try Files.write([], to: "\(bench.paths(rotated).log)/log.0")
            bench.runner.shutdown()
            let start = ContinuousClock.now
            try bench.restart()
            #expect(bench.runner.recover().isEmpty)
            let followers = bench.rotator.withFollowers { $0 }
            #expect(followers.place(in: small, at: start) == nil)
            #expect(followers.place(in: rotated, at: start) == .beginning)
        }
    }

    @Test func `an exit while the daemon was down is recovered, with all output`()
        async throws
    {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(
                id, TaskSpec(command: ["sh", "-c", "echo before; sleep 1; echo after; exit 7"]))
            bench.runner.shutdown()
            let paths = bench.paths(id)
            try await eventually("it has ended") { Files.exists(paths.exitFile) }
            try bench.restart()
            let found = bench.runner.recover().first { $0.id == id }
            #expect(found?.state == .exited(ExitStatus(code: 7)))
            #expect(found?.ended != nil && found?.ended == Files.written(paths.exitFile))
            #expect(await bench.log(id).map(\.text) == ["before\n", "after\n"])
        }
    }

    @Test func `an exit during the search for the monitor is not missed`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            #expect(
                try await bench.finish(id, TaskSpec(command: ["sh", "-c", "exit 4"]))
                    == .exited(ExitStatus(code: 4)))
            bench.runner.shutdown()
            try bench.restart()
            let paths = bench.paths(id)
            let note = paths.bundle + "/note"
            // Use FIFOs, so that recovery blocks on each file until a writer opens it.
            try #require(rename(paths.exitFile, note) == 0)
            try #require(unlink(paths.monitorPidFile) == 0)
            for pipe in [paths.exitFile, paths.monitorPidFile] {
                try #require(mkfifo(pipe, 0o600) == 0)
            }
            defer { unlink(paths.monitorPidFile) }
            DispatchQueue.global().async {
                close(open(paths.exitFile, O_WRONLY | O_CLOEXEC))
                rename(note, paths.exitFile)
                close(open(paths.monitorPidFile, O_WRONLY | O_CLOEXEC))
            }
            #expect(bench.runner.recover().map(\.state) == [.exited(ExitStatus(code: 4))])
        }
    }

    @Test func `a task that keeps restarting keeps its newest logs, until all are removed`()
        async throws
    {
        try await RunnerBench.run { bench in
            let neighbour = bench.newID()
            _ = try await bench.finish(neighbour, TaskSpec(command: ["true"]))
            let task = bench.newID().task
            let ids = (1...(RetainedLogs.attemptsMax + 2)).map { number in
                let token = FencingToken(generation: 1, index: UInt64(number))
                return ContainerID(task: task, token: token)
            }
            func expectLogs(of kept: [ContainerID]) async throws {
                let names = Set(kept.map { "\($0)" })
                try await eventually("there are \(names.count) logs") {
                    Set(Files.names(in: bench.folder + "/logs")) == names
                }
            }
            // A program that cannot start has a log too.
            for id in ids.dropLast() {
                _ = try await bench.finish(id, TaskSpec(command: ["no-such-program"]))
                bench.runner.perform(id, .remove)
            }
            try await expectLogs(of: [neighbour] + ids.dropLast().suffix(RetainedLogs.attemptsMax))
            bench.runner.shutdown()
            try bench.restart()
            _ = bench.runner.recover()
            _ = try await bench.finish(ids[ids.count - 1], TaskSpec(command: ["no-such-program"]))
            try await expectLogs(of: [neighbour] + ids.suffix(RetainedLogs.attemptsMax))
            // Request removal of only the last attempt's log, since the task table may list no
            // other attempt. The runner must remove the earlier attempts' logs too.
            bench.runner.perform(ids[ids.count - 1], .removeLog)
            try await expectLogs(of: [neighbour])
        }
    }

    @Test func `a flood of output stays within its bound and harms nobody`() async throws {
        try await RunnerBench.run { bench in
            let quiet = bench.newID()
            try await bench.start(quiet, TaskSpec(command: ["sh", "-c", "sleep 1; echo quiet"]))
            let flood = bench.newID()
            try await bench.start(
                flood,
                TaskSpec(command: [
                    "sh", "-c",
                    "yes 0123456789012345678901234567890 | head -c \(RunnerBench.isThorough ? "1G" : "200M")",
                ]))
            #expect(try await bench.end(of: quiet) == .exited(ExitStatus(code: 0)))
            #expect(await bench.log(quiet).map(\.text) == ["quiet\n"])
            #expect(
                try await bench.end(of: flood, within: .seconds(900))
                    == .exited(ExitStatus(code: 0)))
            let log = bench.paths(flood).log
            try await eventually("the log is within its bound") {
                RunnerBench.diskUse(of: log) <= RunnerConfiguration.logSizeBytesUsual + (1 << 20)
            }
            let last = await bench.runner.readLog(
                flood, from: .lastLines(1, of: nil), waitAtMost: .zero)
            #expect(last?.entries.count == 1)
            let note = await bench.logBeforeGap(flood)?.last?.text
            #expect(note?.contains("MiB of the log are left out here") == true)
        }
    }
}

extension LogEntry {
    var text: String { String(decoding: bytes, as: UTF8.self) }
}
