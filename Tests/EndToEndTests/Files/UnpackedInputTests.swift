import Foundation
import TestSupport
import Testing

/// A node's cache of unpacked trees, with a real daemon.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct UnpackedInputTests {
    @Test(.slow) func `a daemon that is killed while it unpacks gives the next tasks whole inputs`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: node,
                variables: ["CACHE": node.dataDirectory.path + "/unpacked"])
            try await shell.run(
                """
                mkdir data; seq 10000 | split -a 5 -d -l 1 - data/
                client run -d --name first --upload data sh -c 'cat data/* | wc -l'
                set +x
                until ls "$CACHE"/*/trash/*/root/data/00000 >/dev/null 2>&1 ||
                    ls "$CACHE"/*/*/record >/dev/null 2>&1; do :; done
                """)
            await node.kill()
            try await node.start(["start"])
            try await shell.run(
                """
                client wait first; logged first 10000
                client run --array 1-4 --upload data sh -c 'cat data/* | wc -l; rm data/0000*' >out
                [ "$(grep -cx 10000 out)" = 4 ]
                """)
            let samples = try await node.metrics().samples
            #expect(samples["magpie_unpacked_trees"] == 1)
            #expect(samples[#"magpie_unpacked_events_total{event="hit"}"#] ?? 0 >= 4)
            #expect(samples["magpie_unpacked_bytes"] ?? 0 > 10_000)
        }
    }
}
