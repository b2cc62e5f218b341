import Foundation
import TestSupport
import Testing

/// `health`, `run`, `status` and `why` report on the whole cluster, whichever node is asked.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct ClusterAnswerTests {
    private func shell(at node: TestNode, in cluster: TestCluster) -> UserShell {
        UserShell(folder: cluster.folder.appendingPathComponent("operator"), node: node)
    }

    @Test func `another node's full disk and its rules are known everywhere`() async throws {
        let mount = MountPoint()
        defer { mount.remove() }
        try await TestCluster.run(
            of: 2, ownOptions: [0: ["--allow-host-network"]],
            preparing: { try mount.make(at: $0.nodes[1].dataDirectory, megabytes: 160) },
            afterwards: { mount.remove() }
        ) { cluster in
            for node in cluster.nodes {
                try await shell(at: node, in: cluster).run(
                    """
                    id=$(client run -d -v /srv:/v --network host true 2>run)
                    client status "$id" >status
                    client why "$id" >why
                    for file in run status why; do
                        grep 'node1 does not allow the volume /srv.*node2 .*host networking' $file
                        grep 'restart node1 with --allow-volume /srv' $file
                    done
                    """)
            }
            try mount.fill()
            let operatorShell = shell(at: cluster.nodes[0], in: cluster)
            try await operatorShell.run(
                """
                await sh -c 'client health | grep "node node2 can.t write to its data directory"'
                exits 1 client health >health
                grep -x 'unhealthy: Work can start on 1 of 2 nodes.' health
                client nodes | grep 'node2 .* disk_failing'
                """)
            try mount.empty()
            try await operatorShell.run("await client health")
        }
    }

    @Test func `why, status and wait show the last lines of a failed task or member`() async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            try await shell(at: cluster.nodes[0], in: cluster).run(
                """
                script='seq 50; i=${MAGPIE_ARRAY_INDEX:-2}; seq -f %9g 30000 | tr "\\n" "\\r" >&2
                    echo "Error $i"; [ $i = 1 ]'
                for options in '' '--array 1-3' '--array 1-3 --chunk 3'; do
                    id=$(client run -d $options sh -c "$script")
                    exits 1 client wait "$id" >out
                    holds out failed; said '^  Error 2$'; said '^ +30000$'
                    for command in status why; do
                        exits 0 client $command "$id"; said '^  Error 2$'
                        [ "$(grep -c '^  ' "$OWN/errors")" = 10 ]
                        exits 0 client $command -o json "$id"; holds "$OWN/errors" ''
                    done
                done
                id=$(client run -d sh -c 'printf "start%0400000d Error" 0; exit 1')
                exits 1 client wait "$id"; said '^  start0+…0+ Error$'
                exits 0 client wait "$(client run -d echo fine)"; holds "$OWN/errors" ''
                """)
        }
    }

    @Test func `a restart without an option warns, and health names the difference`() async throws {
        try await TestCluster.run(of: 2, ownOptions: [0: ["--retain", "30d"]]) { cluster in
            let node = cluster.nodes[1]
            let operatorShell = shell(at: cluster.nodes[0], in: cluster)
            let directory = node.dataDirectory.path
            await node.stop()
            try await node.start(["start", "--retain", "720h"])
            try await operatorShell.run(
                """
                agree() { client health >health && ! grep -E 'differ|not answering' health; }
                await agree
                exits 1 grep 'lacks options' \(directory).log
                """)
            await node.stop()
            try await node.start(["start"])
            try await operatorShell.run(
                """
                await grep 'lacks options that the last one had: --retain 720h (' \(directory).log
                await sh -c 'client health >health &&
                    grep "^note: .* --retain: 30d on node node1; the default on node node2" health'
                await sh -c 'client health -o json | grep "option. *: *.retain"'
                """)
        }
    }

    @Test func `the only backup is restored, and the advice brings it back to work`() async throws {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            let node = cluster.nodes[1]
            let operatorShell = shell(at: node, in: cluster)
            try await operatorShell.run("await sh -c 'client health | grep \"3 of 3 voters\"'")
            for node in cluster.nodes { await node.stop() }
            try await node.purge()
            let directory = node.dataDirectory.path
            try await operatorShell.run(
                """
                tar -C \(directory) -cf backup.tar .
                mv \(directory) \(directory).old
                mkdir -m 700 \(directory) && tar -C \(directory) -xf backup.tar
                """)
            try await node.start(["start"])
            try await operatorShell.run(
                """
                await sh -c 'client health | grep "nodes node1, node3 are"'
                exits 1 client health >health
                grep 'can no longer vote' health
                grep 'daemon recover-lock' health
                exits 1 grep -E 'leave|empty|evict' health
                await daemon recover-lock --data-dir \(directory)
                client run --ack 1 true
                """)
        }
    }
}
