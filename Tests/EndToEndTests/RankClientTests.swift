import Foundation
import TestSupport
import Testing

/// Tasks on several nodes as the client shows them, with real daemons.
@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30)), .needsContainers)
struct RankClientTests {
    private static let prelude = #"""
        api() { curl -sf --unix-socket "$DATA/api.sock" "http://localhost/v1/$1"; }

        """#

    @Test func `ranks look like one task to every command`() async throws {
        let api = LoopbackAddresses.draw(1)[0]
        let options = ["--allow-host-network"]
        try await TestCluster.run(of: 3, options: options, ownOptions: [0: ["--api", api]]) {
            cluster in
            let observer = shell("observer", in: cluster)
            // Turn off shell tracing: the background client outlives this shell, and a trace
            // written to the closed pipe would kill it.
            try await observer.run("set +x; client events -o json >events 2>&1 & echo $! >pid")
            for (number, scenario) in RankScenarios.all.enumerated() {
                var shell = shell("user\(number)", in: cluster)
                shell.variables["API"] = api
                await #expect(throws: Never.self, "\(scenario.name)") {
                    try await shell.run(Self.prelude + scenario.script)
                }
            }
            // Every ID in the events and in the audit log is that of a listed task.
            try await observer.run(
                #"""
                kill $(cat pid)
                client list -o name >known
                grep -oP '"id":"\K[0-9a-f-]{36}' events >seen
                grep -oP ' task=\K[0-9a-f-]{36}' "$DATA.log" >>seen
                exits 1 grep -vFf known seen
                """#)
        }
    }

    @Test(.slow) func `an attached run outlasts a restart of its node and the loss of a rank`()
        async throws
    {
        try await TestCluster.run(
            of: 4, options: TestCluster.shortLease + ["--allow-host-network"],
            ownOptions: [0: ["--no-tasks"]]
        ) { cluster in
            let shell = shell("user", in: cluster)
            try await eventually("the lock has three voters") {
                try await cluster.members(seenBy: cluster.nodes[0]).count(where: \.voter) >= 3
            }
            try await shell.run(
                #"""
                job='gate() { until [ -e /s/$1 ]; do sleep 0.1; done; }; me=$MAGPIE_RANK/$MAGPIE_FENCING_TOKEN
                    printf "up $me\nhalf "; gate more; echo $me; gate end; echo end $me'
                (set +e; client run --name job --nodes 2 -v "$SHARED:/s" sh -c "$job"; echo $? >code) >out 2>err &
                await grep -q 'up 0' out; await grep -q 'up 1' out
                """#)
            await cluster.nodes[0].kill()
            try await shell.run(#"touch "$SHARED/more""#)
            try await cluster.nodes[0].start(["start"])
            let name = try await shell.run(
                #"""
                await grep -q '^half 0' out; await grep -q '^half 1' out
                holder() { client status job | sed '1,/^RANK/d' | grep -oP '^1 +running +- +\Knode.'; }
                await holder
                """#)
            try await #require(cluster.nodes.first { $0.name == name }).kill()
            try await shell.run(
                #"""
                await sh -c "client status job | sed '1,/^RANK/d' | grep '^1  *running' | grep -qv \#(name)"
                touch "$SHARED/end"
                await test -s code; cat err out; holds code 0
                [ "$(grep -c '^up 1' out)" -ge 2 ]
                [ "$(tail -n 6 out | grep -c ^end)" = 2 ]
                [ -z "$(grep / out | sort | uniq -d)" ]
                """#)
        }
    }

    private func shell(_ name: String, in cluster: TestCluster) -> UserShell {
        UserShell(
            folder: cluster.folder.appendingPathComponent(name), node: cluster.nodes[0],
            variables: ["SHARED": cluster.shared.path, "DATA": cluster.nodes[0].dataDirectory.path])
    }
}
