import Foundation
import TestSupport
import Testing

/// The client's output, and its behaviour when it cannot write that output.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct ClientOutputTests {
    /// Runs a script in which `client` is the built client program, connected to `node`.
    private func shell(_ script: String, _ node: TestNode) async throws -> ProgramResult {
        try await Program.run(
            "/bin/sh", ["-c", "PATH=\(Program.folder.path):$PATH; \(script)"],
            environment: node.environment)
    }

    private func submit(_ words: [String], to node: TestNode) async throws -> String {
        let reply = try await node.client(["run", "-d"] + words)
        try #require(reply.code == 0, "\(reply.errors)")
        return reply.output.trimmingCharacters(in: .newlines)
    }

    @Test func `a task whose output can't be written ends as on SIGHUP`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let loop = "sh -c 'while echo x; do sleep 0.1; done'"
            for (name, script, code) in [
                ("pipe", "client run --name pipe \(loop) | head -1", 129),
                ("nohup", "trap '' HUP; client run --name nohup \(loop) | head -1", 129),
                ("again", "client run --name again --restart always \(loop) | head -1", 143),
                ("full", "client run --name full \(loop) >/dev/full", 129),
            ] {
                _ = try await shell(script, node)
                #expect(try await node.client("wait", "--name", name).code == code, "\(name)")
            }
        }
    }

    @Test func `every command names a write error`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let id = try await submit(["sh", "-c", "echo hi; exec sleep 300"], to: node)
            try await eventually("it has written") {
                try await node.client("logs", id).output != ""
            }
            let daemon = "daemon token list --data-dir \(node.dataDirectory.path)"
            for (command, code) in [
                ("client run echo hi", 125), ("client run -d true", 125),
                ("client exec \(id) echo hi", 125), ("client logs \(id)", 1),
                ("client logs -f \(id)", 1), ("client list", 1), ("client status -o json \(id)", 1),
                ("client events -f \(id)", 1), ("client stats -f", 1), ("client --help", 1),
                (daemon, 1),
            ] {
                let result = try await shell("\(command) >/dev/full", node)
                #expect(result.code == code, "\(command)")
                #expect(
                    result.errors.contains("can't write to standard output: No space left"),
                    "\(command): \(result.errors)")
            }
            #expect(try await cluster.tasks(seenBy: node).first { $0.id == id }?.state == "running")
            let hint = try await node.client("exec", id, "echo a | wc -c")
            #expect(hint.errors.contains("client exec \(id) sh -c 'echo a | wc -c'"))
        }
    }

    @Test func `users' text is escaped, except in a task's output`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let text = "\u{1B}[31m\r\u{9B}\u{202E}"
            #expect(try await node.client("run", "printf", text).output == text)
            let id = try await submit([text], to: node)
            for words in [
                ["wait", id], ["list"], ["list", "-o", "wide"], ["status", id], ["events", id],
                ["status", "-o", "json", id], ["events", "-o", "json", id], ["status", text],
                ["list", "--\(text)"],
            ] {
                let result = try await node.client(words)
                let shown = result.output + result.errors
                #expect(shown.contains(#"[31m\r\u009b\u202e"#), "\(words): \(shown)")
                #expect(!shown.utf8.contains(0x1B) && !shown.utf8.contains(0x0D), "\(words)")
            }
            let hint = try await node.client("run", "echo a | wc -c")
            #expect(hint.code == 127)
            #expect(hint.errors.contains("command not found"))
            #expect(hint.errors.contains("client run sh -c 'echo a | wc -c'"))
        }
    }

    @Test func `text is in local time, and JSON in UTC`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let id = try await submit(["echo", "hi"], to: node)
            _ = try await node.client("wait", id)
            func client(_ words: String) async throws -> String {
                try await shell("export TZ=JST-9; client \(words)", node).output
            }
            for words in ["list", "status -o wide \(id)", "events \(id)", "logs -t \(id)"] {
                let shown = try await client(words)
                #expect(shown.contains("+09:00") && !shown.contains("Z"), "\(shown)")
            }
            #expect(try await !client("status -o json \(id)").contains("+09:00"))
            // A time without a zone is read as local time (UTC+9 here). Read as UTC, the same
            // digits mean nine hours later, which is after all output.
            let local = try await client("logs -t \(id)").prefix(19)
            #expect(try await client("logs --since \(local) \(id)") == "hi\n")
            #expect(try await client("logs --since \(local)Z \(id)") == "")
        }
    }
}
