import Foundation
import TestSupport
import Testing

/// Reading task logs: ranges, timestamps, and after the task's node is gone.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct LogTests {
    private func submit(
        _ script: String, _ options: [String] = [], to node: TestNode
    ) async throws -> String {
        let reply = try await node.client(["run", "-d"] + options + ["sh", "--", "-c", script])
        #expect(reply.code == 0, "\(reply.errors)")
        return reply.output.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    @Test func `logs can be filtered by count, stream and time`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let id = try await submit("echo 1; echo 2; echo bad >&2; echo 3", to: node)
            #expect(try await node.client("wait", id).code == 0)
            let tail = try await node.client("logs", "--stdout", "-n", "2", id)
            #expect(tail.output == "2\n3\n", "\(tail.errors)")
            #expect(try await node.client("logs", "--tail", "0", id).output == "")
            let errors = try await node.client("logs", "--stderr", id)
            #expect(errors.output == "" && errors.errors == "bad\n")
            let stamped = try await node.client("logs", "-t", "--stdout", id).output
            let lines = stamped.split(separator: "\n")
            #expect(lines.map { $0.split(separator: " ").last } == ["1", "2", "3"])
            #expect(lines.allSatisfy { $0.hasPrefix("20") && $0.contains("Z ") }, "\(stamped)")
            #expect(try await node.client("logs", "--since", "1h", id).output == "1\n2\n3\n")
            #expect(try await node.client("logs", "--until", "1h", id).output == "")
            // The `--until` time is in the past, so following ends at once.
            let past = try await node.client("logs", "-f", "--until", "1h", id)
            #expect(past.code == 0 && past.output == "", "\(past.errors)")
            let bad = try await node.client("logs", "--since", "soon", id)
            #expect(bad.code == 1 && bad.errors.contains("is not a valid time"), "\(bad.errors)")
            // Without `--follow`, the command returns even if the program never stops writing.
            let fast = try await submit("exec yes", to: node)
            try await eventually("the last lines of a fast program") {
                try await node.client("logs", "-n", "2", fast).output == "y\ny\n"
            }
            #expect(try await node.client("cancel", fast).code == 0)
        }
    }

    @Test func `each attempt's output can be read from any node`() async throws {
        try await TestCluster.run(of: 2) { cluster in
            let script = "echo $MAGPIE_FENCING_TOKEN; exit 3"
            let reply = try await cluster.nodes[0].client(
                "run", "-d", "--restart", "on-failure:1", "sh", "--", "-c", script)
            let id = reply.output.trimmingCharacters(in: .whitespacesAndNewlines)
            #expect(try await cluster.nodes[0].client("wait", id).code == 3)
            for node in cluster.nodes {
                try await eventually("\(node.name) knows the end") {
                    try await cluster.tasks(seenBy: node).first { $0.id == id }?.state == "failed"
                }
                let last = try await node.client("logs", id).output
                let second = try await node.client("logs", "--attempt", "2", id).output
                let first = try await node.client("logs", "-f", "--attempt", "1", id)
                #expect(first.code == 0 && first.output.hasSuffix("\n"), "\(first.errors)")
                #expect(second == last && first.output != last)
                let third = try await node.client("logs", "-f", "--attempt", "3", id)
                #expect(third.code == 1 && third.errors.contains("attempt 3"), "\(third.errors)")
            }
        }
    }

    @Test(.slow) func `an attached client gets all output, even more than a node keeps`()
        async throws
    {
        try await TestCluster.run(of: 2) { cluster in
            // With a timestamp stored for each short line, this output is many times a node's
            // normal log size limit.
            let output = "seq 5300000"
            let copy = cluster.shared.appendingPathComponent("out").path
            let run = "\(Program.path("client")) run \(output) > \(copy) && cksum < \(copy)"
            let expected = try await Program.run("/bin/sh", ["-c", "\(output) | cksum"])
            let result = try await Program.run(
                "/bin/sh", ["-c", run], environment: cluster.nodes[1].environment)
            #expect(result.code == 0, "\(result.errors)")
            #expect(result.output == expected.output)
        }
    }

    @Test func `a long log keeps its beginning, through restarts and in its stored copy`()
        async throws
    {
        let options = [["--log-max", "256K"], ["--no-tasks"], ["--no-tasks"]]
        let own = Dictionary(uniqueKeysWithValues: zip(0..., options))
        try await TestCluster.run(of: 3, ownOptions: own) { cluster in
            let holder = cluster.nodes[0]
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[1],
                variables: ["SHARED": cluster.shared.path])
            func run(_ script: String) async throws {
                try await shell.run(
                    #"""
                    ends() {
                        last=$1; shift; ! client logs "$@" long >out 2>err &&
                            grep -q '^magpie: .* of the log are left out' out err &&
                            [ "$(head -1 out) $(tail -1 out)" = "seed $last" ]
                    }
                    \#(script)
                    """#)
            }
            try await run(
                #"""
                hold='until [ -e /shared/more ]; do sleep 0.05; done'
                client run -d --name long -v "$SHARED:/shared" sh -c "echo seed; seq 20000; $hold; seq 40000"
                client run -d --array 1-2 --chunk 2 -v "$SHARED:/shared" \
                    sh -c "echo seed; seq 100000; [ \$MAGPIE_ARRAY_INDEX = 1 ] || $hold" >array
                """#)
            // Watch the files instead of reading the logs, since a log is not trimmed while it has
            // a reader.
            try await eventually("both logs are trimmed") { trimmedCount(on: holder) == 2 }
            try await run(
                #"""
                await ends 20000
                exits 1 client logs "$(cat array)_1" >out; [ "$(head -1 out)" = seed ]
                said 'member 1 is missing \([0-9]+ bytes\)'
                await sh -c 'client logs --tail 1 "$(cat array)_2" | grep -x 100000'
                """#)
            await holder.stop()
            try await holder.start(["start"])
            try await run(
                #"await ends 20000; touch "$SHARED/more"; ends 40000 -f; client wait long"#)
            await holder.stop()
            try await run(#"await ends 40000; [ "$(client logs -n 1 long)" = 40000 ]"#)
        }
    }

    /// How many of a node's logs have the trim marker in their first segment.
    private func trimmedCount(on node: TestNode) -> Int {
        let logs = node.dataDirectory.appendingPathComponent("logs").path
        let names = (try? FileManager.default.contentsOfDirectory(atPath: logs)) ?? []
        return names.count { name in
            ["log", "log.0"].contains {
                FileManager.default.contents(atPath: "\(logs)/\(name)/\($0)")?
                    .range(of: Data(" F:0".utf8)) != nil
            }
        }
    }

    @Test func `the last output outlives its node`() async throws {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            // The task never ends, so its final log is never stored. Once its node is gone, only
            // the peers' copies remain.
            let id = try await submit(
                "echo first; echo bad >&2; echo last; exec sleep 600",
                ["--restart", "never", "--patience", "3s"],
                to: cluster.nodes[0])
            try await eventually("the task runs") {
                try await cluster.tasks(seenBy: cluster.nodes[0]).first?.state == "running"
            }
            let task = try #require(
                try await cluster.tasks(seenBy: cluster.nodes[0]).first { $0.id == id })
            let holder = try #require(cluster.nodes.first { $0.name == task.node })
            let others = cluster.nodes.filter { $0.name != holder.name }
            // The log's copy may arrive in parts, and stdout and stderr lines may come in either
            // order.
            try await eventually("both others keep a copy of all") {
                others.allSatisfy { node in
                    let folder = node.dataDirectory.appendingPathComponent("log-copies")
                    let names = try? FileManager.default.contentsOfDirectory(atPath: folder.path)
                    let name = names?.first { $0.hasPrefix(id) }
                    let copy = name.flatMap {
                        try? Data(contentsOf: folder.appendingPathComponent($0))
                    }
                    return ["last\n", "bad\n"].allSatisfy { copy?.range(of: Data($0.utf8)) != nil }
                }
            }
            await holder.kill()
            for node in others {
                try await eventually("\(node.name) reads a copy") {
                    let logs = try await node.client("logs", id)
                    return logs.code == 0 && logs.output == "first\nlast\n"
                        && logs.errors.contains("bad\n")
                        && logs.errors.contains("is not responding")
                }
            }
            let followed = try await others[0].client("logs", "-f", "--stdout", id)
            #expect(followed.code == 0 && followed.output == "first\nlast\n", "\(followed.errors)")
        }
    }
}
