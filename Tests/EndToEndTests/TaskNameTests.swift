import Foundation
import TestSupport
import Testing

/// Commands that are given a task's name in place of its ID.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct TaskNameTests {
    @Test func `every command takes a name, and none changes a task by an ambiguous one`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0])
            try await shell.run(TaskNameTests.script)
        }
    }

    private static let script = #"""
        is() { client list --state "$2" -o name | grep -qx "$1"; }
        serve() { client run -d --grace 0 --name "$1" sh -c 'trap "echo got" USR1; echo up; while :; do sleep 0.1; done'; }
        client run --name web true
        first=$(serve web)
        await logged $first up
        await is $first running
        [ "$(client exec web printenv MAGPIE_TASK_ID)" = $first ]
        [ "$(client stats web -o name)" = $first ]
        client events web | grep started
        exits 0 client kill -s USR1 web; said "using the newest, $first"
        await logged $first got

        second=$(serve web)
        await is $second running
        exits 1 client cancel web; said "ambiguous.*$first.*$second"
        exits 1 client kill web; said ambiguous
        exits 125 client exec web true; said ambiguous
        [ "$(client stats web -o name)" = $second ]
        client cancel $second
        await is $second canceled
        exits 1 client cancel web; said "ambiguous.*$first"

        end=$(echo $first | cut -c25-)
        third=$(serve $end)
        exits 1 client cancel $end; said "ambiguous.*$first.*$third"
        client cancel $third
        fourth=$(serve cafe0123)
        exits 1 client cancel cafe0123 nobody; said 'no task with the name or ID nobody'
        await is $fourth canceled
        exits 1 client stats nobody; said 'no task'
        short=$(echo $first | cut -c33-)
        client run --name $short --array 1 --download f touch f; rm f
        named=$(client list --name $short -o name)
        [ "$(client status $short -o name)" = $named ]
        [ "$(client status ${short}_1 -o name)" = ${named}_1 ]
        client cp $short: .; rm f
        client cancel $short || :; exits 125 client exec $short true
        exits 64 client cp $short: web:; said 'second task'
        exits 64 client cp $short: web:out; said 'second task'
        client cp $short: ./web:; client cp $short: at-12:30; [ "$(ls | xargs)" = 'at-12:30 web:' ]
        is $first running
        client cancel $end
        await is $first canceled
        """#
}
