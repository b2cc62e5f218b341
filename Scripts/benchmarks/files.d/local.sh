# shellcheck shell=bash
# The cases on loopback. Sourced, not run.
#
# shellcheck disable=SC2154,SC2034 # The parts share the variables of Scripts/benchmarks/files.

case_loopback() {
    local theirs
    new_cluster 1
    make_data large "$loopback"
    timed copy_by_rsync data 1
    theirs=$figure
    verify_copy "$work/copies/1"
    start_timing
    quietly client run --upload data date +%s.%N
    stop_timing "$(<"$work/output")"
    verify_upload
    record "$loopback MiB on loopback, until the task starts" s '<= 1.5' "$figure" "$theirs"
}

# The client uses node 1 and the task runs on node 2, so the data passes through both.
case_memory() {
    local node_network=127.0.0 node_wrapper=() size part
    local -A peaks
    for size in "$memory" $((memory * 10)); do
        new_cluster 2
        make_data large "$size"
        note_peaks up run --constraint node=node2 --upload data true
        verify_upload --constraint node=node2

        new_cluster 2
        make_data large "$size"
        make_outputs --constraint node=node2
        note_peaks down cp "$id:" fetched
        verify_copy fetched/data
    done
    for part in {up,down}', '{client,node1,node2}; do
        record "memory for $size MiB $part, beside $memory MiB" MiB '<= 1.25' "${peaks[$size $part]}" "${peaks[$memory $part]}"
    done
}

# note_peaks DIRECTION ARGUMENT...: runs the client, and records its peak memory and each daemon's since its start.
note_peaks() {
    local node
    quietly /usr/bin/time -f %M -o "$work/peak" client "${@:2}"
    peaks["$size $1, client"]=$(calculate "$(<"$work/peak") / 1024")
    for node in node1 node2; do
        peaks["$size $1, $node"]=$(awk '/^VmHWM:/ { print $2 / 1024 }' "/proc/${daemons[$node]}/status")
    done
}
