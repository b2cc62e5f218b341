import Foundation
import Glibc
import SystemPackage
import TestSupport
import Testing

/// `--network outbound`, on a node in a network namespace that has its own DNS and web server.
///
/// No traffic leaves that namespace. The blocking of link-local addresses is checked by reading the
/// routing table.
@Suite(
    .sharesCore, .serialized, .timeLimit(.minutes(30)),
    .needsContainers,
    .enabled(
        if: ["/usr/bin/slirp4netns", "/usr/sbin/dnsmasq", "/usr/bin/curl", "/dev/net/tun"]
            .allSatisfy(FileManager.default.fileExists), "needs slirp4netns, dnsmasq, curl and tun")
)
struct OutboundNetworkTests {
    private static let allow = ["--allow-outbound-network"]
    private static let fetch = ["curl", "-sS", "--max-time", "30"]
    /// A URL whose host name resolves through the node's search domain.
    private static let page = "http://files:8080/hello"

    @Test func `a task resolves and connects as its node does, but not to the node's loopback`()
        async throws
    {
        try await run(options: Self.allow) { cluster, entrance in
            let node = cluster.nodes[0]
            for extra in [[], ["--userns"], ["--user", "nobody"]] {
                let reply = try await node.client(
                    ["run", "--network", "outbound"] + extra + Self.fetch + [Self.page])
                #expect(reply.output == "hello\n", "\(extra): \(reply.errors)")
            }
            let daemon = try #require(await node.processID)
            let mounts = try String(contentsOfFile: "/proc/\(daemon)/mounts", encoding: .utf8)
            #expect(mounts.contains("resolv.conf "), "the helper has unmounted the node's files")
            let local = "http://127.0.0.1:8080/hello"
            let own = try await Program.run(
                entrance[0], entrance.dropFirst() + Self.fetch + [local])
            #expect(own.output == "hello\n", "the server listens on the node's loopback too")
            // The task must not reach the node's loopback. Also try the gateway and name server
            // addresses, since slirp4netns can forward them to that loopback.
            for host in ["127.0.0.1", "198.51.100.2", "198.51.100.3"] {
                let reply = try await node.client(
                    ["run", "--network", "outbound"] + Self.fetch + ["http://\(host):8080/hello"])
                #expect(reply.code == 7 && reply.output.isEmpty, "\(host): \(reply.errors)")
                #expect(!reply.errors.contains("--network outbound"))
            }
            let routes = try await node.client("run", "--network", "outbound", "ip", "route")
            #expect(routes.output.contains("unreachable 169.254.0.0/16"), "\(routes.output)")

            let without = try await node.client(["run"] + Self.fetch + [Self.page])
            #expect(without.code == 6)
            #expect(without.errors.contains("add --network outbound\n"), "\(without.errors)")
            let other = try await node.client("run", "false")
            #expect(other.code == 1 && other.errors.isEmpty, "\(other.errors)")

            let doctor = try await Program.run(
                entrance[0],
                entrance.dropFirst() + [Program.path("daemon").string, "doctor", "--data-dir"]
                    + [cluster.folder.path])
            #expect(doctor.output.contains(/ok +outbound network/), "\(doctor.output)")
        }
    }

    @Test func `the network outlives the daemon, and its helper never outlives the task`()
        async throws
    {
        try await run(options: Self.allow + ["--default-network", "outbound"]) { cluster, _ in
            let node = cluster.nodes[0]
            let network = try Self.network(of: "\(try #require(await node.processID))")
            let script =
                "until [ -e /shared/go ]; do sleep 0.05; done; "
                + "curl -sS \(Self.page) >/shared/page; exec sleep 600"
            func start(_ options: String...) async throws -> String {
                let task = try await node.client(
                    ["run", "-d", "--restart", "never", "-v", "\(cluster.shared.path):/shared"]
                        + options + ["sh", "-c", script]
                ).output.trimmingCharacters(in: .newlines)
                try await eventually("the task runs") {
                    try await cluster.tasks(seenBy: node).contains {
                        $0.id == task && $0.state == "running"
                    }
                }
                return task
            }
            func awaitNoHelper() async throws {
                try await eventually("no helper is left") {
                    Self.processes("slirp4netns", in: network).isEmpty
                }
            }

            let plain = try await start("--network", "none")
            #expect(Self.processes("slirp4netns", in: network).isEmpty)
            _ = try await node.client("cancel", plain)
            _ = try await node.client("wait", plain)

            let survivor = try await start("--on-partition", "wait")
            await node.kill()
            try Data().write(to: cluster.shared.appendingPathComponent("go"))
            let page = cluster.shared.appendingPathComponent("page")
            try await eventually("the task fetches without a daemon") {
                (try? String(contentsOf: page, encoding: .utf8)) == "hello\n"
            }
            try await node.start(["start"])
            #expect(Self.processes("slirp4netns", in: network).count == 1)
            _ = try await node.client("cancel", survivor)
            try await awaitNoHelper()

            _ = try await start()
            #expect(Self.processes("slirp4netns", in: network).count == 1)
            await node.kill()
            for monitor in Self.processes("conmon", in: network) { kill(monitor, SIGKILL) }
            try await awaitNoHelper()
        }
    }

