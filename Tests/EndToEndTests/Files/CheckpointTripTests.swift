import ControlAPI
import Foundation
import TestSupport
import Testing

/// Checkpoints save a long task's progress; `Scripts/trials/checkpoint` tests a real training loop.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct CheckpointTripTests {
    /// Creates a job that appends "run" to its checkpoint when an attempt starts, and "stop" on
    /// SIGTERM.
    private static let job = #"""
        cat >job <<'END'
        #!/bin/sh
        trap 'printf "stop " >>ckpt/words; exit 0' TERM
        echo "found $(cat ckpt/words 2>/dev/null)."
        printf 'run ' >>ckpt/words
        sleep 600 & wait
        END
        chmod +x job

        """#

    private static let helpers = #"""
        saved() { [ "$(client cp "$1:ckpt/words" - 2>"$OWN/errors")" = "$2" ] && said 'from the checkpoint'; }
        recorded() { client status "$1" | grep -q '^Newest: .* ago)' && saved "$@"; }

        """#

    @Test func `a job survives a drain, node loss, cancel and retry without losing progress`()
        async throws
    {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            var shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            let id = try await shell.run(
                Self.job + Self.helpers + #"""
                    client run -d --name job --here --checkpoint /work/ckpt --checkpoint-every 1s ./job
                    await recorded job 'run '
                    """#)
            let drained = try #require(try await shell.node.status(of: id).node)
            try await shell.run(
                Self.helpers + #"""
                    client nodes drain --deadline 0s \#(drained)
                    await logged job 'found run stop .'
                    await recorded job 'run stop run '
                    client status job | grep '^Began: *attempt 2 from the checkpoint of '
                    """#)
            let second = try await shell.node.status(of: id).node
            let lost = try #require(cluster.nodes.first { $0.name == second })
            shell.node = try #require(cluster.nodes.first { $0.name == drained })
            try await shell.run(Self.helpers + "await recorded job 'run stop run '")
            await lost.kill()
            try await shell.run(
                Self.helpers + #"""
                    client cp job:ckpt .; holds ckpt/words 'run stop run '
                    await logged job 'found run stop run .'
                    await recorded job 'run stop run run '
                    client cancel job; exits 143 client wait job
                    resumed=$(client retry job); fresh=$(client retry --fresh \#(id))
                    await logged "$resumed" 'found run stop run run stop .'
                    await logged "$fresh" 'found .'
                    client cancel "$resumed" "$fresh"
                    """#)
            let status = try await shell.node.status(of: id)
            #expect(status.checkpoint?.final == true && status.checkpoint?.ageSeconds != nil)
            #expect(status.attempts.map { $0.began?.checkpoint != nil } == [false, true, true])
        }
    }

    private static let onOneNode = #"""
        exits 124 client run --name slow --here --checkpoint ckpt --timeout 3s --restart on-failure:1 ./job
        said 'attempt 2 began from the checkpoint'
        holds ckpt/words 'run stop run stop '
        [ "$(client run --upload-from slow:ckpt --after-any slow cat ckpt/words)" = 'run stop run stop ' ]

        count='echo x >>ckpt/n; [ "$(wc -l <ckpt/n)" -ge "$MAGPIE_ARRAY_INDEX" ]'
        array=$(client run -d --array 1-3 --checkpoint ckpt sh -c "$count")
        exits 1 client wait "$array"
        exits 1 client wait "$(client retry --fresh "${array}_2")"
        again=$(client retry "$array"); exits 1 client wait "$again"
        [ "$(client cp "${again}_2:ckpt/n" - | wc -l)" = 2 ]
        client wait "$(client retry "$again")"

        exits 0 client run --name lazy --checkpoint other true
        said 'checkpoint was not stored: the folder is missing or empty'
        client status lazy | grep '^Warning: .*missing or empty'
        client run -d --name idle --array 4 --checkpoint ckpt --checkpoint-every 1s sh -c 'rmdir ckpt; touch ckpt; sleep 600'
        await sh -c 'client status idle | grep "^Warning: .*member 4: the path is not a folder"'
        client cancel idle
        exits 125 client run --checkpoint /tmp/ckpt true; said '--checkpoint: /tmp/ckpt is outside'
        exits 125 client run --checkpoint a --array 1-4 --chunk 2 true; said 'omit --chunk'
        exits 125 client run --checkpoint-every 1m true; said 'add --checkpoint DIR'
        exits 125 client run --checkpoint a/b --tmpfs /work/a true; said 'lies in the mount'
        """#

    @Test func `timeouts, children, members and warnings on one node`() async throws {
        try await TestCluster.run(of: 1) { cluster in
            let node = cluster.nodes[0]
            try await UserShell(folder: cluster.folder.appendingPathComponent("user"), node: node)
                .run(Self.job + Self.onOneNode)
            let samples = try await node.metrics().samples
            #expect(samples[#"magpie_checkpoints_total{result="empty"}"#] ?? 0 >= 1)
            #expect(samples["magpie_checkpoint_store_seconds_count"] ?? 0 >= 2)
        }
    }
}
