# shellcheck shell=bash
# What a node stores since release 0.4.0: the submitter's folder and shell, marks and remarks on results, more kinds
# of checkpoints, head jobs, and its own last start.
# Sourced after long-jobs.sh: by `record`, which calls the first half, and by `check-state`, which calls the second.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells and jq; the two scripts set the variables.

# ---- recording -----------------------------------------------------------------------------------

# run_to_end NAME ARGUMENT...: runs a task, whatever its result, and brings no files back.
run_to_end() {
    await "$1 has ended" task_is "$(client run -d --name "$@")" '.ended and (.unconfirmed | not)'
}

record_results() {
    queue --name queued-here --here sh -c 'cat "$0/kept" ~/paper/kept; echo "$TZ"' "$PWD"
    run_to_end deleting --here --delete rm gone
    queue --name after-deleting --here --upload-from deleting ls
    run_to_end sweep --here --array 1-2 --download kept sh -c '[ "$0" = 1 ] || echo changed >kept' '{}'
    # A locale that only the client has.
    ln -s /usr/lib/locale/C.utf8 "$work/xx_XX.utf8"
    LOCPATH=$work LC_PAPER=xx_XX.utf8 run_to_end remarked --here --memory 32M --grace 1s \
        sh -c 'rm gone; echo stray >/stray; dd if=/dev/zero of=/dev/null bs=48M count=1
            while :; do :; done &'
    task_is remarked '[.outputs.remarks[].cause] | sort
        == ["deleted_inputs", "killed_writer", "memory_kill", "missing_locale", "stray_files"]'
    task_is sweep '.outputs.remarks[0].cause == "no_result"'
}

record_more_checkpoints() {
    run_to_end two-folders --checkpoint a --checkpoint b sh -c 'cat a/n b/n 2>/dev/null; echo 1 >a/n; echo 2 >b/n; exit 3'
    run_to_end whole-work --here --checkpoint . sh -c 'ls; rm -f gone; touch made; exit 3'
    run_to_end cut-short --checkpoint ckpt --restart on-failure:2 sh -c "$cut_short"
    task_is cut-short '.previous_checkpoint and .set_aside[0].cause == "interrupted"'
    request POST /v1/tasks --fail --header 'Content-Type: application/json' --data-binary '{"spec": {"name": "desk",
        "command": ["sh", "-c", "[ ! -e note ] || exec cat note; echo saved >note; exec sleep infinity"],
        "files": {}, "desk": true}}' >/dev/null
    await "the desk is stored" task_is desk .checkpoint
}

# Called while there is a second node.
record_merged_checkpoint() {
    run_to_end merged-ranks --nodes 2 --checkpoint ckpt sh -c "$ranks_save"
    task_is merged-ranks '.checkpoint_remark.cause == "ranks_differ"'
}

record_head_jobs() {
    # Prints the user that the node sees.
    local outer_user='read -r inner outer _ </proc/self/uid_map; echo $((outer + $(id -u) - inner))'
    client run --name ended-head --with-client client run --name child true
    task_is child .head_task
    queue --name queued-head --with-client --network host \
        sh -c 'client run --network host sh -c "$0" 2>/dev/null' "$outer_user"
    as_user nobody run -d --name mapped-root --constraint stage=upgraded --network host sh -c "$outer_user"
}

record_more_arrays() {
    local array
    queue --name indexed --array 4-5 echo '{}'
    array=$(queue --name stopped-array --array 1-1000 --chunk 1 true)
    client cancel "${array}_900"
    client cancel "$array"
    await "the array is canceled" task_is "$array" '.state == "canceled" and (.unconfirmed | not)'
}

record_projects() {
    mkdir "$HOME/paper"
    (
        cd "$HOME/paper" || exit
        echo sent | tee gone >kept
        TZ=Asia/Tokyo record_results
        record_more_checkpoints
    )
    record_head_jobs
    record_more_arrays
}

# Called once the node drains.
record_waiting_head_job() (
    ulimit -S -n 321
    sbatch_in "$shared" --job-name head-job --licenses licence --propagate=NOFILE --output head.out \
        --wrap 'ulimit -n; squeue --noheader --jobs "$SLURM_JOB_ID" --format %j'
)

# ---- checking ------------------------------------------------------------------------------------

# name_of TASK PATH: prints the name that the release gave to the checkpoint at this jq PATH.
name_of() {
    jq --raw-output "select(.name == \"$1\") | $2.name" "$recorded/tasks.jsonl"
}

has_every_save() {
    local task
    task=$(id_of cut-short)
    prints xx client cp "$task:ckpt/steps" -
    prints x client cp --from "$(name_of cut-short .previous_checkpoint)" "$task:ckpt/steps" -
    prints xxx client cp --from "$(name_of cut-short '.set_aside[0]')" "$task:ckpt/steps" -
    prints x client cp --attempt 1 "$task:outside" -
}

# The checks before the node is resumed.
check_stored_projects() {
    check "the daemon names the host that last used the directory" grep recorded-machine first.log
    check "the daemon names an option that its last start had" grep -e '--retain 3650d' first.log
    check "a member's unchanged upload displaces no result" prints changed copied "$(id_of sweep):" kept
    check "a task has its older checkpoint, a set-aside folder and an earlier attempt's files" has_every_save
}

head_job_runs() {
    becomes head-job '.state == "complete"'
    prints $'321\nhead-job' cat "$shared/head.out"
}

# The checks after it is resumed.
check_resumed_projects() {
    check "a queued task has its submitter's folder, home and time zone" \
        becomes queued-here '.exit_code == 0' $'sent\nsent\nAsia/Tokyo'
    check "a dependent lacks what its parent has deleted" becomes after-deleting '.exit_code == 0' kept
    check "a retry resumes from several folders" retry_prints $'1\n2' two-folders
    check "a retry resumes from all of /work, with its deletions" retry_prints $'kept\nmade' whole-work
    check "a desk starts again with its saved files" becomes desk '.exit_code == 0 and .attempt == 2' saved
    check "an admin's head job submits with the admin's rights" becomes queued-head '.exit_code == 0' 0
    check "a user's task on the host network has the user's rights" becomes mapped-root '.exit_code == 0' 65534
    check "members get their index as an argument" becomes indexed '.state == "complete"' $'4\n5'
    check "a queued job has its submitter's ulimit, and reaches the cluster" head_job_runs
}

# Once a second node has joined.
ranks_resume_from_all() {
    local retry
    retry=$(client retry --from "$(name_of merged-ranks .checkpoint)" "$(id_of merged-ranks)")
    await "the retry has ended" task_is "$retry" '.state == "complete" and (.unconfirmed | not)'
    prints $'both of-0 of-1\nboth of-0 of-1' client logs "$retry"
}
