# shellcheck shell=bash
# What release 0.8.0 adds to a node and to the home of laptop.sh: synced tasks, checkpoints with outputs, the jobs of a
# project, requeues with files, architectures, and what tasks looked for in the home.
# Sourced after journals.sh: by `record`, which calls the first half, and by `check-state`, which calls the second.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells and jq; the two scripts set the variables.

# job_of NAME: prints the number of a Slurm job.
job_of() {
    client slurm squeue --noheader --name "$1" --format %i
}

# ---- recording -----------------------------------------------------------------------------------

# The task gets one edit and gives one result. The last edit has not gone.
record_synced_task() {
    enter_project synced
    echo first | tee sent unsent >removed
    as_bea run -d --sync --name synced --cpus 0.1 --memory 64M sleep infinity
    prints first as_bea exec synced cat sent
    echo second >sent
    rm removed
    as_bea exec synced cp sent result
    prints second cat result
    echo third >unsent
}

checkpoint_has_metrics() {
    rm -rf "$work/checkpoint"
    client cp --from "$(client status -o json measuring | jq --raw-output .checkpoint.name)" measuring: "$work/checkpoint" &&
        prints row cat "$work/checkpoint/metrics"
}

record_checkpoint_outputs() {
    enter_project measured
    echo old >gone
    as_bea run -d --name measuring --cpus 0.1 --memory 64M --checkpoint ckpt --checkpoint-outputs --checkpoint-every 1s \
        sh -c '[ ! -e ckpt/state ] || { cat ckpt/state metrics; exec test ! -e gone; }
            rm gone; echo row >metrics; echo saved >ckpt/state; exec sleep infinity'
    await "the checkpoint has the outputs" checkpoint_has_metrics
}

# bea_sbatch NAME ARGUMENT...: a job stores its submitter's host name.
bea_sbatch() {
    unshare --uts sh -c 'hostname login && exec "$@"' sh "${bea[@]}" slurm sbatch --parsable --export=NONE --propagate=NONE \
        --job-name "$1" --output "$1.out" "${@:2}"
}

# One job is back in the queue with its files, and nobody has asked for the files of the other.
record_project_jobs() {
    local job
    enter_project jobs
    echo 'slurm = true' >magpie.toml
    job=$(bea_sbatch requeued-job --requeue --wrap '[ ! -e round ] || exec cp round rounds
        echo first >round; until [ -e /tmp/held ]; do sleep 0.1; done; scontrol requeue "$SLURM_JOB_ID"; sleep infinity')
    await "the job is running" task_is requeued-job '.state == "running"'
    client slurm scontrol hold "$job"
    client exec requeued-job touch /tmp/held
    await "the job is queued again" task_is requeued-job '.state == "queued" and .attempts[0].requeued'
    bea_sbatch unasked-job --wrap 'echo result >result'
    await "the job has ended" task_is unasked-job '.state == "complete" and (.unconfirmed | not)'
    [ ! -e result ]
}

record_architectures() {
    queue --name anywhere --arch any echo anywhere
    queue --name on-x86 --arch x86_64 uname -m
    queue --name on-arm --arch aarch64 true
}

# The answer about a dot file is kept outside the project. The second file is only remembered.
record_lookups() {
    echo accepted >"$home/.acceptedrc"
    echo offered >"$home/.offeredrc"
    enter_project looking
    {
        await "the client asks" grep -F '[Y/n]' "$work/question" >&2
        echo y
    } | script --quiet --flush "$work/question" --command "$(printf '%q ' "${bea[@]}" run sh -c 'cat ~/.acceptedrc || true')"
    grep -r acceptedrc "$home/.config/magpie/projects"
    leave_results looked sh -c 'cat ~/.offeredrc || true'
    as_bea status looked 2>&1 | grep offeredrc
}

record_replacement() {
    client run --name replaced -v "$shared:/shared" test -e /shared/mended || [ $? -eq 1 ]
    touch "$shared/mended"
    client wait "$(client retry replaced)"
}

record_sessions() {
    (record_synced_task)
    (record_checkpoint_outputs)
    (record_lookups)
    (record_project_jobs)
    record_architectures
    record_replacement
}

# ---- checking ------------------------------------------------------------------------------------

synced_task_goes_on() {
    becomes synced '.state == "running" and .attempt == 2'
    prints $'second\nthird\nsecond' as_bea exec synced cat sent unsent result
    as_bea exec synced sh -c 'test ! -e removed && echo later >result'
    prints later cat result*
    client cancel synced
}

unasked_job_returns() {
    await "the job is shown as completed" prints COMPLETED as_bea slurm sacct -nXP --name unasked-job -S 2000-01-01 -o State
    prints result cat result
}

requeued_job_goes_on() {
    client slurm scontrol release "$(job_of requeued-job)"
    await "the job is shown as completed" prints COMPLETED as_bea slurm sacct -nXP --name requeued-job -S 2000-01-01 -o State
    prints first cat rounds
}

architectures_hold() {
    becomes anywhere '.exit_code == 0' anywhere
    becomes on-x86 '.exit_code == 0' x86_64
    task_is on-arm '.state == "queued" and .arch == "aarch64"'
}

lookups_hold() {
    as_bea status looked 2>&1 | grep offeredrc
    prints accepted as_bea run sh -c 'cat ~/.acceptedrc'
}

failure_stays_resolved() {
    request GET '/v1/tasks?name=replaced&unresolved=true' | jq --exit-status '., map(.state) == ["complete"]'
}

# The checks after the node is resumed.
check_sessions() {
    check "a synced task gets the edits from before and after the stop, and gives results" at synced synced_task_goes_on
    check "an attempt resumes with the outputs and deletions beside its checkpoint" \
        becomes measuring '.exit_code == 0 and .attempt == 2' $'saved\nrow'
    check "a project's job that had ended brings its files" at jobs unasked_job_returns
    check "a requeued job has the files of its last round" at jobs requeued_job_goes_on
    check "tasks keep the architecture that they chose" architectures_hold
    check "what a task looked for is known, and an answer about a dot file holds" at looking lookups_hold
    check "a retry replaces the failure that it has made good" failure_stays_resolved
}
