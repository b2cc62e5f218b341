import Foundation
import Glibc
import TestSupport
import Testing

/// If a copy of a data directory is started on another port while the original runs, the newer
/// daemon exits.
@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30)), .needsContainers)
struct DuplicateNodeTests {
    @Test func `a copy ends with an error, and the original does not notice`() async throws {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            let beats = cluster.shared.appendingPathComponent("beats")
            let original = try await holder(of: try await startTask(in: cluster), cluster)
            try await eventually("the task runs") { tokens(beats).count > 10 }

            let copy = try await copy(of: original, in: cluster)
            async let end = run(copy, as: original.name)
            repeat {
                try Task.checkCancellation()
                for node in cluster.nodes {
                    let states = try await cluster.members(seenBy: node).map(\.state)
                    #expect(states == ["alive", "alive", "alive"])
                }
            } while tokens(beats).count < 100
            let result = try await end
            let before = tokens(beats).count
            #expect(result.code == 1)
            for words in [
                "another daemon with this node's key has been running at \(original.address) since 20",
                "stop one of the two", "'daemon join' with a new --data-dir",
            ] {
                #expect(result.errors.contains(words), "\(result.errors)")
            }
            // The task runs on, under the same token.
            try await eventually("the task runs on") { tokens(beats).count > before + 100 }
            #expect(Set(tokens(beats)).count == 1)
            #expect(try await cluster.tasks(seenBy: original).map(\.attempt) == [1])
            let log = try String(
                contentsOfFile: original.dataDirectory.path + ".log", encoding: .utf8)
            #expect(!log.contains("lease lapsed"))
            try await purge(copy)
        }
    }

    @Test func `a copy that took over from a frozen original exits when it thaws`() async throws {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            try await eventually("all three vote") {
                try await cluster.members(seenBy: cluster.nodes[0]).count { $0.voter } == 3
            }
            let original = cluster.nodes[2]
            let copy = try await copy(of: original, in: cluster)
            await original.signal(SIGSTOP)
            async let end = run(copy, as: original.name)
            try await eventually("the copy is believed") {
                try await cluster.members(seenBy: cluster.nodes[0]).contains {
                    $0.name == original.name && $0.address == DuplicateNodeTests.address(of: copy)
                }
            }
            await original.signal(SIGCONT)
            let result = try await end
            #expect(result.code == 1)
            #expect(result.errors.contains("running at \(original.address)"), "\(result.errors)")
            try await eventually("the original is back in its place") {
                try await cluster.members(seenBy: cluster.nodes[0]).contains {
                    $0.name == original.name && $0.address == original.address
                        && $0.state == "alive"
                }
            }
            let reply = try await original.client("run", "true")
            #expect(reply.code == 0, "\(reply.errors)")
            try await purge(copy)
        }
    }

    // MARK: Parts

    private func startTask(in cluster: TestCluster) async throws -> String {
        let reply = try await cluster.nodes[0].client(
            "run", "-d", "-v", "\(cluster.shared.path):/shared", "sh", "--", "-c",
            "while :; do echo $MAGPIE_FENCING_TOKEN >> /shared/beats; sleep 0.01; done")
        #expect(reply.code == 0, "\(reply.errors)")
        return reply.output.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    private func holder(of task: String, _ cluster: TestCluster) async throws -> TestNode {
        var name: String?
        try await eventually("a node has the task") {
            name = try await cluster.tasks(seenBy: cluster.nodes[0]).first { $0.id == task }?.node
            return name != nil
        }
        return try #require(cluster.nodes.first { $0.name == name })
    }

    /// Copies a data directory as it is, with its daemon running.
    private func copy(of node: TestNode, in cluster: TestCluster) async throws -> URL {
        let copy = cluster.folder.appendingPathComponent("copy")
        let result = try await Program.run(
            "/bin/cp", ["-a", node.dataDirectory.path, copy.path])
        #expect(result.code == 0, "\(result.errors)")
        return copy
    }

    /// The listen address of a copy's daemon, derived from its directory's path.
    private static func address(of copy: URL) -> String {
        let number = copy.path.utf8.reduce(0) { ($0 &* 31 &+ Int($1)) % 62_500 }
        return "127.251.\(number / 250).\(number % 250 + 1):\(20_000 + number % 10_000)"
    }

    private func run(_ copy: URL, as name: String) async throws -> ProgramResult {
        try await Program.run(
            "daemon",
            [
                "start", "--name", name, "--data-dir", copy.path, "--bind",
                DuplicateNodeTests.address(of: copy), "--profile", "local", "--cpus", "2",
                "--memory",
                "2G",
            ])
    }

    private func purge(_ copy: URL) async throws {
        let result = try await Program.run("daemon", ["purge", "--data-dir", copy.path])
        #expect(result.code == 0, "\(result.errors)")
    }

    private func tokens(_ file: URL) -> [String] {
        let text = (try? String(contentsOf: file, encoding: .utf8)) ?? ""
        return text.split(separator: "\n").map(String.init)
    }
}
