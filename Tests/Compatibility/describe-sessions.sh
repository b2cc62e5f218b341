# shellcheck shell=bash
# What a node offers since release 0.8.0: bulk changes, brief lists, architectures, --sync, and who holds the GPUs.
# Sourced by `describe-node`.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells; `describe-node` sets the variables.

# Called while the fourth node is there.
describe_holders() {
    local waiting
    task=$(client run -d --gpus 1 --constraint node=fourth sleep infinity)
    await "the task is running" task_is "$task" '.state == "running"'
    waiting=$(client run -d --gpus 1 --constraint node=fourth true)
    await "the shares count the GPU" reply_has /v1/shares 'any(.gpu_holders and .queued_for_gpus)'
    call GET /v1/shares | grep gpu
    client cancel "$waiting" "$task" >/dev/null
    await "the task has ended" task_is "$task" '.ended and (.unconfirmed | not)'
}

describe_bulk_changes() {
    task=$(client run -d --name bulk --constraint stage=never true)
    call POST /v1/tasks/update '' "{\"ids\": [\"$task\"], \"update\": {\"hold\": true}}"
    call GET '/v1/tasks?name=bulk&reasons=true&unresolved=true' | grep -E ' -> |\.waiting'
    request GET '/v1/tasks?name=bulk' --header 'Accept: text/vnd.magpie.tasks' | cut -f 1,2 |
        sed "s/$task\t/a brief list begins with the ID and /"
    call POST /v1/tasks/cancel '' "{\"ids\": [\"$task\"]}" | sed -n 's/ -> / with ids&/p'
    await "the task is canceled" task_is "$task" '.state == "canceled" and (.unconfirmed | not)'
    task=$(client retry "$task")
    describe_task ' \.replaces'
    client cancel "$task" >/dev/null
}

describe_architectures() {
    run_and_describe '\.arch' --arch x86_64 true
    call POST /v1/blobs/missing '' '{"digests": []}' | grep architectures
}

describe_synced_tasks() (
    export HOME=$work/home
    mkdir -p "$HOME/paper"
    cd "$HOME/paper" || exit
    printf '%s\n' 'checkpoint-outputs = true' 'slurm = true' 'timeout = "1h"' >magpie.toml
    client init --confirm >&2
    task=$(client run -d --sync --no-default timeout --checkpoint ckpt sleep infinity)
    echo edit >code
    client exec "$task" cp code result
    echo "exec in a synced task brings the $(<result)"
    cd "$work" || exit
    describe_task '\.spec\.(sync|checkpoint_outputs|local_(arch|watched))'
    call POST '/v1/tasks/{id}/snapshot' "$task" '{"lookups": true}' | sed -n 's/ -> / with lookups&/p'
    client cancel "$task" >/dev/null
    await "the task has ended" task_is "$task" '.ended and (.unconfirmed | not)'
    cd "$HOME/paper" || exit
    exits_with client undo --list
    exits_with client undo --forget
)
