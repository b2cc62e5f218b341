import Foundation
import Glibc
import TestSupport
import Testing

/// `client forward` and `client run -p`, with real sockets at both ends.
@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30)), .needsContainers)
struct ForwardTests {
    private static let python = "/usr/bin/python3"
    private static let peer = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .deletingLastPathComponent().appendingPathComponent("Scenarios/Network/peer.py")

    @Test func `many, half-closed, stalled and reset connections work through any node`()
        async throws
    {
        let api = LoopbackAddresses.draw(1)[0]
        try await TestCluster.run(of: 2, ownOptions: [0: ["--no-tasks", "--api", api]]) { cluster in
            let task = try await serve(on: "127.0.0.1", in: cluster)
            let (entry, holder) = (cluster.nodes[0], cluster.nodes[1])
            let login = try await login(to: api, as: "submit", entry)
            for way in [login, holder.environment] {
                try await forward(task, in: cluster, environment: way) { port in
                    for name in ["many", "half_closed", "stalled", "reset"] {
                        let result = try await check(name, port)
                        #expect(result.code == 0, "\(name): \(result.errors)")
                    }
                }
            }
            for node in cluster.nodes {
                try await eventually("\(node.name) has closed what it forwarded") {
                    try await node.descriptorCount() < 100
                }
            }
            let outsider = try await Program.run(
                "client", ["forward", task, "0:8000"],
                environment: try await self.login(to: api, as: "user", entry))
            #expect(outsider.code == 1 && outsider.output.isEmpty)
            #expect(outsider.errors.contains(task), "\(outsider.errors)")
        }
    }

