import Foundation
import TestSupport
import Testing

/// `status` reports a task's saved work correctly, and the commands that it prints work as is.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct KeptWorkTripTests {
    /// Shell helpers that read the output of `client status`.
    ///
    /// `printed TASK LINE LABEL` finds the line that starts with LINE, and prints the next
    /// suggested command with the label LABEL.
    private static let helpers = #"""
        printed() { client status "$1" | sed -n "/^$2/,\$s/^  $3: *//p" | head -n 1 | grep .; }
        shows() { client status "$1" | grep -q "$2"; }

        """#

    private func run(nodes: Int = 1, _ script: String) async throws {
        try await TestCluster.run(of: nodes, options: ["--allow-host-network"]) { cluster in
            let folder = cluster.folder.appendingPathComponent("user")
            try await UserShell(folder: folder, node: cluster.nodes[0]).run(Self.helpers + script)
        }
    }

    @Test func `the frames of an attempt that timed out come back with the next one's`()
        async throws
    {
        try await run(
            #"""
            render='trap "exit 0" TERM; mkdir -p frames; echo x >>ckpt/n
                n=$(wc -l <ckpt/n); echo $n >frames/$n; [ $n = 2 ] || { sleep 600 & wait; }'
            options='--here --checkpoint ckpt --timeout 5s --restart on-failure:3'
            exits 0 client run --name film $options sh -c "$render"
            [ "$(cat frames/* | xargs)" = '1 2' ]
            if said 'outside the checkpoint' || shows film ^Notice; then false; fi
            exits 1 client cp --attempt 3 film: .; said 'keeps no attempt 3'
            mkdir members; cd members
            exits 0 client run --array 7 $options sh -c "$render"
            [ "$(cat frames/* | xargs)" = '1 2' ]
            """#)
    }

    @Test func `a checkpoint is set aside if the script exits while its child is still saving`()
        async throws
    {
        try await run(
            #"""
            client run -d --name wrapped --checkpoint ckpt --checkpoint-every 1h sh -c '
                trap "exit 0" TERM
                (exec 3>ckpt/n; echo half >&3; echo saving; sleep 600) & wait'
            await logged wrapped saving; client cancel wrapped; exits 143 client wait wrapped
            client status wrapped -o json | jq -e '.checkpoint == null and (.set_aside | length) == 1'
            """#)
    }

    @Test func `live sync names the file that was being written, however short the next attempt`()
        async throws
    {
        try await run(
            #"""
            exits 0 client run --name desk --here -p 0:8000 --timeout 5s --restart on-failure:1 sh -c '
                [ ! -e begun ] || exit 0
                touch begun; sleep 1; exec 3>>db; echo row >&3; exec sleep 600'
            [ "$(grep -c "attempt 1 was stopped while it was writing 'db'" "$OWN/errors")" = 1 ]
            shows desk "^Notice: .*was writing 'db'"
            """#)
    }

    @Test func `a drain keeps what every rank wrote outside the checkpoint`() async throws {
        try await run(
            nodes: 2,
            #"""
            client run -d --name pair --nodes 2 --checkpoint ckpt sh -c 'trap "exit 0" TERM; r=$MAGPIE_RANK
                [ ! -e ckpt/0 ] || { echo second >last$r; exit; }
                echo $r >ckpt/$r; echo $r >first$r; echo up $r; sleep 600 & wait'
            await logged pair 'up 0'; await logged pair 'up 1'
            node=$(client status pair -o json | jq -r '.ranks[1].node')
            client nodes drain --deadline 0s $node
            await shows pair "^Notice: .*will lack what attempt 1 .*'first0' and 1 more"
            client nodes resume $node; client wait pair
            eval "$(printed pair 'Notice: .*first0' Copy)"
            [ "$(ls attempt-1 | xargs)" = 'first0 first1' ]
            client cp --attempt 1 --rank 1 pair: one/; [ "$(ls one)" = first1 ]
            """#)
    }

    @Test func `a checkpoint that does not load leads back to the one before`() async throws {
        try await run(
            #"""
            cat >job <<'END'
            #!/bin/sh
            case $(cat ckpt/state) in
            '') echo good >ckpt/state ;;
            good) [ -e /s/mended ] && echo resumed && exit; echo bad >ckpt/state ;;
            esac
            exit 1
            END
            chmod +x job; shared=$(dirname "$OWN")/shared; mkdir -p "$shared"
            options="-d --here --checkpoint ckpt -v $shared:/s"
            two=$(client run $options --restart on-failure:1 ./job); exits 1 client wait $two
            three=$(client run $options --restart on-failure:2 ./job); exits 1 client wait $three
            if shows $two 'failed before'; then false; fi
            again=$(client retry $two); exits 1 client wait $again
            touch "$shared/mended"
            for task in $three $again; do
                resumed=$(eval "$(printed $task 'Notice: .*failed before it changed' Resume)")
                client wait $resumed; logged $resumed resumed
            done
            eval "$(printed $two Previous: Copy)"; holds checkpoint-*/ckpt/state good
            exits 1 client retry --from 0 $two; said 'keeps no checkpoint 0'
            exits 1 client cp --from 0 $two: .; said 'keeps no checkpoint 0'
            """#)
    }

    @Test
    func `the printed resume command works even if its cancel displaces that checkpoint`()
        async throws
    {
        try await run(
            #"""
            id=$(client run -d --checkpoint ckpt --checkpoint-every 1s sh -c '
                [ ! -e ckpt/n ] || exec cat ckpt/n
                trap "echo 2 >ckpt/n" USR1; trap "echo 3 >ckpt/n; exit 0" TERM
                echo 1 >ckpt/n; while :; do sleep 600 & wait; done')
            await shows $id '^Newest: .* ago'
            client kill -s USR1 $id; await shows $id ^Previous:
            resumed=$(eval "$(printed $id Previous: Resume)")
            client wait $resumed; logged $resumed 1
            [ "$(client cp $id:ckpt/n -)" = 3 ]
            """#)
    }

    @Test func `a folder that is set aside is announced, and can be copied and resumed from`()
        async throws
    {
        try await run(
            #"""
            client run --name cut --here --checkpoint ckpt --checkpoint-every 1s sh -c '
                [ ! -e ckpt/n ] || exec cat ckpt/n
                trap "echo half >ckpt/n; kill -9 $$" TERM
                echo whole >ckpt/n; sleep 600 & wait' 2>"$OWN/told" &
            await shows cut '^Newest: .* ago'
            id=$(client status -o name cut); client cancel $id; wait $! || true
            grep 'aside as [0-9a-f]*: it may hold half a save' "$OWN/told"
            holds ckpt/n whole
            eval "$(printed $id 'Set aside:' Copy)"; holds checkpoint-*/ckpt/n half
            resumed=$(eval "$(printed $id 'Set aside:' Resume)")
            client wait $resumed; logged $resumed half
            """#)
    }

    @Test func `cp prefers the live files and the outputs to a checkpoint of all files`()
        async throws
    {
        try await run(
            #"""
            echo input >gone
            id=$(client run -d --here --checkpoint . --checkpoint-every 1h --restart on-failure:1 sh -c '
                [ -e state ] || { rm gone; echo 1 >state; exit 1; }
                trap "echo 3 >state; exit 0" USR1; echo 2 >state; echo up; sleep 600 & wait')
            await logged $id up
            [ "$(client cp $id:state -)" = 2 ]
            eval "$(printed $id Newest: Copy)"
            holds checkpoint-*/state 1; [ "$(ls -A checkpoint-*)" = state ]
            client kill -s USR1 $id; client wait $id
            [ "$(client cp $id:state -)" = 3 ]
            [ "$(client status $id | grep -c '^Notice:')" = 1 ]
            shows $id "^Notice: *files that were sent were deleted: 'gone'"
            """#)
    }

    @Test func `a member is retried from the checkpoint that status names`() async throws {
        try await run(
            #"""
            array=$(client run -d --array 1-2 --checkpoint ckpt sh -c '
                [ ! -e ckpt/n ] || exec cat ckpt/n; echo $MAGPIE_ARRAY_INDEX >ckpt/n; exit 1')
            exits 1 client wait $array
            exits 1 client retry --from 0 $array; said 'name one'
            resumed=$(eval "$(printed ${array}_2 Newest: Resume)")
            client wait $resumed; logged ${resumed}_2 2
            """#)
    }
}
