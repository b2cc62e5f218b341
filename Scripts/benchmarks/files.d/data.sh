# shellcheck shell=bash
# The cases of data that is sent once: a data set, a large project, and a Python value. Sourced, not run.
#
# shellcheck disable=SC2154,SC2034 # The parts share the variables of Scripts/benchmarks/files.

# How often a short command is timed.
data_repeats=9

case_data() {
    local node_network=127.0.0 node_wrapper=() count peak=() theirs
    for count in $((set / 10)) "$set"; do
        new_cluster 2
        make_data small "$count"
        timed /usr/bin/time -f %M -o "$work/peak" client data put set data
        peak+=("$(calculate "$(<"$work/peak") / 1024")")
    done
    record "put of $set small files, client's memory, beside a tenth" MiB '<= 1.5' "${peak[1]}" "${peak[0]}"
    local ours=$figure
    # A set is synced when `put` ends, so the copies are too.
    # shellcheck disable=SC2016 # The inner shell expands it.
    timed sh -c 'rsync -a data "$0/1" && rsync -a data "$0/2" && sync -f "$0"' "$work/copies"
    record "put of $set small files, beside rsync -a to two folders" s '< 1' "$ours" "$figure"
    find "$work/copies" -mindepth 1 -delete

    quietly on_first --data set:set -v "$work/volume:/volume:ro" diff -rq set /volume/data
    time_starts "start on the set, beside no data"
    for _ in 1 2 3; do
        timed on_first -v "$work/volume:/volume:ro" sh -c 'tar -cf - -C /volume/data . | wc -c'
        theirs=$figure
        timed on_first --data set:set sh -c 'tar -cf - -C set . | wc -c'
        record "reading all of the set, beside a volume" s '<= 1.2' "$figure" "$theirs"
    done
    reboot_first
    time_starts "start on the set after a reboot, beside no data"
}

on_first() { client run --constraint node=node1 "$@"; }

time_starts() {
    local theirs
    for _ in $(seq "$data_repeats"); do
        timed on_first true
        theirs=$figure
        timed on_first --data set:set true
        record "$1" s '<= 1.5' "$figure" "$theirs"
    done
}

# Restarts node 1 with its unpacked trees in the folder of an earlier boot, and with an empty page cache.
reboot_first() {
    await "the unpacked set is synced" compgen -G "$work/node1/unpacked/*/*/synced"
    kill "${daemons[node1]}"
    wait "${daemons[node1]}" || true
    mv "$work/node1/unpacked/"* "$work/node1/unpacked/earlier"
    sync
    echo 3 >/proc/sys/vm/drop_caches
    start_node node1 start --allow-volume "$work/volume"
    quietly on_first true
}

case_many() {
    local node_network=127.0.0 node_wrapper=() count spent=() used
    for count in 100 "$many"; do
        new_cluster 1
        mkdir project
        cd project || return
        make_data small "$count"
        quietly client init
        echo 'echo 0' >main.sh
        quietly client run sh main.sh
        # Let the node finish its work in the background.
        sleep 10
        used=$(daemon_seconds)
        for number in $(seq "$data_repeats"); do
            echo "echo $number" >main.sh
            quietly /usr/bin/time -f '%U + %S' -o "$work/ours" client run sh main.sh
            [ "$(<"$work/output")" = "$number" ] || fail "the task ran an old main.sh"
            [ "$count" = "$many" ] || continue
            quietly /usr/bin/time -f '%U + %S' -o "$work/theirs" find . -printf %s
            record "edit and run with $many files, client beside find" 'CPU s' '<= 1.5' \
                "$(calculate "$(<"$work/ours")")" "$(calculate "$(<"$work/theirs")")"
        done
        spent+=("$(calculate "($(daemon_seconds) - $used) / $data_repeats")")
    done
    record "edit and run with $many files, node beside 100 files" 'CPU s' '<= 2' "${spent[1]}" "${spent[0]}"
}

# The CPU time of node 1's daemon, with the children that it has waited for.
daemon_seconds() { awk -v hz="$(getconf CLK_TCK)" '{ print ($14 + $15 + $16 + $17) / hz }' "/proc/${daemons[node1]}/stat"; }

case_value() {
    new_cluster 1
    cp "$parts/shared_value.py" .
    quietly env MAGPIE_NODE=ssh://near "$environment/bin/python" shared_value.py
    record "magpie.put of 100 MB for eight workers, sent beside its size" MiB '<= 1.1' "$(<"$work/output")" 95.37
}
