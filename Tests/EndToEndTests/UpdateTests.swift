import Foundation
import TestSupport
import Testing

/// Tasks are corrected through a node that runs none of them.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct UpdateTests {
    @Test func `tasks are held, reordered, and given more or less time`() async throws {
        try await TestCluster.run(of: 2, ownOptions: [0: ["--no-tasks"], 1: ["--cpus", "2"]]) {
            cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0],
                variables: ["SHARED": cluster.shared.path])
            try await shell.run(Self.queue)
            try await shell.run(Self.moreTime)
            await cluster.nodes[1].stop()
            try await cluster.nodes[1].start(["start"])
            try await shell.run(Self.afterRestart)
        }
    }

    @Test func `many tasks are listed, updated and canceled together`() async throws {
        try await TestCluster.run(of: 1, ownOptions: [0: ["--no-tasks"]]) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0],
                variables: [:])
            try await shell.run(Self.many)
        }
    }

    @Test func `a deep queue is forecast only at its front`() async throws {
        try await TestCluster.run(of: 1, ownOptions: [0: ["--cpus", "2"]]) { cluster in
            let shell = UserShell(
                folder: cluster.folder.appendingPathComponent("user"), node: cluster.nodes[0],
                variables: [:])
            try await shell.run(Self.forecasts)
        }
    }

    private static let forecasts = #"""
        await logged $(client run -d --cpus 2 --timeout 1h sh -c 'echo up; exec sleep 3000') up
        seq 258 | xargs -P 4 -I {} client run -d --cpus 2 --timeout 1h true >/dev/null
        client run -d --name last --cpus 2 --timeout 1h true; client run -d --name later --at +900h true
        client run -d --name urgent --priority 1 --cpus 2 --timeout 1h true
        client slurm squeue --start -h -o '%j %i %S %r' >starts
        [ "$(grep -c ' N/A ' starts)" = 4 ]; [ "$(grep -c ' 2[0-9]*-' starts)" = 257 ]
        grep '^urgent [0-9]* 2' starts; grep '^later [0-9]* 2.* BeginTime' starts
        client slurm scontrol show job "$(grep '^last .*N/A' starts | cut -d ' ' -f 2)" | grep StartTime=2
        client slurm scontrol show job | grep Reason=BeginTime
        # One list has an array's members, and another the jobs that are named.
        job=$(client slurm sbatch --parsable -J members --hold --array 2-60:2 --wrap true); client slurm scancel "$job"
        array=$(client list -o name --name members); exits 143 client wait "$array"
        listed() { curl -sf --unix-socket "${MAGPIE_NODE#unix:}" "http://node/v1/tasks?$1" | jq -r '.[].id'; }
        [ "$(listed "members_of=$array&state=canceled")" = "$(seq -f "${array}_%g" 2 2 60)" ]
        [ -z "$(listed "members_of=$array&state=running")" ]; [ "$(listed "id=${array##*-}")" = "$array" ]
        [ "$(client slurm sacct -nXP -j "$job" -o JobID,State)" = "$(seq -f "${job}_%g|CANCELLED" 2 2 60)" ]
        client cancel --mine
        """#

    private static let many = #"""
        for n in $(seq 20); do client run -d --name "t$n" -l set=a --timeout "$((n % 2 + 1))h" true; done >ids
        client run -d -l set=a true >untimed
        [ "$(client slurm squeue -h -o %r | sort -u)" = BadConstraints ]; [ -z "$(client slurm squeue -h -t R)" ]
        exits 1 client update -l set=a --timeout +1h; said 'has no time limit'
        [ "$(client slurm squeue -h -o %l | sort | uniq -c | xargs)" = '10 2:00:00 10 3:00:00 1 UNLIMITED' ]
        [ "$(client update $(seq -f t%g 20) --hold | grep -c 'it is held')" = 20 ]
        jobs=$(client slurm squeue -h -o '%i %r' | grep JobHeldUser | cut -d ' ' -f 1 | paste -sd ,)
        client cancel t1
        exits 1 client slurm scontrol release "$jobs,$(seq -s , 300)"; said 'has ended'; said 'job 7: Invalid job id'
        [ "$(client slurm squeue -h -o %r | grep -c JobHeldUser)" -le 1 ]
        client slurm scancel "$jobs"
        exits 1 client cancel $(cat ids untimed) nobody; said nobody
        [ "$(client wait -l set=a | grep -c canceled)" = 21 ]
        [ "$(client slurm sacct -nP -o state | sort | uniq -c | xargs)" = '21 CANCELLED' ]
        """#

    private static let queue = #"""
        note() { client run -d --cpus 2 -v "$SHARED:/s" "$@" sh -c 'echo $MAGPIE_TASK_NAME${MAGPIE_ARRAY_INDEX-} >>/s/order'; }
        await logged $(client run -d --name busy --cpus 2 --timeout 1h sh -c 'echo up; exec sleep 3000') up
        note --name sweep --array 1-3 --timeout 1h; note --name held; note --name test --timeout 1h
        client update held --hold | grep 'it is held'
        client why held | grep 'client update .*--release'
        client update test --first | grep 'goes ahead'
        client why test | grep 'Starts by'
        client update sweep --max-parallel 1 | grep 'at most 1 member'
        exits 1 client update busy --hold; said 'has started'
        exits 1 client update busy --max-parallel 2; said 'no array'
        exits 1 client update busy --memory 1G; said 'client cancel .* && client retry --with-dependents --memory 1G'
        exits 1 client update busy --memory 8000G; said 'no node is large enough'
        exits 64 client update busy --memory much; said memory
        client cancel --name busy --state running
        client wait sweep
        [ "$(head -n 1 "$SHARED/order")" = test ]; [ "$(wc -l <"$SHARED/order")" = 4 ]
        client update --mine --state queued --release
        client wait held
        client status busy | grep 'Canceled: *by root'
        client events held | grep 'by=root' | grep released
        exits 1 client update held --priority -1; said 'has ended'
        """#

    /// The programs outlast their limits of 20 s, and each is updated at once, so as to be in time.
    private static let moreTime = #"""
        program='echo up; sleep 22; echo past; exec sleep 3000'
        await logged $(client run -d --name plain --timeout 20s sh -c "$program") up
        client update plain --timeout +1h | grep 'time limit is 1h'
        await logged $(client run -d --name chunk --array 1-2 --chunk 2 --timeout 20s sh -c "$program")_1 up
        client update chunk --timeout 1h | grep "each member's time limit is 1h"
        job=$(client slurm sbatch --parsable -J job -t 60 --requeue --signal B:USR1@60 --cpus-per-task 1 --mem 64M \
            --wrap 'trap "exit 7" USR1; touch up; while :; do sleep 0.2; done')
        await client exec job test -e up
        client slurm scontrol update job "$job" TimeLimit+=30
        [ "$(client slurm squeue -hj "$job" -o %l)" = 1:30:00 ]
        """#

    private static let afterRestart = #"""
        await logged plain past; await logged chunk_1 past
        exits 1 client update plain --timeout 5s; said 'write \+5s'
        client status plain -o json | grep '"timeout_seconds" *: 3620'
        await client update chunk --timeout 1s
        exits 143 client wait chunk_1; said 'run time of 1'
        client slurm scontrol update job "$(client slurm squeue -hn job -o %i)" TimeLimit=2
        exits 7 client wait job
        client cancel plain
        """#
}
