/// Scenarios for tasks that span three nodes.
///
/// In the scripts, `api PATH` reads from the API, and `$API` is the API's TCP address.
enum RankScenarios {
    static let all = [
        FileScenario(
            "options that are confused or exclude each other are named",
            #"""
            exits 125 client run --node 2 true; said 'use --nodes'
            exits 125 client run --nodes 127.0.0.1:1 true; said 'or --node to'
            exits 125 client run --launcher true; said 'add --nodes'
            exits 125 client run --nodes 2 --userns true; said '--userns: .*host network'
            exits 0 client run -d --name large --nodes 4 true; said 'needs 4 nodes, and only 3'
            exits 1 client logs --rank 4 large; said 'use 0 to 3'
            client cancel large
            [ -z "$(client logs -f large)" ]
            client run --name single true
            exits 1 client logs --rank 0 single; said 'needs a task with --nodes'
            """#),
        FileScenario(
            "output comes in whole lines, and the task is listed once",
            #"""
            client run --name lines --nodes 3 --tag -v "$SHARED:/s" sh -c 'r=$MAGPIE_RANK; printf a$r; touch /s/line$r
                until [ $(ls /s/line* | wc -l) = 3 ]; do sleep 0.05; done; sleep 0.2; echo b$r; printf e$r >&2' >out 2>err
            [ "$(sort out | xargs)" = '0 a0b0 1 a1b1 2 a2b2' ]
            [ "$(grep -v ^client: err | sort | xargs)" = '0 e0 1 e1 2 e2' ]
            [ "$(client logs --stdout lines | xargs)" = 'a0b0 a1b1 a2b2' ]
            [ "$(client logs -f --stdout --rank 2 lines)" = a2b2 ]
            [ "$(client list --name lines | grep -c lines)" = 1 ]
            client list | grep -F '[3 nodes]'
            [ "$(client status lines | sed '1,/^RANK/d' | grep -o 'node[123]' | sort | xargs)" = 'node1 node2 node3' ]
            id=$(client status -o name lines)
            [ "$(api tasks/$id/logs | sort | xargs)" = 'a0b0 a1b1 a2b2 e0 e1 e2' ]
            [ "$(api timeline | grep -o "\"rank\":[0-2],[^}]*$id" | wc -l)" -ge 3 ]
            client run --name many --nodes 2 seq 30000 | sort -n | uniq -d >twice
            seq 30000 | cmp - twice
            [ "$(client logs -n 1 many | xargs)" = '30000 30000' ]
            [ "$(echo typed | client run -i --tag --nodes 2 cat | xargs)" = '0 typed' ]
            """#),
        FileScenario(
            "every rank with stray files is named",
            #"""
            exits 125 client run --here --nodes 3 sh -c 'echo 1 >/r$MAGPIE_RANK'
            said "rank 0: it wrote files where nothing comes back.*'/r0'.*likewise ranks 1, 2"
            """#),
        FileScenario(
            "a failed rank gives the exit code, and restarts, retries and schedules have all ranks",
            #"""
            exits 7 client run --name fails --nodes 2 --restart on-failure:1 \
                sh -c '[ $MAGPIE_RANK = 1 ] || exec sleep 600; echo $MAGPIE_FENCING_TOKEN; exit 7' >out
            said 'rank 1 on node. exited with code 7'
            [ "$(uniq out | wc -l)" = 2 ]
            [ "$(client logs --attempt 1 fails; client logs fails)" = "$(cat out)" ]
            exits 7 client wait $(client retry fails)
            exits 127 client run --nodes 2 no-such-program
            client schedule add yearly --cron @yearly --nodes 2 sh -c 'echo $MAGPIE_RANK'
            [ "$(client logs -f $(client schedule run-now yearly) | sort | xargs)" = '0 1' ]
            """#),
        FileScenario(
            "exec, stats, forward and cp reach one rank, and signals all",
            #"""
            env --default-signal=INT client run --name live --nodes 3 --here sh -c 'r=$MAGPIE_RANK; echo $r >own$r
                trap "echo usr$r" USR1; trap "echo int$r; exit 0" INT; echo up$r; while :; do sleep 0.1; done' >"$OWN/out" &
            run=$!
            for rank in 0 1 2; do await grep -q up$rank "$OWN/out"; done
            [ "$(client exec live ls)$(client exec --rank 2 live ls)" = own0own2 ]
            [ "$(client stats live | awk '{ print $NF }' | xargs)" = 'RANK 0 1 2' ]
            [ "$(client stats -o name --rank 1 live)" = "$(client status -o name live)" ]
            client cp live: "$OWN/all/"; [ "$(cat "$OWN"/all/* | xargs)" = '0 1 2' ]
            [ "$(client cp live:own1 -)" = 1 ]
            client exec --rank 1 live python3 -u -m http.server -b 127.0.0.1 0 >server 2>&1 &
            await grep -q port server
            client forward --rank 1 live 0:$(awk '/port/ { print $6 }' server) >url &
            await test -s url
            [ "$(curl -sf --noproxy '*' $(cat url)/own1)" = 1 ]
            client kill -s USR1 live
            for rank in 0 1 2; do await grep -q usr$rank "$OWN/out"; done
            kill -INT $run; wait $run; wait
            [ "$(grep -c int "$OWN/out")" = 3 ]
            exits 125 client exec --rank 1 live true; said 'rank 1 of task .* is not running'
            """#),
        FileScenario(
            "a launcher alone gets a signal",
            #"""
            id=$(client run -d --nodes 2 --launcher sh -c 'trap "echo got" TERM; echo up; until [ -e /tmp/end ]; do sleep 0.1; done')
            await logged $id up
            client kill -s TERM $id
            await logged $id got
            client exec --rank 1 $id true
            client exec $id touch /tmp/end || true
            client wait $id
            """#),
        FileScenario(
            "wait shows the last lines of the rank that failed",
            #"""
            id=$(client run -d --nodes 2 sh -c 'seq 20; [ $MAGPIE_RANK = 0 ] || exec sleep 600
                seq -f %9g 30000 | tr "\n" "\r"; echo; echo Error; exit 3')
            exits 3 client wait $id; said "client logs --rank 0 $id"; said '^ +30000$'; said '^  Error$'
            """#),
        FileScenario(
            "outputs are merged, and those that were not stored are reported",
            #"""
            exits 125 client run --name merged --nodes 3 --here sh -c 'echo $MAGPIE_RANK | tee own$MAGPIE_RANK >both; echo x >same'
            said 'version of rank 1 is both.task-1; likewise both.task-2'
            [ "$(ls | xargs)" = 'both both.task-1 both.task-2 own0 own1 own2 same' ]; holds both 0
            exits 125 client cp merged: ../copy/; diff -r . ../copy
            exits 1 client cp merged:both -; said 'name one with --rank'
            [ "$(client cp --rank 2 merged:both -)" = 2 ]
            exits 125 client run --name deep --nodes 2 --download . \
                sh -c 'echo kept >f$MAGPIE_RANK; [ $MAGPIE_RANK = 0 ] || mkdir -p $(printf "d/%.0s" $(seq 300))'
            said 'rank 1 are missing: they were not stored'; holds f0 kept
            exits 125 client wait deep; said 'rank 1 are missing'
            exits 1 client cp deep: ../part/; said 'rank 1 are missing'; holds ../part/f0 kept
            [ "$(client cp --rank 1 deep:f1 -)" = kept ]
            client run --name saves --nodes 2 --checkpoint c sh -c 'mkdir -p c; echo $MAGPIE_RANK >c/step'
            [ "$(client cp saves:c/step -)" = 0 ]
            """#),
        FileScenario(
            "a task that waits for nodes holds none, and says when it starts",
            #"""
            client run -d --name blocker --cpus 2 --timeout 72h sh -c 'echo up; exec sleep 600'
            await logged blocker up
            client run --name gathers --nodes 3 --cpus 1.5 echo ran >out 2>err &
            await grep -q 'has room on 2 of 3 nodes' err
            client list | grep gathers | grep queued
            client why gathers | grep 'is free by .* at the latest; shorter tasks run meanwhile'
            client status -o json gathers | grep '"latest_start" *: *"2'
            exits 1 client kill gathers; said 'not running'
            client run --timeout 60s --cpus 2 true
            client run --priority 1 --cpus 2 true
            client run -d --name first --priority 1 --nodes 3 --cpus 0.5 true
            client cancel blocker
            wait $!; client wait first
            [ "$(xargs <out)" = 'ran ran ran' ]
            { client status gathers; client events gathers; } >>err
            exits 1 grep -E 'lost|last attempt' err
            """#),
        FileScenario(
            "a rank has the access rights of its task",
            #"""
            as() { name=$1; shift; XDG_CONFIG_HOME="$OWN/$name" MAGPIE_NODE=$API client "$@"; }
            for user in ann bob; do
                (umask 077; daemon api-token --data-dir "$DATA" --role user --name $user >token 2>print)
                as $user login $API --token-file token --fingerprint $(awk 'END { print $NF }' print)
            done
            id=$(as ann run -d --nodes 2 --download . sh -c 'echo up$MAGPIE_RANK | tee f; exec sleep 600')
            await logged $id up1
            [ "$(echo typed | as ann exec -i --rank 1 $id cat)" = typed ]
            # Root is the Unix user of the token's name, or nobody.
            [ $(as ann exec --rank 1 $id cat /proc/self/uid_map | awk '$1 == 0 { print $2 }') = $(id -u ann || echo 65534) ]
            exits 125 as bob exec --rank 1 $id true; said ann
            exits 1 as bob logs --rank 1 $id; said ann
            exits 1 as bob stats --rank 1 $id; said ann
            exits 1 as bob forward --rank 1 $id 0:80; said ann
            as ann cancel $id; exits 143 as ann wait $id
            [ "$(as ann cp --rank 1 $id:f -)" = up1 ]
            as bob status -o json $id >seen; grep ranks seen; exits 1 grep sha256 seen
            """#),
    ]
}
