import Foundation
import Glibc
import TestSupport
import Testing

/// An outage pauses a task with default options, and the same process goes on afterwards.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct OutageTests {
    enum Outage: CaseIterable {
        case allLinksDown, nodeCutOff, daemonStopped, othersOff
    }

    /// A script that records each start, and ends when the file `go` appears.
    private static let script = """
        echo begun >>/shared/starts; echo partial >result
        until [ -e /shared/go ]; do sleep 0.05; done; echo done
        """

    private func onThreeNodes(_ body: (TestCluster, TestNetwork) async throws -> Void) async throws
    {
        let network = try await TestNetwork.make(of: 3)
        do {
            try await TestCluster.run(of: 3, options: TestCluster.shortLease, network: network) {
                cluster in
                try await eventually("all three vote") {
                    try await cluster.members(seenBy: cluster.nodes[0]).count { $0.voter } == 3
                }
                try await body(cluster, network)
            }
        } catch {
            await network.remove()
            throw error
        }
        await network.remove()
    }

    /// Starts the script as the task `job`, and returns the index of its node.
    private func start(_ options: [String], in cluster: TestCluster) async throws -> Int {
        let reply = try await cluster.nodes[0].client(
            ["run", "-d", "--name", "job", "-v", "\(cluster.shared.path):/shared"] + options
                + ["sh", "-c", Self.script])
        try #require(reply.code == 0, "\(reply.errors)")
        for node in cluster.nodes {
            try await eventually("\(node.name) sees it run") {
                try await cluster.tasks(seenBy: node).first?.state == "running"
            }
        }
        try await eventually("it has begun") { starts(in: cluster) == "begun\n" }
        let holder = try await cluster.tasks(seenBy: cluster.nodes[0]).first?.node
        return try #require(cluster.nodes.firstIndex { $0.name == holder })
    }

    private func starts(in cluster: TestCluster) -> String? {
        try? String(contentsOf: cluster.shared.appendingPathComponent("starts"), encoding: .utf8)
    }

    @Test(arguments: Outage.allCases)
    func `the same process continues after an outage`(outage: Outage) async throws {
        try await onThreeNodes { cluster, network in
            // A task's last attempt gets the full patience, however briefly it has run.
            let index = try await start(["--restart", "never"], in: cluster)
            let others = cluster.nodes.indices.filter { $0 != index }
            let cuts = [.allLinksDown: [0, 1, 2], .nodeCutOff: [index]][outage] ?? []
            let stops = [.daemonStopped: [index], .othersOff: others][outage] ?? []
            for node in cuts { try await network.cut(node) }
            for node in stops { await cluster.nodes[node].stop() }
            let hasQuorum = outage == .nodeCutOff || outage == .daemonStopped
            let witness = cluster.nodes[hasQuorum ? others[0] : index]
            var page = ""
            try await eventually("status says that it is paused") {
                page = try await witness.client("status", "job").output
                return page.contains("paused since")
            }
            #expect(page.contains("is lost at") == hasQuorum, "\(page)")

            for node in cuts { try await network.mend(node) }
            for node in stops { try await cluster.nodes[node].start(["start"]) }
            try Data().write(to: cluster.shared.appendingPathComponent("go"))
            let logs = try await cluster.nodes[index].client("logs", "-f", "job")
            #expect(logs.output == "done\n", "\(logs.errors)")
            #expect(try await witness.client("wait", "job").code == 0)
            #expect(starts(in: cluster) == "begun\n")
        }
    }

    /// Scenario: the program exits as soon as it is thawed, while the client's node is still
    /// reading from its own copy of the log.
    @Test func `an attached client gets the output that follows an outage`() async throws {
        try await onThreeNodes { cluster, network in
            let script = "echo first; until [ -e /shared/go ]; do sleep 0.05; done; echo last"
            let first = cluster.nodes[0]
            async let run = first.client(
                "run", "--name", "job", "--constraint", "@node=node3", "-v",
                "\(cluster.shared.path):/shared", "sh", "-c", script)
            try await eventually("the client's node has a copy of the first line") {
                let folder = first.dataDirectory.appendingPathComponent("log-copies")
                let files = try? FileManager.default.contentsOfDirectory(
                    at: folder, includingPropertiesForKeys: nil)
                return try files?.contains {
                    try Data(contentsOf: $0).range(of: Data("first".utf8)) != nil
                } == true
            }
            try await network.cut(2)
            try await eventually("it is paused") {
                try await first.client("status", "job").output.contains("paused since")
            }
            let seen = cluster.folder.appendingPathComponent("seen")
            async let follow = Program.run(
                "/bin/sh",
                ["-c", #"exec "$0" logs -f job >"$1""#, "\(Program.path("client"))", seen.path],
                environment: first.environment)
            try await eventually("a later reader has the copy") {
                (try? String(contentsOf: seen, encoding: .utf8)) == "first\n"
            }
            try Data().write(to: cluster.shared.appendingPathComponent("go"))
            try await network.mend(2)
            let (result, followed) = try await (run, follow)
            #expect(result.output == "first\nlast\n" && result.code == 0, "\(result.errors)")
            #expect(
                try String(contentsOf: seen, encoding: .utf8) == "first\nlast\n",
                "\(followed.errors)")
        }
    }

    @Test func `a task that is killed at the lease's end keeps its files`() async throws {
        try await onThreeNodes { cluster, network in
            let options = ["--restart", "never", "--on-partition", "rerun", "--download", "result"]
            let index = try await start(options, in: cluster)
            let other = cluster.nodes[(index + 1) % 3]
            try await network.cut(index)
            try await eventually("it is lost") {
                try await cluster.tasks(seenBy: other).first?.state == "lost"
            }
            try await network.mend(index)
            let copy = cluster.folder.appendingPathComponent("copy")
            try await eventually("cp gets its file") {
                try await other.client("cp", "job:result", copy.path).code == 0
            }
            #expect(try String(contentsOf: copy, encoding: .utf8) == "partial\n")
        }
    }

    @Test func `a member whose database is empty does not bootstrap a new cluster`() async throws {
        try await TestCluster.run(of: 2) { cluster in
            let node = cluster.nodes[1]
            await node.stop()
            try #require(truncate(node.dataDirectory.path + "/state.sqlite", 0) == 0)
            for _ in 0..<2 {
                let failure = await #expect(throws: NeverHappened.self) {
                    try await node.start(["start"])
                }
                let text = failure?.description ?? ""
                #expect(text.contains("the file is empty") && text.contains("join"), "\(text)")
            }
        }
    }
}
