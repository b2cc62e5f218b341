# shellcheck shell=bash
# The cases in which one input goes to many nodes. Sourced, not run.
#
# shellcheck disable=SC2154,SC2016 # The parts share the variables of Scripts/benchmarks/files; tasks expand their own.

case_spread() { spread "$input MiB to $nodes nodes" true; }

case_kill() { spread "$input MiB to $nodes nodes, one killed" kill_half_way; }

# spread LABEL COMMAND: COMMAND runs during the transfer, and sets `victim` if it kills a node.
spread() {
    local one claims suspicions victim=none
    # Time one transfer on two nodes: in a larger cluster, the input's second copy would share the link and slow it.
    new_cluster 2
    submit_members 1 --constraint node=node2
    await_members node2
    one=$figure
    release_members

    add_nodes $((nodes - 2))
    await "every node has a lease" prints "$nodes" metric_sum lock_lease
    claims=$(metric_sum claims_granted_total) suspicions=$(count_suspicions)
    submit_members "$nodes"
    "$2"
    await_members "${!daemons[@]}"
    record "$1, beside one node" s '<= 3' "$figure" "$one"
    # The unit is the traffic of the single transfer, including headers and acknowledgements.
    record "$1: most that a node sent" copies '<= 4' \
        "$(calculate "$(senders | awk 'NR == 1 { print $1 }') / 2 ^ 20 / $(cut -d ' ' -f 2 <<<"$one")")"
    release_members
    record "$1: leases lost" incidents '<= 0' "$(metric_sum leases_lapsed_total)"
    record "$1: suspicions" incidents '<= 0' $(($(count_suspicions) - suspicions))
    # A killed node's claim count is lost with its metrics, so its member's second attempt is not counted as a repeat.
    [ "$victim" != node2 ] || claims=0
    record "$1: attempts repeated" incidents '<= 0' $(($(metric_sum claims_granted_total) - claims - nodes))
}

# submit_members COUNT OPTION...: starts the timing. Each member fills a node until `release_members`.
submit_members() {
    local cores
    cores=$(metric node1 cpu_capacity_cores)
    make_data large "$input"
    rm -rf started released
    mkdir started
    sent_by_nodes >"$work/sent"
    start_timing
    deadline=$((SECONDS + 300 + nodes * input * 10 / link))
    client run --array "1-$1" "${@:2}" --cpus "$cores" --upload data -v "$PWD:/volume" sh -c '
        date +%s.%N >"/volume/started/$MAGPIE_NODE_NAME"
        until [ -e /volume/released ]; do sleep 1; done
        diff -rq data /volume/data' >"$work/array.log" 2>&1 &
    submitter=$!
}

# Sleeps for a moment, and fails if the array has ended or is overdue.
watch_members() {
    [[ -e /proc/$submitter && $SECONDS -lt $deadline ]] || fail "not all members have started: $(<"$work/array.log")"
    sleep 0.2
}

# await_members NODE...: stops the timing at the last start on these nodes.
await_members() {
    local node
    for node in "$@"; do
        until [[ $node == "$victim" || -s started/$node ]]; do watch_members; done
    done
    stop_timing "$(sort -n started/* | tail -n 1)"
}

release_members() {
    touch released
    await "the array has ended" test ! -e "/proc/$submitter"
    wait "$submitter" || fail "the array failed: $(<"$work/array.log")"
}

kill_half_way() {
    until (($(link_bytes) - bytes_before >= (nodes - 1) * input << 19)); do watch_members; done
    victim=$(senders | awk '$2 != "node1" && !found++ { print $2 }')
    kill_node "$victim"
}

# Prints the bytes that each node has sent since the submission, and its name; the most come first.
senders() { sent_by_nodes | paste - "$work/sent" | awk '{ printf "%.0f %s\n", $2 - $4, $1 }' | sort -rn; }

# metric NODE NAME
metric() {
    curl -fsS --unix-socket "$work/$1/api.sock" http://localhost/metrics | grep "^magpie_$2 " | cut -d ' ' -f 2
}

# metric_sum NAME: adds a metric up over the living nodes.
metric_sum() {
    local node value sum=0
    for node in "${!daemons[@]}"; do
        [ "$node" != "$victim" ] || continue
        value=$(metric "$node" "$1") || fail "$node does not report $1"
        sum=$((sum + value))
    done
    echo "$sum"
}

# Prints how often a node has logged a running node as suspect or dead.
count_suspicions() {
    local node
    for node in "${!daemons[@]}"; do cat "$work/$node.log"; done |
        awk -v victim="name=$victim " '/ state=(suspect|dead) / && $0 !~ victim { count++ } END { print count + 0 }'
}
