import Foundation
import TestSupport
import Testing

/// A submitter's limit that an admin sets on one node is enforced on the other node too.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct SubmitterLimitTests {
    @Test func `limits hold tasks back, refuse submissions, and outlast a restart`() async throws {
        try await TestCluster.run(of: 2, ownOptions: [0: ["--no-tasks"], 1: ["--cpus", "4"]]) {
            cluster in
            let admin = UserShell(
                folder: cluster.folder.appendingPathComponent("admin"), node: cluster.nodes[0])
            try await admin.run(
                """
                exits 0 client limits set root --cpus 1 --tasks 3
                [ ! -s "$OWN/errors" ]
                exits 0 client limits set --default --memory 1G
                exits 0 client limits set no-such-user --gpus 1; said 'warning: .* knows no user'
                exits 1 client limits set root --memory 128; said 'give a unit'
                exits 1 client limits set root --gpus many; said 'not a count'
                exits 64 client limits set root --default --gpus 1
                """)
            let worker = admin.through(cluster.nodes[1])
            try await worker.run("await sh -c 'client limits | grep no-such-user'")
            await cluster.nodes[1].stop()
            try await cluster.nodes[1].start(["start"])
            try await worker.run(
                """
                await logged $(client run -d --cpus 1 --timeout 1h sh -c 'echo up; sleep 600') up
                client run -d --name held --cpus 1 true
                client why held | grep 'put root over the limit of 1 core'
                client why held | grep -E 'Time left: +about (5.|60) min'
                client limits | grep -E '^root +0/- +1/1 +64M/1G .default. +2/3$'
                exits 0 client run -d --cpus 2 true; said 'alone is over the limit of 1 core'
                exits 125 client run -d true; said 'over the limit of 3 unfinished tasks'
                exits 1 client schedule add yearly --cron @yearly true; said 'schedule would put'
                exits 0 client limits set root --tasks 1; said 'root has 3 unfinished tasks'
                exits 0 client limits set --default --tasks 2; [ ! -s "$OWN/errors" ]
                client limits --json | grep '"own"'
                """)
            try await admin.run(
                """
                client limits unset root --cpus
                client wait held
                client limits unset root
                exits 1 client limits unset root; said 'no such limit'
                """)
            let log = try String(
                contentsOfFile: cluster.nodes[0].dataDirectory.path + ".log", encoding: .utf8)
            #expect(log.contains(/action=limits.change result=ok .*submitter=root cpus=1 tasks=3/))
        }
    }
}