    @Test func `every loopback address is reached, by the client's user, or else it says why`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let hasIPv6 = FileManager.default.fileExists(atPath: "/proc/net/if_inet6")
            for host in ["0.0.0.0", "magpie"] + (hasIPv6 ? ["::1"] : []) {
                let options = host == "magpie" ? ["--userns"] : []
                let task = try await serve(on: host, in: cluster, options: options)
                try await forward(task, in: cluster) { port in
                    let reply = try await check("node", port)
                    #expect(reply.output == "node1\n", "\(host)")
                }
                let errors = try await forward(task, to: 8_001, in: cluster) { port in
                    let reply = try await check("node", port)
                    #expect(reply.errors.contains("ConnectionReset"))
                }
                #expect(errors.contains("listens on port 8001"), "\(errors)")
                if host == "0.0.0.0", geteuid() == 0 {
                    try await checkUsers(of: task, in: cluster, hasIPv6: hasIPv6)
                }
                #expect(try await cluster.nodes[0].client("cancel", task).code == 0)
            }
        }
    }

    @Test func `connections beyond the per-client and per-task limits are refused`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let task = try await serve(on: "127.0.0.1", in: cluster)
            let first = try await forward(task, in: cluster) { port in
                let second = try await forward(task, in: cluster) { other in
                    let result = try await Program.run(
                        Self.python, [Self.peer.path, "crowd", port, other])
                    #expect(result.code == 0, "\(result.errors)")
                }
                #expect(second.contains("256 for a task"), "\(second)")
            }
            #expect(first.contains("more than 200 connections"), "\(first)")
        }
    }

    @Test func `on the host network only the task's own listeners are reached`() async throws {
        let network = try await TestNetwork.make(of: 1)
        let outcome = await Task {
            try await TestCluster.run(of: 1, options: ["--allow-host-network"], network: network) {
                cluster in
                let host = ["--network", "host"]
                let own = try await serve(on: "0.0.0.0", in: cluster, options: host)
                _ = try await serve(on: "127.0.0.1", port: 8_001, in: cluster, options: host)
                try await forward(own, in: cluster) { port in
                    let reply = try await check("node", port)
                    #expect(reply.output == "node1\n")
                }
                let errors = try await forward(own, to: 8_001, in: cluster) { port in
                    let reply = try await check("node", port)
                    #expect(reply.code != 0)
                }
                #expect(errors.contains("listens on port 8001"), "\(errors)")
            }
        }.result
        await network.remove()
        try outcome.get()
    }

    @Test func `a connection waits for a queued task, and new ones follow a task that moves`()
        async throws
    {
        try await TestCluster.run(of: 3, ownOptions: [0: ["--no-tasks"]]) { cluster in
            let entry = cluster.nodes[0]
            let gate = try await submit(["sleep", "600"], to: entry)
            let task = try await submit(
                ["--after-any", gate] + (try server(on: "127.0.0.1")), to: entry)
            let errors = try await forward(task, in: cluster, endsByItself: true) { port in
                async let early = check("node", port)
                #expect(try await entry.client("cancel", gate).code == 0)
                let first = try await early.output
                let holder = try await cluster.tasks(seenBy: entry).first { $0.id == task }?.node
                #expect(first == "\(holder ?? "")\n")
                let drain = try await entry.client(
                    "nodes", "drain", try #require(holder), "--deadline", "0", "--force")
                #expect(drain.code == 0, "\(drain.errors)")
                try await eventually("a connection reaches the second attempt") {
                    ![first, ""].contains(try await check("node", port).output)
                }
                let last = try await check("last_words", port)
                #expect(last.code == 0, "\(last.errors)")
            }
            for words in ["not running yet", "attempt 2", "has ended (complete)"] {
                #expect(errors.contains(words), "\(errors)")
            }
        }
    }

    @Test func `run forwards its ports, and refuses a busy port before it submits anything`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let (node, log) = (cluster.nodes[0], cluster.folder.appendingPathComponent("errors"))
            let words = ["run", "-p", "0:8000"] + (try server(on: "127.0.0.1"))
            let run = try await Program.watchClient(words, of: node, errors: log) { _, _ in
                let said = try String(contentsOf: log, encoding: .utf8)
                let port = String(try #require(said.firstMatch(of: /127\.0\.0\.1:(\d+)/)).1)
                let second = try await node.client("run", "-p", "\(port):80", "true")
                #expect(second.code == 125 && second.errors.contains("Address already in use"))
                let reply = try await check("last_words", port)
                #expect(reply.code == 0)
            }
            #expect(run.code == 0 && run.output == "listening\n", "\(run.errors)")
            for wrong in [["-d", "-p", "0:80"], ["--array", "1-2", "-p", "0:80"], ["-p", "gpu"]] {
                let refused = try await node.client(["run"] + wrong + ["true"])
                #expect(refused.code == 125 && refused.errors.contains("--publish"))
            }
            #expect(try await cluster.tasks(seenBy: node).count == 1)
        }
    }

    @Test(.skipped(for: TestUser.obstacle))
    func `a rootless node forwards too`() async throws {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-user-\(UUID().uuidString.prefix(8))")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let user = try TestUser(.withOthers, in: folder)
        try await TestCluster.run(of: 1, user: user) { cluster in
            let task = try await serve(on: "127.0.0.1", in: cluster, options: ["-u", "nobody"])
            try await forward(task, in: cluster) { port in
                let reply = try await check("half_closed", port)
                #expect(reply.code == 0)
            }
        }
    }

    // MARK: Helpers

    /// Checks that another Unix user gets in only if the port has an address.
    private func checkUsers(of task: String, in cluster: TestCluster, hasIPv6: Bool) async throws {
        for address in ["", "localhost:"] {
            let errors = try await forward(task, on: address, in: cluster) { port in
                for host in ["127.0.0.1"] + (hasIPv6 ? ["::1", "::ffff:127.0.0.1"] : []) {
                    for user in ["0", "4242"] {
                        let reply = try await Program.run(
                            Self.python, [Self.peer.path, "as_user", port, host, user])
                        let isLetIn = user == "0" || !address.isEmpty
                        #expect(reply.output == (isLetIn ? "node1\n" : "\n"), "\(host): \(reply)")
                    }
                }
            }
            let line = address.isEmpty ? "refused a connection of UID 4242" : "everyone who reaches"
            #expect(errors.contains(line), "\(errors)")
        }
    }

    private func server(on host: String, port: Int = 8_000) throws
        -> [String]
    {
        let source = try String(contentsOf: Self.peer, encoding: .utf8)
        return [Self.python, "-c", source, "serve", host, "\(port)"]
    }

    private func submit(_ words: [String], to node: TestNode) async throws -> String {
        let reply = try await node.client(["run", "-d", "--cpus", "0.1", "--best-effort"] + words)
        try #require(reply.code == 0, "\(reply.errors)")
        return reply.output.trimmingCharacters(in: .newlines)
    }

    /// Starts the server as a task, and waits until it listens.
    private func serve(
        on host: String, port: Int = 8_000, in cluster: TestCluster, options: [String] = []
    ) async throws -> String {
        let node = cluster.nodes[0]
        let task = try await submit(options + server(on: host, port: port), to: node)
        try await eventually("the task listens") {
            try await node.client("logs", task).output.contains("listening")
        }
        return task
    }

    /// Runs `body` with the local port of a `client forward`, and returns that client's stderr.
    @discardableResult
    private func forward(
        _ task: String, on address: String = "", to port: Int = 8_000, in cluster: TestCluster,
        environment: [String: String] = [:], endsByItself: Bool = false,
        _ body: @escaping @Sendable (String) async throws -> Void
    ) async throws -> String {
        let result = try await Program.watchClient(
            ["forward", task, "\(address)0:\(port)"], of: cluster.nodes[0],
            environment: environment,
            errors: cluster.folder.appendingPathComponent("errors-\(UUID())")
        ) { url, client in
            try await body(url.replacing("http://127.0.0.1:", with: ""))
            if !endsByItself { kill(client, SIGTERM) }
        }
        #expect(result.code == (endsByItself ? 0 : 128 + SIGTERM), "\(result.errors)")
        #expect(result.output.hasPrefix("http://127.0.0.1:"))
        return result.errors
    }

    private func check(_ name: String, _ port: String) async throws -> ProgramResult {
        try await Program.run(Self.python, [Self.peer.path, name, port])
    }

    /// Logs in over TLS, and returns the environment of a client that uses the login.
    private func login(to api: String, as role: String, _ node: TestNode) async throws
        -> [String: String]
    {
        let folder = node.dataDirectory.path
        let token = try await Program.run(
            "daemon", ["api-token", "--role", role, "--name", "a-\(role)", "--data-dir", folder])
        let file = "\(folder).\(role).token"
        _ = FileManager.default.createFile(
            atPath: file, contents: Data(token.output.utf8), attributes: [.posixPermissions: 0o600])
        let environment = ["XDG_CONFIG_HOME": "\(folder).\(role)", "MAGPIE_NODE": api]
        let fingerprint = String(token.errors.split(whereSeparator: \.isWhitespace).last ?? "")
        let reply = try await Program.run(
            "client", ["login", api, "--token-file", file, "--fingerprint", fingerprint],
            environment: environment)
        try #require(reply.code == 0, "\(token.errors)\(reply.errors)")
        return environment
    }
}
