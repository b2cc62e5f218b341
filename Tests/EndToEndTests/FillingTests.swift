import Foundation
import TestSupport
import Testing

/// Real nodes with 2 cores and 1 GiB fill up with tasks that request no resources.
@Suite(.needsCore, .needsContainers, .timeLimit(.minutes(30)))
struct FillingTests {
    private func run(_ script: String) async throws {
        try await TestCluster.run(of: 1, options: ["--memory", "1G"]) { cluster in
            try await UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0],
                variables: ["SHARED": cluster.shared.path]
            ).run(script)
        }
    }

    @Test(.slow) func `twelve members of 150 MiB all complete`() async throws {
        try await run("client run --array 1-12 perl -e 'vec($x, 150 << 20, 8) = 1; sleep 6'")
    }

    /// The two tasks allocate their memory only once both are running, so the node's measurements
    /// do not keep it from starting the second.
    @Test(arguments: ["on-node-loss", "never"])
    func `a task killed for its node's lack of memory restarts, if it may`(restart: String)
        async throws
    {
        try await run(
            """
            script='$| = 1; print "up\\n"; sleep 1 until -e "/s/go"; vec($x, 550 << 20, 8) = 1;
                sleep 1 until -e "/s/end"'
            submit() { client run -d --restart \(restart) -v "$SHARED:/s" perl -e "$script"; }
            a=$(submit); b=$(submit)
            await logged $a up; await logged $b up
            touch "$SHARED/go"
            await sh -c "{ client status $a; client status $b; } | grep 'give way'"
            touch "$SHARED/end"
            exits \(restart == "never" ? 137 : 0) client wait $a $b
            """)
    }

    @Test func `two head jobs on two cores do not block their children`() async throws {
        try await run(
            """
            client run --array 1-2 --with-client -v "$SHARED:/s" sh -c 'touch /s/$MAGPIE_ARRAY_INDEX
                until [ -e /s/1 -a -e /s/2 ]; do sleep 1; done; client run true'
            """)
    }
}
