import Foundation
import TestSupport
import Testing

/// `client list` and `client status` at a terminal and in a pipe, against a real daemon.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct HistoryTests {
    /// The lines that a client command shows on a terminal of 70 columns.
    private func screen(_ words: String, _ node: TestNode) async throws -> [String] {
        let command = "stty cols 70; \(Program.folder.path)/client \(words)"
        let result = try await Program.run(
            "/usr/bin/script", ["-qec", command, "/dev/null"], environment: node.environment)
        try #require(result.code == 0, "\(result.output) \(result.errors)")
        return result.output.split(whereSeparator: \.isNewline).map(String.init)
    }

    private func lines(_ words: [String], _ node: TestNode) async throws -> [String] {
        let result = try await node.client(words)
        try #require(result.code == 0, "\(result.errors)")
        return result.output.split(separator: "\n").map(String.init)
    }

    @Test func `a terminal gets recent tasks and a page, and a pipe gets everything`() async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            // No node has this label, so tasks submitted with these arguments never start a
            // container.
            let queued = ["run", "-d", "--constraint", "no=node", "--name", "old", "true"]
            var ids = try await lines(["run", "-d", "--name", "server", "sleep", "300"], node)
            for _ in 0..<21 { ids += try await lines(queued, node) }
            _ = try await lines(["cancel", "--name", "old"], node)
            _ = try await node.client("wait", "--name", "old")
            let echo = ["echo", String(repeating: "x", count: 99)]
            ids += try await lines(["run", "-d", "--name", "old"] + echo, node)
            let waited = try await node.client("wait", "old")
            #expect(waited.output == "complete\n" && waited.errors.contains("22 tasks are named"))

            let list = try await screen("list", node)
            #expect(list.count == 23 && list.allSatisfy { $0.count <= 70 }, "\(list)")
            #expect(list.last?.hasPrefix("2 older tasks are hidden") == true)
            let short = String(list[21].prefix(12))
            #expect(try await lines(["logs", short], node) == [echo[1]])

            #expect(
                try await lines(["list"], node).dropFirst().map { String($0.prefix(36)) } == ids)
            let newest = try await lines(["list", "-o", "name", "--limit", "2"], node)
            #expect(newest == Array(ids.suffix(2)))
            let unfinished = try await lines(["list", "-o", "name", "--since", "2999-01-01"], node)
            #expect(unfinished == [ids[0]])
            #expect(try await lines(["status", "server"], node)[1].hasPrefix(ids[0]))
            try await eventually("the page shows the running task's memory") {
                try await screen("status server", node).contains {
                    $0.hasPrefix("Memory") && $0.contains(" now")
                }
            }
        }
    }
}
