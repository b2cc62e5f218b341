import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// Tests private user namespaces: which host user a container's root maps to, and what it can do
/// inside.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct UserNamespaceTests {
    private static func spec(_ command: String...) -> TaskSpec {
        var spec = TaskSpec(command: command)
        spec.options.hasUserNamespace = true
        return spec
    }

    /// The numbers in one field of `/proc/PID/status`.
    private func numbers(_ name: String, of process: pid_t) -> [UInt32] {
        let lines = Files.text("/proc/\(process)/status")?.split(separator: "\n") ?? []
        let line = lines.first { $0.hasPrefix("\(name):") } ?? ""
        return line.split(whereSeparator: \.isWhitespace).compactMap { UInt32($0) }
    }

    @Test func `a container's root is unprivileged outside, with a UID unique to its task`()
        async throws
    {
        try await RunnerBench.run { bench in
            var owners: Set<UInt32> = []
            for _ in 0..<2 {
                let id = bench.newID()
                try await bench.start(
                    id, Self.spec("sh", "-c", "id -u; cat /proc/self/uid_map; sleep 100"))
                try await bench.wrote(id)
                let process = try #require(bench.paths(id).program)
                let users = numbers("Uid", of: process)
                let first = try #require(users.first)
                #expect(users == Array(repeating: first, count: 4) && first >= 1 << 30)
                #expect(numbers("Gid", of: process) == users)
                owners.insert(first)
                // The container's init process has its own UID, so that the task cannot control it.
                let sandbox = try #require(bench.paths(id).sandbox)
                #expect(numbers("Uid", of: sandbox.process).first != first)
            }
            #expect(owners.count == 2)
            // Other users may traverse the bundle directories, but not write there.
            let bundles = bench.runner.configuration.runDirectory + "/bundles"
            for name in Files.names(in: bundles) {
                for file in Files.names(in: "\(bundles)/\(name)") {
                    var status = stat()
                    guard stat("\(bundles)/\(name)/\(file)", &status) == 0 else { continue }
                    #expect(status.st_mode & 0o002 == 0, "\(file)")
                    let isSecret = file == "config.json"
                    #expect(!isSecret || status.st_mode & 0o077 == 0, "\(file)")
                }
            }
        }
    }

    @Test func `inside, root owns its files, and can chown and change users`()
        async throws
    {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            let script = """
                id -u; id -g; stat -c '%u %a' / /srv /tmp; echo x > /srv/x && stat -c %u /srv/x
                chown 33:33 /srv/x && stat -c '%u %g' /srv/x; chmod 4755 /srv/x && stat -c %a /srv/x
                setpriv --reuid 33 --regid 33 --clear-groups id -u
                stat -c %u /usr; sed -n 's/CapEff:[[:space:]]*//p' /proc/self/status
                echo y > /root/y; ls -A /root; tail -n +2 /proc/self/uid_map; sleep 100
                """
            try await bench.start(id, Self.spec("sh", "-c", script))
            // Wait for the last output line, not the file: the log may lag behind.
            try await bench.wrote(id, "800405fb\ny\n")
            #expect(Files.exists("\(bench.paths(id).layer)/upper/root/y"))
            let chunk = await bench.runner.readLog(
                id, from: .at(.beginning), waitAtMost: .seconds(10))
            let text = chunk?.entries.map(\.text).joined() ?? ""
            #expect(
                text.hasPrefix(
                    """
                    0
                    0
                    0 755
                    0 755
                    0 1777
                    0
                    33 33
                    4755
                    33
                    65534
                    00000000800405fb

                    """), "\(text)")
            // Files on disk have the owner IDs as seen inside the container, so they stay valid if
            // the container is later mapped to another range of host IDs.
            var status = stat()
            #expect(stat("\(bench.paths(id).layer)/upper/srv/x", &status) == 0)
            #expect(status.st_uid == 33 && status.st_gid == 33)
        }
    }

    @Test func `a task's root has no privileges on the host`() async throws {
        try await RunnerBench.run { bench in
            let shared = bench.folder + "/allowed"
            try Files.makeDirectory(shared, mode: 0o755)
            try Files.write(Array("secret\n".utf8), to: shared + "/secret")
            try Files.write(Array("open\n".utf8), to: shared + "/open")
            chmod(shared + "/open", 0o644)
            chmod(bench.folder, 0o711)
            var spec = Self.spec(
                "sh", "-c",
                """
                stat -c %u /shared; cat /shared/open; cat /shared/secret 2>&1 | grep -o denied
                (echo x > /shared/open) 2>/dev/null || echo shut
                (echo x > /proc/sysrq-trigger) 2>/dev/null || echo shut
                mount -t tmpfs none /mnt 2>/dev/null || echo no mount
                dmesg >/dev/null 2>&1 || echo no log
                """)
            spec.volumes = [VolumeMount(source: shared, target: "/shared", isReadOnly: false)]
            #expect(
                try await bench.output(spec) == """
                    65534
                    open
                    denied
                    shut
                    shut
                    no mount
                    no log

                    """)
        }
    }

    @Test func `users are looked up as usual, and unmapped IDs are refused`() async throws {
        try await RunnerBench.run { bench in
            var spec = Self.spec(
                "sh", "-c", "id -un; cd /var/tmp; touch x /tmp/x && stat -c %U x /tmp/x")
            spec.options.user = "nobody"
            #expect(try await bench.output(spec) == "nobody\nnobody\nnobody\n")
            spec.options.user = "65535"
            spec.command = ["id", "-u"]
            #expect(try await bench.output(spec) == "65535\n")
            for user in ["65536", "0:65536"] {
                spec.options.user = user
                let failure = try await bench.failure(spec)
                #expect(failure.code == 125 && failure.message.contains("65536"))
            }
        }
    }

    @Test func `an exec session runs in the task's user namespace`() async throws {
        try await RunnerBench.run { bench in
            let id = bench.newID()
            try await bench.start(id, Self.spec("sleep", "1000"))
            let look = "id -u; readlink /proc/self/ns/user; echo x > /srv/x && stat -c %u /srv/x"
            let result = try await bench.exec(id, ExecProgram(command: ["sh", "-c", look]))
            let process = try #require(bench.paths(id).program)
            var status = stat()
            stat("/proc/\(process)/ns/user", &status)
            #expect(result.output == "0\nuser:[\(status.st_ino)]\n0\n", "\(result.errors)")
            var program = ExecProgram(command: ["sh", "-c", "tty; id -un"])
            program.user = "nobody"
            if bench.runner.configuration.isRunc {
                #expect(try await bench.exec(id, program).output == "not a tty\nnobody\n")
                return
            }
            program.terminal = TerminalSize(rows: 24, columns: 80)
            let second = try await bench.exec(id, program)
            #expect(second.output == "/dev/pts/0\r\nnobody\r\n")
        }
    }

    @Test func `a task with a user namespace ends on a kill, lease expiry or guard death`()
        async throws
    {
        try await RunnerBench.run { bench in
            let (killed, lapsed, lost) = (bench.newID(), bench.newID(), bench.newID())
            let script = "trap '' TERM; sleep 1000 & setsid sleep 1000 & sleep 1000"
            for id in [killed, lapsed] {
                try await bench.start(id, Self.spec("sh", "-c", script))
            }
            let processes = bench.processes(killed)
            bench.runner.perform(killed, .kill)
            #expect(try await bench.end(of: killed) == .exited(ExitStatus(code: 137)))
            #expect(!processes.contains(where: RunnerBench.isRunning))
            bench.arm(for: .milliseconds(300))
            #expect(try await bench.end(of: lapsed).isVanished)
            bench.arm(for: .seconds(60))
            try await bench.start(lost, Self.spec("sh", "-c", script))
            let program = try #require(bench.paths(lost).program)
            Glibc.kill(try #require(bench.guardProcess), SIGKILL)
            #expect(try await bench.end(of: lost).isVanished)
            #expect(!RunnerBench.isRunning(program))
        }
    }
}
