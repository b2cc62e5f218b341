# shellcheck shell=bash
# What a node stores since release 0.3.0: checkpoints, limits, ranks, software, Slurm's jobs and new conditions.
# Sourced after workloads.sh: by `record`, which calls the first half, and by `check-state`, which calls the second.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells and jq; the two scripts set the variables.

# shellcheck disable=SC2034
long_job_options=(--allow-host-network --shared-dir "$shared")

# ---- recording -----------------------------------------------------------------------------------

# Prints what it finds in its checkpoint, adds to that, and fails.
counter='mkdir -p ckpt/more; touch ckpt/more/steps; echo "found: $(cat ckpt/more/steps)"
    printf "step$MAGPIE_ARRAY_INDEX" >>ckpt/more/steps; exit 3'

record_checkpoints() {
    local name task
    for name in saved retried; do
        client run --name "$name" --checkpoint ckpt sh -c "$counter" || [ $? -eq 3 ]
    done
    client run --name saved-array --array 1-2 --checkpoint ckpt sh -c "$counter" || [ $? -eq 1 ]
    task=$(client run -d --name saving --checkpoint ckpt --checkpoint-every 1s \
        sh -c '[ ! -e ckpt/state ] || exec cat ckpt/state; echo periodic >ckpt/state; exec sleep infinity')
    await "a periodic checkpoint is stored" task_is "$task" .checkpoint
}

# A second node runs one rank, and leaves.
record_ranks() {
    local script='echo "rank $MAGPIE_RANK" | tee "of-$MAGPIE_RANK"'
    MAGPIE_TOKEN=$(daemon token) start_node guest join 127.0.0.1:7946 --bind 127.0.0.2:7946 --allow-host-network
    client wait "$(client run -d --name ended-ranks --nodes 2 --download 'of-*' sh -c "$script")"
    client run --name saved-ranks --nodes 2 --checkpoint ckpt \
        sh -c '[ "$MAGPIE_RANK" = 0 ] || exit 0; '"$counter" || [ $? -eq 3 ]
    ! has 0.4.0 || record_merged_checkpoint
    ! has 0.5.0 || record_dropped_attempt
    daemon leave --data-dir "$work/guest"
    await_exit "${daemons[guest]}"
    queue --name queued-ranks --nodes 2 sh -c "$script"
}

record_software() {
    mkdir -p "$shared/tool/bin"
    printf '#!/bin/sh\necho "hello from $0"\n' >"$shared/tool/bin/greet"
    chmod 755 "$shared/tool/bin/greet"
    queue --name queued-software --with "$shared/tool" greet
}

# sbatch_in FOLDER ARGUMENT...: a job stores its submitter's folder, host name, variables and limits.
sbatch_in() {
    local nothing=(--export=NONE)
    ! has 0.4.0 || nothing+=(--propagate=NONE)
    env --chdir "$1" unshare --uts sh -c 'hostname login && exec "$@"' sh \
        "${bounded[@]}" client slurm sbatch --parsable "${nothing[@]}" "${@:2}"
}

record_waiting_jobs() {
    local script='echo "$SLURM_JOB_NAME $SLURM_ARRAY_TASK_ID"; srun printenv SLURM_PROCID'
    mount -t tmpfs elsewhere /mnt
    echo input >/mnt/input
    sbatch_in "$shared" --job-name shared-job --array 7 --output job-%a.out --wrap "$script"
    sbatch_in /mnt --job-name copied-job --output job.out --wrap 'cat input'
    accounts >result/jobs.txt
}

record_conditions() {
    local first
    first=$(queue --name first-array --array 1-3 true)
    client cancel "${first}_2"
    client run -d --name second-array --array 1-3 --after-member "$first" printenv MAGPIE_ARRAY_INDEX
    client run -d --name beside --after-start "$first" --preemptible --constraint @node=first --hostname @node uname -n
}

record_long_jobs() {
    record_ranks
    record_checkpoints
    record_software
    sbatch_in "$shared" --job-name ended-job --wait --wrap 'exit 3' || [ $? -eq 3 ]
    record_conditions
}

