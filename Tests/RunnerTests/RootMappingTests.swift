import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

/// A user's task on the host network runs as root inside its container, but as that user on the
/// node.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct RootMappingTests {
    private static let account = UnixAccount(user: 300_000_001, group: 300_000_002)

    private static func spec(_ script: String) -> TaskSpec {
        var spec = TaskSpec(command: ["sh", "-c", script])
        (spec.options.network, spec.account) = (.host, account)
        return spec
    }

    private static func allow(_ configuration: inout RunnerConfiguration) {
        configuration.allowsHostNetwork = true
        configuration.capabilitiesAllowed = ["CAP_NET_RAW"]
    }

    @Test func `a local service sees the user, also of an exec session, and no other user`()
        async throws
    {
        try await RunnerBench.run(with: Self.allow) { bench in
            let perl = #"""
                perl -MSocket -le '$| = 1; socket S, AF_UNIX, SOCK_STREAM, 0;
                $name = pack_sockaddr_un "\0magpie-test-\#(UUID())";
                """#
            var service = Self.spec(
                perl + """
                    bind S, $name; listen S, 5; print "up";
                    print C join " ", (unpack "III", getsockopt C, SOL_SOCKET, SO_PEERCRED)[1, 2]
                        and close C while accept C, S'
                    """)
            service.account = nil
            let (server, task) = (bench.newID(), bench.newID())
            try await bench.start(server, service)
            try await bench.wrote(server)
            let ask = perl + #"connect S, $name or die $!; printf "%s is %s", $<, <S>'"#
            let expected = "0 is 300000001 300000002\n"
            try await bench.start(task, Self.spec("\(ask); sleep 1000"))
            try await bench.wrote(task, expected)
            var program = ExecProgram(command: ["sh", "-c", ask])
            #expect(try await bench.exec(task, program).output == expected)
            program.user = "33:33"
            let ids = try await bench.exec(task, program).output
                .split(whereSeparator: \.isWhitespace).compactMap { UInt32($0) }
            #expect(ids.count == 3 && ids[0] == 33 && ids.dropFirst().allSatisfy { $0 >= 1 << 30 })
            #expect(bench.notes(of: task) == [])
        }
    }

    @Test func `its capabilities give it no low port and no raw socket`() async throws {
        try await RunnerBench.run(with: Self.allow) { bench in
            var spec = Self.spec(
                """
                perl -MSocket -le 'for (715, 0) { socket S, AF_INET, SOCK_STREAM, 0;
                    print bind(S, pack_sockaddr_in $_, INADDR_LOOPBACK) || !$!{EACCES} ? 1 : 0 }
                    print socket(R, AF_INET, SOCK_RAW, 253) ? 1 : 0'
                """)
            spec.options.capabilitiesAdded = ["CAP_NET_RAW"]
            let lowest = Files.number("/proc/sys/net/ipv4/ip_unprivileged_port_start") ?? 1_024
            let output = try await bench.output(spec)
            #expect(output == "\(lowest > 715 ? 0 : 1)\n1\n0\n")
            spec.account = nil
            #expect(try await bench.output(spec) == "1\n1\n1\n")
        }
    }

    @Test func `inside it is root, with its files and the node's interfaces`() async throws {
        try await RunnerBench.run(with: Self.allow) { bench in
            let script = """
                id -G; stat -c %u:%g / in; cat in >out; touch /srv/x; chown 33:34 /srv/x
                stat -c %u:%g /srv/x; cat /sys/class/net/lo/type
                """
            var spec = bench.task(script, inputs: try bench.upload("echo 1 >in; chmod 600 in"))
            (spec.options.network, spec.account) = (.host, Self.account)
            let (_, text, outputs) = try await bench.complete(spec)
            #expect(text.split(separator: "\n") == ["0", "0:0", "0:0", "33:34", "772"])
            #expect(try bench.listing(outputs.files) == ["out=1"])
        }
    }

    @Test func `with a volume it runs as the user`() async throws {
        try await RunnerBench.run(with: Self.allow) { bench in
            var spec = Self.spec("id -u")
            spec.volumes = [VolumeMount(source: "/usr", target: "/mnt", isReadOnly: true)]
            let output = try await bench.output(spec)
            #expect(output == "300000001\n")
        }
    }

    @Test func `a node that cannot map IDs runs it as the user, and says so`() async throws {
        try await RunnerBench.run {
            Self.allow(&$0)
            // Use /proc as the root file system, since no kernel supports ID-mapped mounts of it.
            $0.rootfs = "/proc"
        } _: { bench in
            let (id, spec) = (bench.newID(), Self.spec("true"))
            let mapping = RootMapping(bench.runner.configuration, guardian: bench.guards.killing)
            var notes: [String] = []
            let applied = try mapping.apply(to: spec, bench.paths(id), &notes)
            #expect(applied == spec)
            #expect(notes.joined().contains("runs as UID 300000001 without capabilities"))
        }
    }
}
