# shellcheck shell=bash
# What the cases share: nodes, content and figures. Sourced, not run.
#
# shellcheck disable=SC2154,SC2034 # The parts share the variables of Scripts/benchmarks/files.

# new_cluster COUNT: replaces all nodes and files. The client's folder becomes one that tasks can mount as a volume.
new_cluster() {
    local process
    # Kill all daemons at once, since a node that leaves gracefully first hands its files over.
    for process in $(jobs -rp); do [[ " ${daemons[*]} " != *" $process "* ]] || kill -KILL "$process"; done 2>/dev/null
    for process in "${daemons[@]}"; do wait "$process" || true; done 2>/dev/null
    remove_nodes
    cd "$work/volume" || return
    find "$work/volume" "$work/copies" -mindepth 1 -delete
    rm -rf "$work/cache"
    add_nodes "$1"
    quietly client run --constraint "node=node$1" true
}

add_nodes() { start_nodes "$1" --allow-volume "$work/volume"; }

# quietly COMMAND...: leaves the command's output in `$work/output`, and shows it only if the command fails.
quietly() {
    attend "$@" >"$work/output" 2>"$work/errors" || fail "'$*' failed: $(tail -qn 10 "$work/output" "$work/errors")"
}

# make_data large MIB | small COUNT: fills the folder `data` with new content.
make_data() {
    rm -rf data
    mkdir data
    case $1 in
        large) head -c "$2M" /dev/urandom >data/large ;;
        small) python3 "$parts/small_files.py" data "$2" ;;
    esac
}

# make_outputs OPTION...: runs a task whose outputs are a copy of `data`, and sets `id`.
make_outputs() {
    id=$(client run -d "$@" -v "$work/volume:/volume:ro" --download data cp -r /volume/data .)
    quietly succeeds "$id"
    rm -rf fetched
    mkdir fetched
}

# verify_copy DIR: fails unless DIR has the same files as `data`, apart from the client's temporary ones.
verify_copy() { quietly diff -rq -x '.magpie-*' data "$1"; }

# verify_upload OPTION...: fails unless a task finds `data` as it is here.
verify_upload() { quietly client run "$@" -v "$work/volume:/volume:ro" --upload data diff -rq data /volume/data; }

calculate() { awk "BEGIN { printf \"%.4f\", $1 }"; }

# Prints the machine's busy ticks, and all its ticks.
cpu_ticks() { awk '{ busy = $2 + $3 + $4 + $7 + $8 + $9; printf "%.0f %.0f\n", busy, busy + $5 + $6; exit }' /proc/stat; }

start_timing() {
    sync -f "$work"
    bytes_before=$(link_bytes)
    read -r busy_before ticks_before < <(cpu_ticks)
    began=$EPOCHREALTIME
}

# stop_timing [TIME]: sets `seconds`, `mib` on the links, `cpu` in percent, and `figure`, which has all three.
stop_timing() {
    local ended=${1-$EPOCHREALTIME} busy ticks
    read -r busy ticks < <(cpu_ticks)
    seconds=$(calculate "$ended - $began")
    mib=$(calculate "($(link_bytes) - $bytes_before) / 2 ^ 20")
    cpu=$((ticks > ticks_before ? 100 * (busy - busy_before) / (ticks - ticks_before) : 0))
    figure="$seconds $mib $cpu"
}

timed() {
    start_timing
    quietly "$@"
    stop_timing "$EPOCHREALTIME"
}

# record WORK UNIT GOAL MAGPIE [BESIDE]: adds a row for table.py, and shows it as progress.
record() { printf '%s\t%s\t%s\t%s\t%s\n' "${@:1:4}" "${5-}" | tee -a "$work/rows" >&2; }
