# shellcheck shell=bash
# What is stored since release 0.5.0: which results are fetched, pauses, grids, GPU use, and a project's settings.
# Sourced after projects.sh: by `record`, which calls the first half, and by `check-state`, which calls the second.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells and jq; the two scripts set the variables.

pretend_gpu
# The project's volume.
mkdir "$shared/outside"
echo outside >"$shared/outside/file"

# make_project: lays out the project whose magpie.toml is on standard input.
make_project() {
    mkdir -p "$shared/thesis/part"
    cat >"$shared/thesis/magpie.toml"
    echo ignored >"$shared/thesis/part/data"
    echo data >"$shared/thesis/.gitignore"
}

# Prints what a task in that project has of it.
project_script='echo "${PWD##*/} $SEED $MODE"; cat data /outside/file'

# ---- recording -----------------------------------------------------------------------------------

record_fetched_results() {
    local name
    mkdir "$HOME/results"
    cd "$HOME/results" || exit
    for name in unfetched fetched discarded; do
        run_to_end "$name" --download out sh -c 'echo "$0" >out' "$name"
    done
    run_to_end half-fetched --grid n=1,2 --chunk 1 --download 'out-*' sh -c 'echo "$0" >"out-$0"' '{n}'
    client cp fetched: .
    client discard discarded
    client cp "$(client list --name half-fetched -o name)_1:" .
    await "the results are marked" task_is half-fetched '.results | .total.count == 2 and .unfetched.count == 1'
    task_is fetched '.results.state == "fetched"'
    task_is discarded '.results.state == "discarded"'
}

# A task in a project stores all exported variables, so this one has few.
queue_with_seed() {
    env -i PATH=/usr/bin:/bin HOME="$HOME" MAGPIE_DATA_DIR="$MAGPIE_DATA_DIR" XDG_CONFIG_HOME="$XDG_CONFIG_HOME" SEED=3 \
        "${bounded[@]}" "$(type -P client)" run -d --constraint stage=upgraded "$@"
}

record_project() {
    make_project <<END
cpus = 0.25
env = ["MODE=offline"]
volume = ["$shared/outside:/outside:ro"]
END
    cd "$shared/thesis/part" || exit
    client init --confirm
    cp ../magpie.toml "$work/config/magpie/confirmed" "$work/result/"
    queue_with_seed --name queued-project sh -c "$project_script"
    queue_with_seed --name queued-words --array 4-5 echo 'out-{}.txt'
}

# Called while there is a second node. Its daemon freezes, so the lock drops its paused attempt.
record_dropped_attempt() {
    client nodes drain first --detach
    client run -d --name dropped --patience 1s sh -c '[ "$MAGPIE_NODE_NAME" = first ] || exec sleep infinity'
    await "the task is running" task_is dropped '.state == "running"'
    client nodes resume first
    kill -STOP "${daemons[guest]}"
    await "the task has run again" task_is dropped '.state == "complete" and .attempt == 2 and (.unconfirmed | not)'
    kill -CONT "${daemons[guest]}"
    await "both nodes are alive" prints 2 alive_nodes
}

record_results_and_sweeps() {
    (record_fetched_results)
    (record_project)
    queue --name queued-grid --grid lr=0.1,0.01 --grid seed=1-2 echo '--lr={lr}' 'seed{seed}'
    queue --name queued-patient --patience 3h true
    queue --name queued-model --gpus a100:1 test -e /dev/nvidia0
    client run -d --name measured --gpus 1 sleep infinity
    await "the task is running" task_is measured '.state == "running"'
    await "its GPU has been read" gpu_is_read measured
    client cancel measured
    await "its GPU use is stored" task_is measured '.gpus.mean_percent and (.unconfirmed | not)'
}

# ---- checking ------------------------------------------------------------------------------------

results_are_whole() {
    prints unfetched copied "$(id_of unfetched):" out
    prints $'1\n2' copied "$(id_of half-fetched):" out-1 out-2
}

project_is_confirmed() {
    make_project <"$recorded/magpie.toml"
    cp "$recorded/confirmed" config/magpie/
    cd "$shared/thesis/part" || exit
    SEED=4 prints $'part 4 offline\nignored\noutside' client run sh -c "$project_script"
}

# The checks after the node is resumed.
check_resumed_results() {
    check "results that nobody has fetched are whole" results_are_whole
    check "a queued task has its project's subfolder, variables and ignored files" \
        becomes queued-project '.exit_code == 0' $'part 3 offline\nignored\noutside'
    check "a project's file and its confirmation hold" project_is_confirmed
    check "a grid's members get their values" becomes queued-grid '.state == "complete"' \
        "$(printf -- '--lr=%s seed%s\n' 0.1 1 0.1 2 0.01 1 0.01 2)"
    check "members get their index inside a word" becomes queued-words '.state == "complete"' $'out-4.txt\nout-5.txt'
    check "a task keeps its patience" becomes queued-patient '.exit_code == 0 and .patience_seconds == 10800'
    check "a task gets the GPU model that it named" becomes queued-model '.exit_code == 0'
}
