import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner
@testable import Stores

/// What ordinary programs expect to find in a container.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct TaskFilesTests {
    /// A spec that runs `script` with the folder `root` as its root file system, in place of an
    /// image.
    private func inImage(_ root: String, _ script: String) -> TaskSpec {
        var spec = TaskSpec.uncapped("sh", "-c", script)
        spec.rootfs = .directory(root)
        spec.volumes = [VolumeMount(source: "/usr", target: "/usr", isReadOnly: true)]
        return spec
    }

    @Test(arguments: [false, true])
    func `a task reads its own cgroup, and cannot change it`(hasUserNamespace: Bool) async throws {
        try await RunnerBench.run { bench in
            let file =
                bench.cgroups.isUnified ? "memory.max" : "memory/memory.limit_in_bytes"
            let script = "f=/sys/fs/cgroup/\(file); cat $f; (echo 1G >$f) 2>/dev/null || echo shut"
            var spec = TaskSpec(command: ["sh", "-c", script])
            spec.resources.memoryBytes = 256 << 20
            spec.options.hasUserNamespace = hasUserNamespace
            let output = try await bench.output(spec)
            #expect(output == "268435456\nshut\n")
        }
    }

    @Test func `tmp is on disk and has the image's files`() async throws {
        try await RunnerBench.run { bench in
            let large = TaskSpec(command: ["dd", "if=/dev/zero", "of=/tmp/f", "bs=1M", "count=150"])
            _ = try await bench.output(large)
            let root = try bench.hostLikeRoot()
            try Files.write(Array("kept\n".utf8), to: root + "/tmp/old")
            chmod(root + "/tmp/old", 0o644)
            var spec = inImage(root, "cat /tmp/old; touch /tmp/new")
            spec.options.user = "fox"
            #expect(try await bench.output(spec) == "kept\n")
            Files.remove(root + "/tmp")
            spec.command = ["touch", "/tmp/new"]
            _ = try await bench.output(spec)
            spec.options.isRootReadOnly = true
            _ = try await bench.output(spec)
        }
    }

    @Test func `every task can resolve its own name and localhost`() async throws {
        try await RunnerBench.run { bench in
            let script = "cat /etc/hostname; hostname -i; getent hosts localhost >/dev/null"
            #expect(try await bench.output(.uncapped("sh", "-c", script)) == "magpie\n127.0.1.1\n")
            var spec = inImage(try bench.hostLikeRoot(), script)
            spec.options.hostname = "box"
            spec.options.isRootReadOnly = true
            #expect(try await bench.output(spec) == "box\n127.0.1.1\n")
        }
    }

    @Test func `links in an image neither hide the name servers nor lead out of it`() async throws {
        try await RunnerBench.run {
            $0.allowsHostNetwork = true
        } _: { bench in
            let root = try bench.hostLikeRoot()
            let outside = bench.folder + "/outside"
            try Files.makeDirectory(outside)
            Files.remove(root + "/etc")
            symlink(outside, root + "/etc")
            try Files.makeDirectory(root + outside, mode: 0o755)
            symlink("../run/stub-resolv.conf", root + outside + "/resolv.conf")
            // Make /etc/passwd a FIFO, which would block the runtime forever if it read the file.
            mkfifo(root + outside + "/passwd", 0o644)
            var spec = inImage(root, "cat /etc/resolv.conf; whoami")
            spec.options.network = .host
            let servers = String(decoding: Files.read("/etc/resolv.conf") ?? [], as: UTF8.self)
            #expect(try await bench.output(spec) == servers + "root\n")
            #expect(Files.names(in: outside).isEmpty)
        }
    }

    @Test(arguments: [
        ("1234", "user1234 root /home/user1234"), ("1234:77", "user1234 group77 /home/user1234"),
        ("nobody", "nobody nogroup /nonexistent"),
    ])
    func `a user has a name and a writable home`(user: String, expected: String) async throws {
        try await RunnerBench.run { bench in
            var spec = TaskSpec.uncapped("sh", "-c", "touch ~/f && echo $(whoami) $(id -gn) ~")
            spec.options.user = user
            for hasUserNamespace in [false, true] {
                spec.options.hasUserNamespace = hasUserNamespace
                let output = try await bench.output(spec)
                #expect(output == expected + "\n")
            }
        }
    }

    @Test func `a value may begin with a combining mark`() throws {
        var wishes = ProcessOverrides(command: ["x"])
        wishes.environment = ["A=1", "A=\u{301}2"]
        let image = try ProcessDefaults(ImageConfiguration(), wishes).environment
        #expect(image.suffix(1) == ["A=\u{301}2"])
        #expect(BundleWriter.merge(["A=1"], ["A=\u{301}2"]) == ["A=\u{301}2"])
    }

    static let runtimes = ["crun", "runc"].compactMap { try? Programs.find($0, package: $0) }

    @Test(arguments: runtimes)
    func `any user can open the standard streams, which hold the program's output alone`(
        runtime: String
    ) async throws {
        try await RunnerBench.run {
            $0.runtime = runtime
        } _: { bench in
            let words = "echo hi >/dev/stderr"
            var spec = TaskSpec.uncapped(
                "setpriv", "--reuid", "33", "--regid", "33", "--clear-groups", "sh", "-c", words)
            for hasUserNamespace in [false, true] {
                spec.options.hasUserNamespace = hasUserNamespace
                let id = bench.newID()
                #expect(try await bench.finish(id, spec) == .exited(ExitStatus(code: 0)))
                #expect(await bench.log(id).map(\.text) == ["hi\n"])
            }
            let id = bench.newID()
            spec.command = ["sleep", "1000"]
            try await bench.start(id, spec)
            let result = try await bench.exec(id, ExecProgram(command: ["sh", "-c", words]))
            #expect(result.errors == "hi\n")
        }
    }

    @Test(arguments: runtimes)
    func `a program in a volume fails with 126 or 127, whatever the runtime says`(
        runtime: String
    ) async throws {
        try await RunnerBench.run {
            $0.runtime = runtime
        } _: { bench in
            let volume = bench.folder + "/allowed"
            try Files.makeDirectory(volume + "/folder", mode: 0o755)
            let scripts = [
                "plain": "#!/bin/sh\n", "good": "#!/bin/sh\necho ran\n", "crlf": "#!/bin/sh\r\n",
                "orphan": "#!/no/such\n",
            ]
            for (name, text) in scripts {
                try Files.write(Array(text.utf8), to: "\(volume)/\(name)")
                chmod("\(volume)/\(name)", name == "plain" ? 0o644 : 0o755)
            }
            symlink("/v/good", volume + "/link")
            symlink("/bin/true", volume + "/out")
            func spec(_ program: String) -> TaskSpec {
                var spec = TaskSpec.uncapped(program)
                spec.volumes = [
                    VolumeMount(source: volume, target: "/v", isReadOnly: true),
                    VolumeMount(source: volume + "/good", target: "/opt/tool", isReadOnly: true),
                ]
                spec.workingDirectory = "/v"
                return spec
            }
            let failures: [(String, Int32)] = [
                ("/v/missing", 127), ("./missing", 127), ("/v/plain/x", 127), ("/v/plain", 126),
                ("/v/folder", 126), ("/v/orphan", 126), ("/v/crlf", 126),
            ]
            for (program, code) in failures {
                #expect(try await bench.failure(spec(program)).code == code, "\(program)")
            }
            for program in ["./good", "/v/link", "/opt/tool"] {
                #expect(try await bench.output(spec(program)) == "ran\n")
            }
            #expect(try await bench.output(spec("/v/out")) == "")
        }
    }

    #if arch(x86_64)
        @Test(arguments: runtimes)
        func `a 32-bit program runs`(runtime: String) async throws {
            try await RunnerBench.run {
                $0.runtime = runtime
            } _: { bench in
                // An ELF header, one program header, and `exit(42)` by `int 0x80`.
                let words: [UInt32] = [
                    0x464C_457F, 0x0001_0101, 0, 0, 0x0003_0002, 1, 0x0804_8054, 52, 0, 0,
                    0x0020_0034, 1, 0, 1, 0, 0x0804_8000, 0x0804_8000, 96, 96, 5, 0x1000,
                ]
                let code: [UInt8] = [0xB8, 1, 0, 0, 0, 0xBB, 42, 0, 0, 0, 0xCD, 0x80]
                let root = bench.folder + "/root"
                try Files.makeDirectory(root, mode: 0o755)
                try Files.write(words.withUnsafeBytes { Array($0) } + code, to: root + "/program")
                makeExecutable(root + "/program")
                var spec = TaskSpec.uncapped("/program")
                spec.rootfs = .directory(root)
                #expect(
                    try await bench.finish(bench.newID(), spec) == .exited(ExitStatus(code: 42)))
            }
        }
    #endif
}
