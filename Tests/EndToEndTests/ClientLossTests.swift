import Foundation
import Glibc
import Subprocess
import SystemPackage
import TestSupport
import Testing

/// What becomes of tasks whose client loses its node, or its terminal, at the wrong moment.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct ClientLossTests {
    @Test func `a task accepted before its node restarted is not resubmitted`()
        async throws
    {
        try await TestCluster.run(of: 2) { cluster in
            let (node, other) = (cluster.nodes[0], cluster.nodes[1])
            // Freeze the other node. The submission waits for a copy on a second disk, so it is
            // still unanswered when its own node restarts.
            await other.signal(SIGSTOP)
            async let submission = node.client("run", "-d", "true")
            try await eventually("the task is there") {
                try await !cluster.tasks(seenBy: node).isEmpty
            }
            await node.stop()
            try await node.start(["start"])
            let reply = try await submission
            await other.signal(SIGCONT)
            #expect(reply.code == 0, "\(reply.errors)")
            let tasks = try await cluster.tasks(seenBy: node)
            #expect(tasks.count == 1)
            #expect(reply.output == tasks.map { "\($0.id)\n" }.joined())
        }
    }

    @Test func `ending the client while its node restarts ends the task`() async throws {
        try await TestCluster.run(of: 2) { cluster in
            let node = cluster.nodes[0]
            let script = "trap 'exit 7' TERM; echo up; while :; do sleep 0.05; done"
            let end = try await Program.watchClient(
                ["run", "sh", "-c", script], of: node,
                errors: cluster.folder.appendingPathComponent("errors")
            ) { _, id in
                await node.stop()
                kill(id, SIGTERM)
                try await node.start(["start"])
            }
            #expect(end.code == 7, "\(end.errors)")
            #expect(try await cluster.tasks(seenBy: node).map(\.state) == ["failed"])
        }
    }

    @Test func `a terminal that is closed ends the task that writes to it`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            var (far, near): (Int32, Int32) = (-1, -1)
            try #require(openpty(&far, &near, nil, nil, nil) == 0)
            try #require(fcntl(far, F_SETFL, O_NONBLOCK) == 0)
            // Other tests' child processes must not keep the terminal open.
            try #require(fcntl(far, F_SETFD, FD_CLOEXEC) == 0)
            // This is not the client's controlling terminal, so closing it sends no SIGHUP.
            async let client = TerminationStatus.ofClient(
                ["run", "sh", "-c", "trap 'exit 7' HUP; while :; do echo x; sleep 0.05; done"],
                of: node, writingTo: FileDescriptor(rawValue: near))
            do {
                try await eventually("the task writes") {
                    var byte: UInt8 = 0
                    return read(far, &byte, 1) == 1
                }
            } catch {
                close(far)
                throw error
            }
            close(far)
            #expect(try await client.shellCode == 128 + SIGHUP)
            try await eventually("the task ends") {
                try await cluster.tasks(seenBy: node).map(\.state) == ["failed"]
            }
        }
    }
}

extension TerminationStatus {
    /// Runs the client with `output` as its stdout, and returns its exit status; closes `output`.
    fileprivate static func ofClient(
        _ arguments: [String], of node: TestNode, writingTo output: FileDescriptor
    ) async throws -> TerminationStatus {
        let overrides = node.environment.map { (Environment.Key(stringLiteral: $0), Optional($1)) }
        return try await Subprocess.run(
            .path(Program.path("client")), arguments: Arguments(arguments),
            environment: .inherit.updating(Dictionary(uniqueKeysWithValues: overrides)),
            input: .none, output: .fileDescriptor(output, closeAfterSpawningProcess: true),
            error: .discarded
        ).terminationStatus
    }
}
