import StateLiterals
import ControlAPI
import Foundation
import Glibc
import SystemPackage
import TestSupport
import Testing

/// What an operator sees of `nodes drain`, `nodes resume` and `health`.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct MaintenanceTests {
    @Test func `a drain outlasts its client and its daemon, and health reports it`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            func expect(_ arguments: String..., code: Int32, _ text: String) async throws {
                let result = try await node.client(arguments)
                let said = result.output + result.errors
                #expect(result.code == code && said.contains(text), "\(arguments): \(said)")
            }
            _ = try await node.client("run", "-d", "--restart", "never", "sleep", "600")
            try await eventually("the task runs") {
                try await cluster.tasks(seenBy: node).first?.state == "running"
            }
            // The shell records its process ID, and then execs the client.
            let (errors, id) = (cluster.folder.path + "/errors", cluster.folder.path + "/pid")
            let script = "echo $$ > \(id); exec \"$@\" 2> \(errors)"
            async let interrupted = Program.run(
                "/bin/sh",
                ["-c", script, "sh", Program.path("client").string]
                    + ["nodes", "drain", node.name, "--deadline", "0", "--reason", "new\ndisk"],
                environment: node.environment)
            func text(_ path: String) -> String {
                ((try? String(contentsOfFile: path, encoding: .utf8)) ?? "")
                    .trimmingCharacters(in: .newlines)
            }
            try await eventually("the client names the task") {
                text(errors).contains("1 task may not run again")
            }
            kill(try #require(pid_t(text(id))), SIGINT)
            #expect(try await interrupted.code == 130)
            #expect(text(errors).contains("the drain goes on"))

            await node.kill()
            try await expect("health", code: 1, "can't reach the node")
            try await node.start(["start"])
            try await expect("nodes", code: 0, "draining")
            try await expect("nodes", code: 0, "new\\ndisk")
            try await expect("health", "-o", "json", code: 1, "no_workers")
            try await expect(
                "nodes", "drain", node.name, "--deadline", "0", "--force", code: 0, "is drained")
            #expect(try await cluster.tasks(seenBy: node).first?.state == "lost")
            try await expect("nodes", "resume", "nobody", code: 1, "there is no node nobody")
            try await expect("nodes", "resume", node.name, code: 0, "accepts tasks again")
            try await expect("health", code: 0, "healthy: Work can start")
        }
    }

    @Test func `a drain names a task whose checkpoint cannot be stored, and leaves it running`()
        async throws
    {
        try await TestCluster.run(of: 2) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            let id = try await shell.run(
                #"""
                client run -d --name job --checkpoint ckpt --checkpoint-every 1s sh -c 'truncate -s 2T ckpt/a; sleep 3600'
                await sh -c 'client status job | grep -q "^Warning: .*too large"'
                """#)
            let name = try #require(try await shell.node.status(of: id).node)
            let other = try #require(cluster.nodes.first { $0.name != name })
            let result = try await other.client("nodes", "drain", name, "--deadline", "0")
            #expect(result.code == 1, "\(result.errors)")
            #expect(result.errors.contains("task \(id): the folder is too large"))
            #expect(!result.errors.contains("may not run again"))
            #expect(try await shell.node.status(of: id).attempts.map(\.state) == ["running"])
            let forced = try await other.client(
                "nodes", "drain", name, "--deadline", "0", "--force")
            #expect(forced.code == 0, "\(forced.errors)")
        }
    }
}
