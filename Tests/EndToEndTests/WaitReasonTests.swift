import Foundation
import TestSupport
import Testing

/// `run`, `status` and `why` agree on why a task waits.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct WaitReasonTests {
    /// A scenario that runs a task with these options, and expects `run`, `status` and `why` each
    /// to print all of `words`.
    ///
    /// `client run` must still be waiting when the script ends. A caller may append commands that
    /// let the task start.
    private static func agree(_ name: String, _ options: String, on words: String...)
        -> FileScenario
    {
        let patterns = words.map { "\"\($0)\"" }.joined(separator: " ")
        return FileScenario(
            name,
            """
            client run --name \(name) \(options) true 2>errors &
            trap "kill -9 $! || true" EXIT
            for words in \(patterns); do
                await grep -q -e "$words" errors
                client status \(name) | grep -e "$words"
                client why \(name) | grep -e "$words"
            done
            kill -0 $!
            """)
    }

    @Test func `the commands agree, also when the bootstrap node of two is lost`() async throws {
        try await TestCluster.run(
            of: 2, options: TestCluster.shortLease,
            ownOptions: [0: ["--no-tasks"], 1: ["--cpus", "1"]]
        ) {
            cluster in
            let survivor = UserShell(
                folder: cluster.folder.appendingPathComponent("operator"), node: cluster.nodes[1])
            try await survivor.run(
                "await logged $(client run -d --name busy --cpus 1 sh -c 'echo up; sleep 600') up")
            await FileScenario.run(
                [
                    Self.agree(
                        "label", "--constraint a=b", on: "no node has this label", "--label a=b"),
                    Self.agree(
                        "size", "--cpus 99", on: "no available node has 99 cores", "request less"),
                    Self.agree("room", "--cpus 1", on: "no node has room", "add a node"),
                    Self.agree("parent", "--after busy", on: "waits for task .* to succeed"),
                    Self.agree("later", "--at +1h", on: "waits until", "about 59 min"),
                ], in: cluster)

            await cluster.nodes[0].kill()
            let recover = "daemon recover-lock --data-dir \(cluster.nodes[1].dataDirectory.path)"
            try await survivor.run(
                Self.agree("quorum", "--ack 1", on: "lock quorum", "permanently lost.*recover-lock")
                    .script
                        + """

                        await sh -c 'client status busy | grep "paused since"'
                        await sh -c '\(recover) >recovered'
                        grep 'no task starts for [0-9]* s' recovered
                        await client exec busy true
                        client list --name busy -o json | jq -e '.[0].attempt == 1'
                        """)
        }
    }
}
