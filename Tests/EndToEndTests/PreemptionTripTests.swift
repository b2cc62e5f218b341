import Foundation
import TestSupport
import Testing

/// A preempted task resumes from its checkpoint, and room is kept for a large task.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct PreemptionTripTests {
    @Test func `a preempted task saves its state, says so, and runs again`() async throws {
        try await TestCluster.run(of: 2, ownOptions: [0: ["--no-tasks"], 1: ["--cpus", "2"]]) {
            cluster in
            let worker = cluster.nodes[1]
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            let urgent = try await shell.run(
                #"""
                exits 125 client run --preemptible --restart never true; said 'able to run again'
                exits 125 client run --preemptible -i true; said 'standard input'
                exits 1 client schedule add x --cron @yearly --preemptible true; said 'omit --preemptible'
                job='[ -e ckpt/state ] && exec cat ckpt/state
                    trap "echo saved >ckpt/state; exit 0" TERM; echo up; sleep 600 & wait'
                client run --name cheap --preemptible --max-attempts 1 --cpus 2 --checkpoint ckpt \
                    sh -c "$job" >attached 2>&1 &
                attached=$!
                await grep -q up attached
                urgent=$(client run -d --priority 5 --cpus 1 --timeout 1h sh -c 'echo up; sleep 600')
                await logged "$urgent" up
                await grep -q "the task was preempted for $urgent" attached
                await sh -c "client why cheap | grep -q 'preempted for $urgent'"
                client events cheap | grep -q " preempted  attempt=1 .*(preempted for $urgent)"

                client run -d --name small --priority -1 --cpus 1 true >/dev/null
                await sh -c "client status small | grep -q 'room is kept on \#(worker.name) for task'"
                client why cheap | grep -q 'room is kept on \#(worker.name)'
                client why cheap | grep -q '^Time left: '
                client run --priority -1 --cpus 1 --timeout 1m true

                client cancel "$urgent" >/dev/null
                wait $attached
                grep -qx saved attached
                client wait small >/dev/null
                echo "$urgent"
                """#)
            let samples = try await worker.metrics().samples
            #expect(samples[#"magpie_preemptions_total{reason="priority"}"#] == 1)
            let log = try String(
                contentsOfFile: worker.dataDirectory.path + ".log", encoding: .utf8)
            let line = log.split(separator: "\n").first { $0.contains("action=tasks.preempt") }
            #expect(line?.contains("for=\(urgent) reason=priority") == true)
        }
    }
}
