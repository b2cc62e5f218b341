import Foundation
import SystemPackage
import TestSupport
import Testing

/// Join tokens with real daemons: use limits and revocation.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct JoinTokenTests {
    private func token(_ words: String..., of node: TestNode) async throws -> ProgramResult {
        let reply = try await Program.run(
            "daemon", ["token"] + words + ["--data-dir", node.dataDirectory.path])
        #expect(reply.code == 0, "\(words): \(reply.errors)")
        return reply
    }

    private func join(_ seed: TestNode, _ token: String, in cluster: TestCluster) async throws
        -> ProgramResult
    {
        // The timeout stops a daemon that unexpectedly joined.
        try await Program.run(
            "/usr/bin/timeout",
            [
                "30", Program.path("daemon").string, "join", seed.address, "--token", token,
                "--data-dir", cluster.folder.appendingPathComponent("refused").path, "--bind",
                LoopbackAddresses.draw(1)[0], "--no-tasks",
            ])
    }

    @Test func `a single-use token admits one machine, and a revoked token admits none`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let issuer = cluster.nodes[0]
            let made = try await token("--uses", "1", of: issuer)
            let single = made.output.trimmingCharacters(in: .newlines)
            #expect(single.hasPrefix("mgp1-") && !single.contains("\n"))
            #expect(made.errors.contains("for one machine"))
            let second = TestNode(
                name: "second", address: LoopbackAddresses.draw(1)[0],
                dataDirectory: cluster.folder.appendingPathComponent("second"), options: [],
                entrance: [])
            try await second.start(["join", issuer.address, "--token", single])
            let late = try await join(second, single, in: cluster)
            #expect(late.code == 1)
            #expect(late.errors.contains("has no uses left"), "\(late.errors)")

            let leaked = try await token(of: issuer).output.trimmingCharacters(in: .newlines)
            _ = try await token("revoke", leaked, of: issuer)
            let refused = try await join(second, leaked, in: cluster)
            #expect(refused.code == 1)
            #expect(refused.errors.contains("was revoked"), "\(refused.errors)")
            let list = try await token("list", of: issuer).output
            #expect(list.contains("1 of 1") && list.contains("used up"))
            #expect(list.contains("revoked") && !list.contains("mgp1-"))
            // A token can also be revoked by name.
            let third = try await token("--ttl", "10m", of: issuer).errors
            let name = String(
                try #require(third.split(separator: " ").dropFirst().first).dropLast())
            _ = try await token("revoke", name, of: issuer)
            let line = try await token("list", of: issuer).output.split(separator: "\n")
                .first { $0.hasPrefix(name) }
            #expect(line?.hasSuffix("revoked") == true)
            await second.stop()
            try await second.purge()
        }
    }

    /// How a token is given to `daemon join`.
    enum Way: CaseIterable { case file, argument, joinedArgument }

    @Test(arguments: Way.allCases)
    func `no log and no running daemon's command line shows a token`(way: Way) async throws {
        try await TestCluster.run(of: 1) { cluster in
            let issuer = cluster.nodes[0]
            let secret = try await token(of: issuer).output.trimmingCharacters(in: .newlines)
            let file = cluster.folder.appendingPathComponent("token").path
            try #require(
                FileManager.default.createFile(
                    atPath: file, contents: Data(secret.utf8),
                    attributes: [.posixPermissions: 0o600]))
            let words =
                switch way {
                case .file: ["--token-file", file]
                case .argument: ["--token", secret]
                case .joinedArgument: ["--token=\(secret)"]
                }
            let second = TestNode(
                name: "second", address: LoopbackAddresses.draw(1)[0],
                dataDirectory: cluster.folder.appendingPathComponent("second"),
                options: ["--no-tasks"], entrance: [])
            try await second.start(["join", issuer.address] + words)
            let shown = Leftovers.find(mentioning: second.dataDirectory.path, groups: []).joined()
            await second.stop()
            #expect(shown.contains("--token") && !shown.contains("mgp1-"), "\(shown)")
            let logs = try [issuer, second].map {
                try String(contentsOfFile: $0.dataDirectory.path + ".log", encoding: .utf8)
            }
            #expect(logs[0].contains("daemon join \(issuer.address)\n"))
            #expect(!logs.joined().contains("mgp1-"))
            // A node that has joined no longer needs its token file.
            try FileManager.default.removeItem(atPath: file)
            try await second.start(["join", issuer.address] + words)
            await second.stop()
        }
    }

    @Test func `the bootstrap node shows a token, and a joiner reads it without echo`()
        async throws
    {
        let folder = FileManager.default.temporaryDirectory
            .appendingPathComponent("magpie-test-\(UUID().uuidString.prefix(8))")
        defer { try? FileManager.default.removeItem(at: folder) }
        let addresses = LoopbackAddresses.draw(2)
        let options = addresses.enumerated().map { number, address in
            ["--no-tasks", "--bind", address, "--data-dir", "\(folder.path)/\(number)"]
        }
        try await TestTerminal.runDaemon(["start"] + options[0]) { bootstrapNode in
            let secret = try await bootstrapNode.line(from: "mgp1-")
            try await TestTerminal.runDaemon(["join", addresses[0]] + options[1]) { joiner in
                try await eventually("it asks") { joiner.screen.contains("join token: ") }
                try joiner.type(secret + "\n")
                _ = try await joiner.line(from: "ready ")
                #expect(!joiner.screen.contains("mgp1-"))
            }
        }
    }
}