    @Test func `a task waits on a node without outbound network, and says why`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let task = try await node.client("run", "-d", "--network", "outbound", "true").output
            let why = try await node.client("why", task.trimmingCharacters(in: .newlines))
            #expect(why.output.contains("with --allow-outbound-network"), "\(why.output)")
        }
    }

    @Test func `names resolve when the node's resolv.conf is a symlink`()
        async throws
    {
        let link = #"""
            mkdir "$0.$$" "$0.$$/upper" "$0.$$/work" && ln -s "$0" "$0.$$/upper/resolv.conf" &&
            mount -t overlay -o "lowerdir=/etc,upperdir=$0.$$/upper,workdir=$0.$$/work" none /etc
            """#
        try await run(options: Self.allow, placingSettings: link) { cluster, _ in
            let reply = try await cluster.nodes[0].client(
                ["run", "--network", "outbound"] + Self.fetch + [Self.page])
            #expect(reply.output == "hello\n", "\(reply.errors)")
        }
    }

    // MARK: Helpers

    /// Runs `body` with a node, a DNS server and a web server.
    ///
    /// `body` also gets the command prefix that enters the node's namespaces.
    private func run(
        options: [String], placingSettings placing: String = #"mount --bind "$0" /etc/resolv.conf"#,
        _ body: @escaping @Sendable (TestCluster, [String]) async throws -> Void
    ) async throws {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-outbound-\(UUID().uuidString.prefix(8))")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        for (name, text) in [
            "hello": "hello\n", "resolver": "nameserver 127.0.0.53\nsearch lab.test\n",
        ] {
            try Data(text.utf8).write(to: folder.appendingPathComponent(name))
        }
        let network = try await TestNetwork.make(of: 1)
        let entrance =
            network.entrance(to: 0) + [
                "/usr/bin/unshare", "--mount", "/bin/sh", "-c",
                // Use shared mount propagation, as systemd does.
                placing + #" && mount --make-rshared / && exec "$@""#,
                "\(folder.path)/resolver",
            ]
        let servers = [
            [
                "/usr/sbin/dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv",
                "--no-hosts", "--bind-interfaces", "--listen-address=127.0.0.53", "--local=/test/",
                "--host-record=files.lab.test,10.99.0.1",
            ], ["/usr/bin/python3", "-m", "http.server", "-d", folder.path, "8080"],
        ].map { words in Task { try await Program.run(entrance[0], entrance.dropFirst() + words) } }
        let outcome = await Task {
            try await eventually("the servers answer") {
                try await Program.run(entrance[0], entrance.dropFirst() + Self.fetch + [Self.page])
                    .code == 0
            }
            try await TestCluster.run(
                of: 1, options: options, entrance: entrance, addresses: [network.address(of: 0)]
            ) { try await body($0, entrance) }
        }.result
        for server in servers {
            server.cancel()
            _ = await server.result
        }
        await network.remove()
        try outcome.get()
    }

    private static func network(of process: String) throws -> String {
        try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(process)/ns/net")
    }

    /// The live processes named `name` in the test's own network namespace.
    private static func processes(_ name: String, in network: String) -> [pid_t] {
        ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).filter {
            (try? Self.network(of: $0)) == network
                && (try? String(contentsOfFile: "/proc/\($0)/comm", encoding: .utf8)) == "\(name)\n"
        }.compactMap { pid_t($0) }
    }
}
