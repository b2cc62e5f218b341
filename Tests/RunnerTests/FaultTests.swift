import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Faults are reported accurately, harm no other task, and leave nothing behind.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct FaultTests {
    struct BadProgram: CustomTestStringConvertible, Sendable {
        let name: String
        let content: [UInt8]
        var mode: UInt32 = 0o755
        let code: Int32
        let words: String
        var testDescription: String { name }
    }

    private static let foreignHead: [UInt8] =
        [0x7F, 0x45, 0x4C, 0x46, 2, 1, 1, 0] + [UInt8](repeating: 0, count: 8) + [2, 0, 0xF3, 0]

    @Test(arguments: [
        BadProgram(name: "missing", content: [], code: 127, words: "not found"),
        BadProgram(
            name: "forbidden", content: Array("#!/bin/sh\n".utf8), mode: 0o644, code: 126,
            words: "no execute permission"),
        BadProgram(
            name: "orphan", content: Array("#!/no/such/interpreter -x\n".utf8), code: 126,
            words: "interpreter /no/such/interpreter"),
        BadProgram(
            name: "nameless", content: Array("#!  \n".utf8), code: 126, words: "no interpreter"),
        BadProgram(name: "text", content: Array("echo hello\n".utf8), code: 126, words: "format"),
        BadProgram(
            name: "foreign", content: foreignHead + [UInt8](repeating: 0, count: 100), code: 126,
            words: "CPU architecture"),
        BadProgram(
            name: "loop", content: Array("#!/bin/loop\n".utf8), code: 126, words: "interpreters"),
        BadProgram(
            name: "dynamic", content: (Files.read("/bin/true") ?? []), code: 126,
            words: "ld-linux"),
    ])
    func `a program that can't run is told apart, and leaves nothing`(row: BadProgram) async throws
    {
        try await RunnerBench.run { bench in
            let root = bench.folder + "/root"
            try Files.makeDirectory(root + "/bin", mode: 0o755)
            if !row.content.isEmpty {
                try Files.write(row.content, to: "\(root)/bin/\(row.name)")
                chmod("\(root)/bin/\(row.name)", row.mode)
            }
            var spec = TaskSpec(command: [row.name])
            spec.rootfs = .directory(root)
            let id = bench.newID()
            guard case .failed(let failure) = try await bench.finish(id, spec) else {
                Issue.record("it must fail")
                return
            }
            #expect(failure.code == row.code)
            #expect(failure.message.contains(row.words), "\(failure.message)")
            #expect(!failure.message.contains("runtime could not"))
            try await bench.leavesNothing(id)
        }
    }

    @Test func `symlinks cannot escape the root file system`() async throws {
        try await RunnerBench.run { bench in
            let root = try bench.hostLikeRoot()
            symlink("../../../../../../bin/sh", root + "/etc/up")
            symlink("/bin/sh", root + "/etc/down")
            symlink("/etc/self", root + "/etc/self")
            // The links must resolve inside the task's root, where /bin/sh does not exist.
            for name in ["up", "down", "self"] {
                var spec = TaskSpec(command: ["/etc/\(name)"])
                spec.rootfs = .directory(root)
                let failure = try await bench.failure(spec)
                #expect(failure.code == 127)
            }
        }
    }

    @Test(arguments: ["create", "start", "delete"])
    func `a runtime failure is reported, and other tasks keep running`(step: String) async throws {
        let folder =
            FileManager.default.temporaryDirectory.path + "/magpie-fault-\(UUID().uuidString)"
        try Files.makeDirectory(folder)
        defer { Files.remove(folder) }
        let wrapper = folder + "/runtime"
        let real = try Programs.runtime(nil)
        let script = """
            #!/bin/sh
            for word in "$@"; do
                if [ "$word" = "$(cat \(folder)/step 2>/dev/null)" ]; then
                    echo "broken on purpose" >&2
                    exit 1
                fi
            done
            exec \(real) "$@"

            """
        try Files.write(Array(script.utf8), to: wrapper)
        makeExecutable(wrapper)
        try await RunnerBench.run {
            $0.runtime = wrapper
        } _: { bench in
            let neighbour = bench.newID()
            try await bench.start(neighbour, TaskSpec(command: ["sh", "-c", "sleep 1; exit 5"]))
            try Files.write(Array(step.utf8), to: folder + "/step")
            let id = bench.newID()
            let end = try await bench.finish(id, TaskSpec(command: ["sh", "-c", "exit 3"]))
            switch end {
            case .vanished(let reason):
                // A runtime that cannot create containers is the node's fault, not the task's.
                #expect(step == "create")
                #expect(reason.contains("broken on purpose"), "\(reason)")
            case .failed(let failure):
                #expect(step == "start")
                #expect(failure.code == 125)
                #expect(failure.message.contains("broken on purpose"), "\(failure.message)")
            default:
                #expect(step == "delete")
                #expect(end == .exited(ExitStatus(code: 3)))
            }
            try await bench.leavesNothing(id)
            Files.remove(folder + "/step")
            #expect(try await bench.end(of: neighbour) == .exited(ExitStatus(code: 5)))
        }
    }

    /// On a busy machine a short program can exit before the runtime that started it.
    @Test func `a program that exits before its runtime keeps its own exit code`() async throws {
        let folder =
            FileManager.default.temporaryDirectory.path + "/magpie-slow-\(UUID().uuidString)"
        try Files.makeDirectory(folder)
        defer { Files.remove(folder) }
        let script = """
            #!/bin/sh
            case " $* " in
                *" start "*) \(try Programs.runtime(nil)) "$@"; exec sleep 1000 ;;
            esac
            exec \(try Programs.runtime(nil)) "$@"

            """
        try Files.write(Array(script.utf8), to: folder + "/runtime")
        makeExecutable(folder + "/runtime")
        try await RunnerBench.run {
            $0.runtime = folder + "/runtime"
        } _: { bench in
            let end = try await bench.finish(
                bench.newID(), TaskSpec(command: ["sh", "-c", "exit 3"]))
            #expect(end == .exited(ExitStatus(code: 3)), "\(end)")
        }
    }

    /// Runs `body` with a mountable directory `data`, and a wrapper script in place of `program`.
    ///
    /// If its arguments include `word`, the wrapper replaces `data` with a symlink to `/`.
    private func swapping(
        _ program: WritableKeyPath<RunnerConfiguration, String>, _ real: String, on word: String,
        _ body: (RunnerBench, String) async throws -> Void
    ) async throws {
        let folder =
            FileManager.default.temporaryDirectory.path + "/magpie-swap-\(UUID().uuidString)"
        let data = folder + "/data"
        try Files.makeDirectory(data + "/bin", mode: 0o755)
        defer { Files.remove(folder) }
        try FileManager.default.copyItem(atPath: "/sbin/ldconfig", toPath: data + "/bin/program")
        let script = """
            #!/bin/sh
            case " $* " in
                *" \(word) "*) [ -e \(data).old ] || { mv \(data) \(data).old; ln -s / \(data); } ;;
            esac
            exec \(real) "$@"

            """
        try Files.write(Array(script.utf8), to: folder + "/wrapper")
        makeExecutable(folder + "/wrapper")
        try await RunnerBench.run {
            $0[keyPath: program] = folder + "/wrapper"
            $0.volumesAllowed = [folder]
        } _: { bench in
            try await body(bench, data)
            #expect(Files.exists(data + ".old"), "it was swapped")
        }
    }

    @Test(arguments: [false, true])
    func `a symlink swapped in after the check is not followed`(isRoot: Bool)
        async throws
    {
        let launcher = try Programs.own("magpie-launch")
        let option = isRoot ? "--pin" : "--read-only-volume"
        try await swapping(\.launcher, launcher, on: option) { bench, data in
            var spec = TaskSpec(command: [isRoot ? "program" : "true"])
            if isRoot {
                spec.rootfs = .directory(data)
            } else {
                spec.volumes = [VolumeMount(source: data, target: "/mnt", isReadOnly: true)]
            }
            let failure = try await bench.failure(spec)
            #expect(failure.code == 125)
            #expect(failure.message.contains("open \(data): "), "\(failure.message)")
        }
    }

    @Test func `a symlink swapped in for a volume during creation has no effect`()
        async throws
    {
        let runtime = try Programs.runtime(nil)
        try await swapping(\.runtime, runtime, on: "create") { bench, data in
            var spec = TaskSpec(command: ["sh", "-c", "cd /mnt && echo * */*"])
            spec.volumes = [VolumeMount(source: data, target: "/mnt", isReadOnly: true)]
            let text = try await bench.output(spec)
            #expect(text == "bin bin/program\n")
        }
    }

    @Test func `a container that is there already is not made twice, nor harmed`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let script = "trap 'exit 6' USR1; echo once; while :; do sleep 0.05; done"
            try await bench.start(id, TaskSpec(command: ["sh", "-c", script]))
            try await bench.wrote(id, "once")
            bench.runner.perform(id, .create(TaskSpec(command: ["sh", "-c", "echo twice"])))
            bench.runner.perform(id, .start)
            // Commands run in order, so a reaction to this signal shows that the container survived
            // the second create and start.
            bench.runner.perform(id, .signal(SIGUSR1))
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 6)))
            #expect(await bench.log(id).map(\.text) == ["once\n"])
            bench.runner.perform(id, .create(TaskSpec(command: ["true"])))
            try await bench.leavesNothing(id)
        }
    }

    /// Checking a volume may hang forever, so the check must not hold one of the limited slots for
    /// creating containers.
    @Test func `what a task asks for is checked without holding up others`() async throws {
        try await RunnerBench.run { bench in
            let creates = bench.part(ContainerMaker.self).turns
            let takenCount = (0..<RunnerConfiguration.createsMax).count { _ in
                creates.wait(timeout: .now()) == .success
            }
            defer { for _ in 0..<takenCount { creates.signal() } }
            #expect(takenCount == RunnerConfiguration.createsMax)
            var spec = TaskSpec(command: ["true"])
            spec.volumes = [VolumeMount(source: "/no/such", target: "/mnt", isReadOnly: true)]
            let failure = try await bench.failure(spec)
            #expect(failure.code == 125)
        }
    }

    @Test func `short tasks come and go in great number, and nothing of them stays`() async throws {
        try await RunnerBench.run { bench in
            let count = RunnerBench.isThorough ? 1_000 : 120
            for batch in 0..<count / 8 {
                let ids = (0..<8).map { _ in bench.newID() }
                for (index, id) in ids.enumerated() {
                    let spec = TaskSpec(command: ["sh", "-c", "exit \(batch % 16 * 8 + index)"])
                    bench.runner.perform(id, .create(spec))
                    bench.runner.perform(id, .start)
                }
                for (index, id) in ids.enumerated() {
                    let code = Int32(batch % 16 * 8 + index)
                    let end = try await bench.end(of: id)
                    #expect(end == .exited(ExitStatus(code: code)), "\(end)")
                    bench.runner.perform(id, .remove)
                    bench.runner.perform(id, .removeLog)
                }
            }
            let directories = ["bundles", "exits", "runtime", "calls"].map {
                "\(bench.runner.configuration.runDirectory)/\($0)"
            }
            let places = directories + ["\(bench.folder)/layers", "\(bench.folder)/logs"]
            try await eventually("all is removed") {
                places.allSatisfy { Files.names(in: $0).isEmpty }
                    && bench.cgroups.names(below: bench.group).isEmpty
            }
            #expect(bench.table.isEmpty)
        }
    }

    @Test func `a task that fills the disk does not spoil another task's exit`()
        async throws
    {
        try await RunnerBench.onDisk(with: "size=24m") { disk in
            try await RunnerBench.run(in: disk) { bench in
                let neighbour = bench.newID()
                let script = "echo begun; until [ -e /tmp/go ]; do sleep 0.05; done; exit 5"
                try await bench.start(neighbour, TaskSpec(command: ["sh", "-c", script]))
                // Start a task that fills the disk, which holds both its root file system and its
                // log.
                let hog = bench.newID()
                let fill = "head -c 100M /dev/zero > /home/x; echo $?; yes | head -c 1M; exit 7"
                #expect(
                    try await bench.finish(hog, TaskSpec(command: ["sh", "-c", fill]))
                        == .exited(ExitStatus(code: 7)))
                let program = try #require(bench.paths(neighbour).program)
                // A third task either runs, or is handed back with a "No space left" reason.
                switch try await bench.finish(bench.newID(), TaskSpec(command: ["true"])) {
                case .exited(let status): #expect(status.code == 0)
                case .vanished(let reason): #expect(reason.contains("No space left"), "\(reason)")
                case let other: Issue.record("\(other)")
                }
                try Files.write([], to: "/proc/\(program)/root/tmp/go")
                #expect(try await bench.end(of: neighbour) == .exited(ExitStatus(code: 5)))
                let paths = bench.paths(hog)
                bench.runner.perform(hog, .removeLayer)
                try await eventually("there is room") {
                    !Files.exists("\(paths.layer)/upper")
                }
                #expect(Files.text(paths.exitFile) == "7")
                try await bench.leavesNothing(hog)
                #expect(
                    try await bench.finish(bench.newID(), TaskSpec(command: ["true"]))
                        == .exited(ExitStatus(code: 0)))
            }
        }
    }

    @Test func `a task is handed back if the node's disk is unwritable`() async throws {
        try await RunnerBench.run { bench in
            let layers = "\(bench.folder)/layers"
            func end(_ flags: UInt = 0, _ options: String = "") async throws -> ContainerEvent {
                try #require(mount("tmpfs", layers, "tmpfs", flags, options) == 0)
                defer { umount2(layers, Int32(MNT_DETACH)) }
                let id = bench.newID()
                let end = try await bench.finish(id, TaskSpec(command: ["true"]))
                try await bench.leavesNothing(id)
                return end
            }
            let success = ContainerEvent.exited(ExitStatus(code: 0))
            let shut = try await end(UInt(MS_RDONLY))
            #expect(shut.isVanished, "\(shut)")
            // Run out of inodes at each step of the setup in turn.
            var files = 1
            while files < 256 {
                let end = try await end(0, "nr_inodes=\(files)")
                if end == success { break }
                #expect(end.isVanished, "\(files) files: \(end)")
                files += 1
            }
            #expect(files > 1 && files < 256)
        }
    }

    @Test func `running tasks do not pin the host's mounts, and their own are private`()
        async throws
    {
        let shared = FileManager.default.temporaryDirectory.path + "/magpie-shared-\(getpid())"
        try Files.makeDirectory(shared)
        try #require(mount("tmpfs", shared, "tmpfs", 0, "") == 0)
        defer {
            umount2(shared, Int32(MNT_DETACH))
            rmdir(shared)
        }
        try #require(mount("none", shared, "none", UInt(MS_SHARED), nil) == 0)
        func isMounted(_ path: String, for process: String) -> Bool {
            Files.text("/proc/\(process)/mountinfo")?.contains(" \(path) ") == true
        }
        try await RunnerBench.run(in: shared) {
            $0.runDirectory = "\(shared)/run-\(getpid())"
        } _: { bench in
            let volume = bench.folder + "/allowed"
            let disk = shared + "/disk"
            for directory in [volume + "/later", disk] { try Files.makeDirectory(directory) }
            try #require(mount("tmpfs", disk, "tmpfs", 0, "") == 0)
            defer { umount2(disk, Int32(MNT_DETACH)) }
            let id = bench.newID()
            var spec = TaskSpec(command: ["sleep", "100"])
            spec.volumes = [
                VolumeMount(source: volume, target: "/mnt", isReadOnly: false),
                VolumeMount(source: volume, target: "/v", isReadOnly: true),
            ]
            try await bench.start(id, spec)
            let monitor = try #require(bench.paths(id).monitor)
            let program = try #require(bench.paths(id).program)
            #expect(isMounted(disk, for: "\(monitor)"))
            #expect(umount2(disk, 0) == 0)
            #expect(!isMounted(disk, for: "\(monitor)"))
            #expect(isMounted(bench.paths(id).rootfs, for: "\(monitor)"))
            #expect(!isMounted(bench.paths(id).rootfs, for: "self"))
            // A mount that the host adds later stays writable inside a container. So it must
            // propagate into the writable volume only, not into the read-only one.
            try #require(mount("tmpfs", volume + "/later", "tmpfs", 0, "") == 0)
            #expect(isMounted("/mnt/later", for: "\(program)"))
            #expect(!isMounted("/v/later", for: "\(program)"))
            umount2(volume + "/later", Int32(MNT_DETACH))
            bench.runner.perform(id, .kill)
            _ = try await bench.end(of: id)
        }
    }

    @Test func `a fork bomb is held, ended, and harms nobody`() async throws {
        try await RunnerBench.run { bench in
            let neighbour = bench.newID()
            try await bench.start(neighbour, TaskSpec(command: ["sh", "-c", "sleep 2; exit 5"]))
            var spec = TaskSpec(
                command: [
                    "sh", "-c",
                    "bomb() { bomb | bomb & }; echo ready; bomb 2>/dev/null; sleep 100",
                ])
            spec.pidsMax = 24
            let id = bench.newID()
            try await bench.start(id, spec)
            try await bench.wrote(id)
            // Count the live processes directly, since the cgroup's PID counter also includes forks
            // that the kernel is about to refuse.
            for _ in 0..<50 {
                let living = Set(bench.processes(id)).filter(ContainerProcess.isRunning)
                #expect((1...24).contains(living.count))
            }
            bench.runner.perform(id, .kill)
            #expect(try await bench.end(of: id) == .exited(ExitStatus(code: 137)))
            try await bench.leavesNothing(id)
            #expect(try await bench.end(of: neighbour) == .exited(ExitStatus(code: 5)))
        }
    }

    /// A command that allocates 200 MiB in a single process.
    ///
    /// It avoids a pipeline, whose second process would keep allocating after the first is
    /// OOM-killed, and could get the shell killed too.
    static let hog = "dd if=/dev/zero of=/dev/null bs=200M count=1"

    struct Hog: CustomTestStringConvertible, Sendable {
        let script: String
        let status: Model.ExitStatus
        var testDescription: String { script }
    }

    @Test(arguments: [
        Hog(
            script: "head -c 200M /dev/zero | tail",
            status: Model.ExitStatus(code: 137, wasOutOfMemory: true)),
        // If the program fails after one of its children was OOM-killed, the task counts as out of
        // memory.
        Hog(
            script: "\(FaultTests.hog); exit 3",
            status: Model.ExitStatus(code: 3, wasOutOfMemory: true)),
        Hog(script: "\(FaultTests.hog); exit 0", status: Model.ExitStatus(code: 0)),
        Hog(script: "exit 137", status: Model.ExitStatus(code: 137)),
        Hog(script: "kill -9 $$", status: Model.ExitStatus(code: 137)),
    ])
    func `an OOM kill is distinguished from other kills`(row: Hog) async throws {
        try await RunnerBench.run { bench in
            let neighbour = bench.newID()
            try await bench.start(neighbour, TaskSpec(command: ["sh", "-c", "sleep 1; exit 5"]))
            var spec = TaskSpec(command: ["sh", "-c", row.script])
            spec.resources.memoryBytes = 32 << 20
            let id = bench.newID()
            let end = try await bench.finish(id, spec)
            #expect(end == .exited(row.status))
            let usage = try #require(bench.usage(of: id))
            #expect(usage.memoryPeakBytes <= 32 << 20)
            if row.status.wasOutOfMemory { #expect(usage.memoryPeakBytes > 30 << 20) }
            try await bench.leavesNothing(id)
            #expect(try await bench.end(of: neighbour) == .exited(ExitStatus(code: 5)))
        }
    }
}

extension RunnerBench {
    /// The parent cgroup of all containers.
    var group: String { "/magpie-\(runner.configuration.groupName)" }

    /// Removes a container, and waits until its directories, cgroup and processes are gone.
    func leavesNothing(_ id: ContainerID) async throws {
        let paths = paths(id)
        runner.perform(id, .remove)
        func rest() -> [String] {
            let groups = [""] + Files.names(in: "/sys/fs/cgroup")
            let places =
                [paths.bundle, paths.layer, paths.exitFile, paths.runtime]
                + groups.map { "/sys/fs/cgroup/\($0)\(paths.group)" }
            let processes = Files.names(in: "/proc").filter { name in
                guard pid_t(name) != nil, let line = Files.read("/proc/\(name)/cmdline") else {
                    return false
                }
                return String(decoding: line, as: UTF8.self).contains("\(id)")
            }
            return places.filter(Files.exists) + processes
        }
        try await eventually("nothing is left but \(rest())") { rest().isEmpty }
    }
}
