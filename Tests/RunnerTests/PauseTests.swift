import CShims
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests of the guard that freezes containers instead of killing them.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct PauseTests {
    /// A container whose two processes append to a file as fast as they can.
    private struct Writer {
        let id: ContainerID
        let file: String

        var size: UInt64 { Files.size(file) ?? 0 }

        init(in bench: RunnerBench, folder: String? = nil) async throws {
            if !bench.runner.canPause { try Test.cancel("needs the cgroup freezer") }
            let folder = folder ?? bench.folder + "/allowed"
            try Files.makeDirectory(folder)
            (id, file) = (bench.newID(), folder + "/beats")
            let script = "beat() { while :; do echo >>/out/beats; done; }; beat & beat"
            var spec = TaskSpec(command: ["sh", "-c", script])
            spec.onPartition = .pause
            spec.volumes = [VolumeMount(source: folder, target: "/out", isReadOnly: false)]
            try await bench.start(id, spec)
            try await grows()
        }

        func grows() async throws {
            let before = size
            try await eventually("the program writes") { size > before }
        }

        /// Ends the lease, waits until the container is frozen, and returns the size of the file it
        /// writes.
        func freeze(in bench: RunnerBench) async throws -> UInt64 {
            bench.arm(for: PauseNews.lead + .milliseconds(200))
            return try await stands(in: bench)
        }

        func stands(in bench: RunnerBench) async throws -> UInt64 {
            let group = bench.paths(id).group
            try await eventually("the kernel has frozen every process") {
                Files.text("/sys/fs/cgroup/freezer\(group)/freezer.state") == "FROZEN"
                    || Files.text("/sys/fs/cgroup\(group)/cgroup.events")?.contains("frozen 1")
                        == true
            }
            return size
        }

        /// Sends the container a pause or resume command, and waits for the runner's answer.
        func answer(to command: ContainerCommand, in bench: RunnerBench) async throws -> PauseNews?
        {
            var news: [PauseNews] = []
            bench.runner.perform(id, command)
            try await eventually("the runner answers") {
                news += bench.takePauseNews(of: id)
                return news.contains { command == .pause || $0 == .resumed || $0 == .refused }
            }
            return news.last { command == .pause || $0 == .resumed || $0 == .refused }
        }
    }

    @Test func `lease expiry freezes pausable tasks and kills the rest, and only a resume thaws`()
        async throws
    {
        try await RunnerBench.run { bench in
            let writer = try await Writer(in: bench)
            let program = bench.paths(writer.id).program
            let bound = bench.newID()
            try await bench.start(bound, TaskSpec(command: ["sleep", "1000"]))
            let size = try await writer.freeze(in: bench)
            #expect(try await bench.end(of: bound).isVanished)
            #expect(try await writer.answer(to: .resume, in: bench) == .refused)

            bench.arm(for: .seconds(600))
            try await bench.await(writer.id) {
                if case .pause(.frozen) = $0 { true } else { false }
            }
            let exec = await bench.runner.execSession(
                writer.id, bench.newKey(), .open(.program(ExecProgram(command: ["true"]))))
            guard case .refused(_, let reason) = exec else {
                throw NeverHappened(description: "\(exec)")
            }
            #expect(reason.contains("paused"))
            #expect(writer.size == size)

            #expect(try await writer.answer(to: .resume, in: bench) == .resumed)
            try await writer.grows()
            #expect(bench.paths(writer.id).program == program)
        }
    }

    @Test func `a frozen container that is killed runs nothing more`() async throws {
        try await RunnerBench.run { bench in
            let writer = try await Writer(in: bench)
            let size = try await writer.freeze(in: bench)
            bench.arm(for: .seconds(600))
            bench.runner.perform(writer.id, .kill)
            _ = try await bench.end(of: writer.id)
            #expect(writer.size == size && bench.processes(writer.id).isEmpty)
        }
    }

    @Test(arguments: [SIGKILL, SIGSTOP])
    func `a guard that is killed or stopped cannot pause, so its containers die`(signal: Int32)
        async throws
    {
        try await RunnerBench.run { bench in
            let writer = try await Writer(in: bench)
            let guardian = try #require(bench.guardProcess(on: "pause.sock"))
            bench.arm(for: .seconds(5))
            bench.guards.pausing.arming.sync {}
            kill(guardian, signal)
            #expect(try await bench.end(of: writer.id).isVanished)
        }
    }

    @Test func `a frozen container does not outlive its guard`() async throws {
        try await RunnerBench.run { bench in
            let writer = try await Writer(in: bench)
            let size = try await writer.freeze(in: bench)
            let guardian = try #require(bench.guardProcess(on: "pause.sock"))
            kill(guardian, SIGKILL)
            try await eventually("the guard is gone") { !RunnerBench.isRunning(guardian) }
            bench.arm(for: .seconds(600))
            #expect(try await bench.end(of: writer.id).isVanished)
            #expect(writer.size == size)
        }
    }

    @Test func `without a daemon the guard freezes, and the next daemon wakes nothing`()
        async throws
    {
        try await RunnerBench.run { bench in
            let writer = try await Writer(in: bench)
            bench.arm(for: .seconds(2))
            bench.runner.shutdown()
            let size = try await writer.stands(in: bench)
            try bench.restart()
            #expect(bench.runner.recover().map(\.state) == [.started])
            _ = try await writer.answer(to: .pause, in: bench)
            #expect(writer.size == size)
            #expect(try await writer.answer(to: .resume, in: bench) == .resumed)
            try await writer.grows()
        }
    }

    /// The program blocks on a frozen file system, as on a hung NFS mount, so the kernel never
    /// reports its cgroup as frozen.
    @Test(.needs("mkfs.ext4", "fsfreeze"))
    func `a program that hangs on its disk is paused, and not killed`() async throws {
        try await RunnerBench.run { bench in
            let (image, disk) = (bench.folder + "/disk.img", bench.folder + "/allowed")
            try Files.makeDirectory(disk)
            let made = try Programs.run(
                "/bin/sh",
                ["-c", "/usr/sbin/mkfs.ext4 -q \(image) 64M && mount -o loop \(image) \(disk)"])
            if made.code != 0 { try Test.cancel("needs a loop device: \(made.output)") }
            defer {
                _ = try? Programs.run("/usr/sbin/fsfreeze", ["-u", disk])
                umount2(disk, Int32(MNT_DETACH))
            }
            let writer = try await Writer(in: bench, folder: disk)
            try #require(try Programs.run("/usr/sbin/fsfreeze", ["-f", disk]).code == 0)
            let bound = bench.newID()
            try await bench.start(bound, TaskSpec(command: ["sleep", "1000"]))
            bench.arm(for: .seconds(2))
            _ = try await bench.end(of: bound)
            try #require(try Programs.run("/usr/sbin/fsfreeze", ["-u", disk]).code == 0)
            _ = try await writer.stands(in: bench)
            bench.arm(for: .seconds(600))
            #expect(try await writer.answer(to: .resume, in: bench) == .resumed)
            try await writer.grows()
        }
    }

    @Test func `a container that has not started is killed, since its start would hang`()
        async throws
    {
        try await RunnerBench.run { bench in
            if !bench.runner.canPause { try Test.cancel("needs the cgroup freezer") }
            let id = bench.newID()
            var spec = TaskSpec(command: ["sleep", "1000"])
            spec.onPartition = .pause
            try await bench.create(id, spec)
            bench.arm(for: .zero)
            #expect(try await bench.end(of: id).isVanished)
        }
    }
}