# Called once the node drains, so that jobs and a retry wait.
record_waiting_work_and_limits() {
    record_waiting_jobs
    client retry retried
    client limits set alice --tasks 0 --cpus 1.5 --memory 1G --gpus unlimited
    client limits set --default --gpus 2
    client limits -o json | jq --compact-output . >result/limits.jsonl
}

accounts() {
    client slurm sacct --allusers --allocations --noheader --parsable2 --starttime 2000-01-01 \
        --name ended-job,shared-job,copied-job --format JobID,JobName,State,ExitCode
}

# ---- checking ------------------------------------------------------------------------------------

# copied SOURCE FILE...: prints files of what `client cp` gets.
copied() {
    (cd "$(mktemp -d "$work/copy-XXXXXX")" && client cp "$1" . >&2 && cat "${@:2}")
}

# retry_prints EXPECTED NAME OPTION...
retry_prints() {
    local retry
    retry=$(client retry "${@:3}" "$(id_of "$2")")
    await "the retry has ended" task_is "$retry" '.state == "failed" and (.unconfirmed | not)'
    prints "$1" client logs "$retry"
}

limits_hold() {
    unchanged limits.jsonl '{default, submitters: [.submitters[] | {submitter, limits, own}]}' \
        "${bounded[@]}" sh -c 'client limits -o json | jq "[.]"'
    if as_user alice run -d true 2>refusal; then return 1; fi
    grep limit refusal
}

has_ranks() {
    prints $'rank 0\nrank 1' client logs "$(id_of ended-ranks)"
    prints $'rank 0\nrank 1' copied "$(id_of ended-ranks):" of-0 of-1
}

# The checks before the node is resumed.
check_stored_long_jobs() {
    check "submitters have their limits" limits_hold
    check "a failed task has its final checkpoint" prints step copied "$(id_of saved):ckpt" ckpt/more/steps
    check "a task of a lost node has its periodic checkpoint" prints periodic copied "$(id_of saving):ckpt" ckpt/state
    check "an ended task has the logs and files of all its ranks" has_ranks
    check "jobs have their numbers and states" prints "$(<"$recorded/jobs.txt")" accounts
}

waiting_retry_resumes() {
    local retry
    retry=$(jq --raw-output 'select(.name == "retried" and .state == "queued").id' "$recorded/tasks.jsonl")
    await "the retry has ended" task_is "$retry" '.exit_code == 3'
    prints 'found: step' client logs "$retry"
}

jobs_run() {
    becomes shared-job '.state == "complete"'
    prints $'shared-job 7\n0' cat "$shared/job-7.out"
    becomes copied-job '.state == "complete" and (.unconfirmed | not)'
    prints input copied "$(id_of copied-job):" job.out
}

conditions_hold() {
    becomes first-array '.state == "failed" and (.array.counts | .complete == 2 and .failed == 1)'
    task_is "$(id_of first-array)_2" '.state == "failed" and .exit_code == 125'
    becomes second-array '.state == "failed"' $'1\n3'
    becomes beside '.exit_code == 0' first
}

# The checks after it is resumed.
check_resumed_long_jobs() {
    check "the task of a lost node resumes" becomes saving '.exit_code == 0 and .attempt == 2' periodic
    check "a retry that was queued resumes" waiting_retry_resumes
    check "a new retry resumes" retry_prints 'found: step' saved
    check "a fresh retry starts over" retry_prints 'found: ' saved --fresh
    check "each member of a retried array resumes from its own" retry_prints $'found: step1\nfound: step2' saved-array
    check "a queued task gets its software" \
        becomes queued-software '.exit_code == 0' "hello from $shared/tool/bin/greet"
    check "queued jobs run, in a shared folder and in a copy" jobs_run
    check "a canceled member never runs, and dependents follow starts and members" conditions_hold
}

# The checks once a second node has joined.
check_stored_ranks() {
    check "a queued task gathers its nodes" becomes queued-ranks '.exit_code == 0' $'rank 0\nrank 1'
    check "a retry on several nodes resumes" retry_prints 'found: step' saved-ranks
}
