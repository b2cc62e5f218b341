import Foundation
import TestSupport
import Testing

/// Tests that a pipe reaches a program that reads it, and keeps what the program does not read.
///
/// The scripts are the functions of `Tests/Scenarios/Input/checks`.
@Suite(.sharesCore, .needsContainers, .needs("python3"), .timeLimit(.minutes(30)))
struct OfferedInputTests {
    private static let scenarios = ["Home", "Input"]

    @Test func `a task reads its input as in the shell`() async throws {
        try await TestCluster.run(of: 2) {
            try await $0.play(
                [
                    "reaches_a_reader", "consumes_only_what_was_read",
                    "restarts_unless_it_has_read", "hears_the_signal_first",
                ],
                of: Self.scenarios)
        }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle))
    func `a rootless node takes the input too`() async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(of: 1, user: try TestUser(.withOthers, in: folder)) {
                try await $0.play(["consumes_only_what_was_read"], of: Self.scenarios)
            }
        }
    }

    @Test func `a restart of the daemon loses no input`() async throws {
        try await TestCluster.run(of: 3) { cluster in
            let (node, witness) = (cluster.nodes[2], cluster.nodes[1])
            async let played: Void = cluster.play(
                ["outlasts_the_daemon"], of: Self.scenarios, ["NODE": node.name])
            try await eventually("the task has read a line") {
                try await witness.client("logs", "reader").output == "1\n"
            }
            await node.kill()
            try await node.start(["start"])
            try await eventually("the task goes on") {
                try await witness.client("exec", "reader", "touch", "/tmp/go").code == 0
            }
            try Data().write(to: cluster.folder.appendingPathComponent("outlasts_the_daemon/go"))
            try await played
        }
    }
}
