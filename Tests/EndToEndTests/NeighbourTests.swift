import Foundation
import TestSupport
import Testing

/// A misbehaving task harms only itself, on a node with a small disk and little memory.
@Suite(.needsCore, .needsContainers, .timeLimit(.minutes(30)))
struct NeighbourTests {
    private func onSmallNode(
        options: [[String]], _ body: (TestCluster, UserShell, MountPoint) async throws -> Void
    ) async throws {
        let mount = MountPoint()
        defer { mount.remove() }
        try await TestCluster.run(
            of: options.count,
            ownOptions: Dictionary(uniqueKeysWithValues: zip(0..., options)),
            preparing: { try mount.make(at: $0.nodes[0].dataDirectory, megabytes: 300) },
            afterwards: { mount.remove() }
        ) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0],
                variables: ["SHARED": cluster.shared.path])
            try await body(cluster, shell, mount)
        }
    }

    @Test(.slow) func `hogs of the disk and of the memory fail, and all other tasks complete`()
        async throws
    {
        try await onSmallNode(options: [["--memory", "600M"]]) { _, shell, _ in
            try await shell.run(
                #"""
                # Larger than any process of the hog, and well below the third that would make the hog give way.
                steady=$(client run -d -v "$SHARED:/shared" perl -e '$| = 1; vec($x, 120 << 20, 8) = 1;
                    until (-e "/shared/end") { print ++$n, "\n"; select undef, undef, undef, 0.02 }
                    print "last $n\n"')
                await logged $steady 1
                (until [ -e "$SHARED/end" ]; do
                    [ "$(client run --here sh -c 'seq 2000 | tee out' | cksum)" = "$(seq 2000 | cksum)" ]
                done) &
                ordinary=$!
                trap 'touch "$SHARED/end"' EXIT
                mkdir ../hog; cd ../hog
                for file in /tmp/big big; do
                    exits 137 client run --here sh -c "cat /dev/zero >$file; sleep 1000"
                    said 'disk was nearly full'
                    client run true
                done
                exits 137 client run sh -c 'for i in $(seq 12); do
                    perl -e "vec(\$x, 50 << 20, 8) = 1; sleep 1000" & done; wait'
                said 'out of memory'
                touch "$SHARED/end"
                wait $ordinary
                client wait $steady
                client logs $steady >log
                count=$(sed -n 's/last //p' log)
                [ "$(cat log)" = "$(seq $count; echo last $count)" ]
                [ $(client list -a -o name --state failed | wc -l) = 3 ]
                """#)
        }
    }

    @Test func `a task displaced by a reservation runs again afterwards`() async throws {
        try await onSmallNode(options: [["--memory", "600M"]]) { _, shell, _ in
            try await shell.run(
                #"""
                hold='$| = 1; sub await { select undef, undef, undef, 0.05 until -e "/shared/$_[0]" }
                    print "up\n"; await $ARGV[0]; vec($x, $ARGV[1] << 20, 8) = 1; print "full\n"; await "end"'
                plain=$(client run -d -v "$SHARED:/shared" perl -e "$hold" one 200)
                named=$(client run -d -v "$SHARED:/shared" --memory 500M perl -e "$hold" two 450)
                await logged $named up
                touch "$SHARED/one"; await logged $plain full
                touch "$SHARED/two"; await logged $named full
                await sh -c "client why $plain | grep -q 'gave way'"
                touch "$SHARED/end"
                client wait $plain $named
                client status $plain | grep 'give way'
                """#)
        }
    }

    @Test func `output that a full disk refused is reported through any node`() async throws {
        try await onSmallNode(options: [[], ["--no-tasks"]]) { cluster, shell, mount in
            let far = shell.through(cluster.nodes[1])
            async let attached = far.run(
                #"""
                exits 125 client run --name loud -v "$SHARED:/shared" sh -c '
                    await() { until [ -e /shared/$1 ]; do sleep 0.05; done; }
                    echo up; await go; seq 20000; touch /shared/sent; await end; echo last' >/dev/null
                said 'output is missing here'
                """#)
            try await shell.run("await logged loud up")
            try mount.fill()
            try await shell.run(#"touch "$SHARED/go"; await test -e "$SHARED/sent""#)
            try mount.empty()
            try await shell.run(#"touch "$SHARED/end""#)
            _ = try await attached
            for reader in [shell, far] {
                try await reader.run("client logs loud 2>&1 | grep 'output is missing here'")
            }
        }
    }
}
