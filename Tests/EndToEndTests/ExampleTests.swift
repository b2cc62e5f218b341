import Foundation
import TestSupport
import Testing

/// Runs the examples that need only a cluster; `Scripts/trials/snakemake` runs the Snakemake one.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct ExampleTests {
    @Test func `the sweep and the pipeline give their results`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0],
                variables: ["EXAMPLES": Checkout.path("Examples")])
            let sweep = try await shell.run(
                #"cp -r "$EXAMPLES/Sweep" . && Sweep/run && holds Sweep/results/2.txt 0.500"#)
            let lines = sweep.split(separator: "\n")
            #expect(lines.count == 6)
            #expect(lines.prefix(3) == ["1.5\t0.333", "2.0\t0.500", "2.5\t0.600"])
            let report = try await shell.run(
                #"cp -r "$EXAMPLES/Pipeline" . && Pipeline/run && cat Pipeline/report.txt"#)
            #expect(report == "1229 primes\n1229 primes")
        }
    }
}
