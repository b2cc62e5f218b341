# shellcheck shell=bash
# A cluster of nodes in network namespaces, for the trials. Sourced, not run.
#
# The script sets `from` to the directory of the programs, and calls `isolate` first.
# shellcheck source=Scripts/lib/harness.sh
source "$(dirname "${BASH_SOURCE[0]}")/harness.sh"
# shellcheck source=Scripts/lib/layout.sh
source "$root/Scripts/lib/layout.sh"

from=''
# The process of each node's daemon, by the node's name: node1, node2 and so on.
declare -A daemons

# require_torch DIR: creates an environment with PyTorch there, unless it has one.
require_torch() {
    [ ! -x "$1/bin/torchrun" ] || return 0
    [ ! -e "$1" ] || fail "$1 has no bin/torchrun; install torch there, or name a new folder"
    command -v micromamba >/dev/null || fail "install micromamba, or name an environment with torch by --env"
    micromamba create --quiet -y -p "$1" -c conda-forge 'pytorch=*=cpu_generic*' numpy pip
}

# enter_project: makes the folder `work`, which is removed with the script's end, and enters an empty project in it.
enter_project() {
    work=$(mktemp -d -t "magpie-${0##*/}-XXXXXX")
    # shellcheck disable=SC2317 # `end_with_script` calls it.
    tidy_up() {
        for node in "$work"/node?; do "$from/daemon" purge --data-dir "$node" >/dev/null; done
        rm -rf --one-file-system "$work"
    }
    end_with_script
    export PATH=$from:/usr/bin:/bin:/usr/sbin XDG_CACHE_HOME=$work/cache
    mkdir "$work/project"
    cd "$work/project" || return
}

# form_cluster COUNT OPTION...: starts three to nine nodes with one CPU each, and points the client at the first.
#
# Node N has the address 10.99.0.N. Every node has another name for its interface, and the same docker0.
form_cluster() {
    local number name token
    node_count=$1 node_options=("${@:2}")
    mkdir -p /run/netns
    mount -t tmpfs none /run/netns
    ip link add hub up type bridge
    for number in $(seq "$node_count"); do
        name=node$number
        ip netns add "$name"
        ip -n "$name" link add docker0 up type bridge
        ip link add "$name" up master hub type veth peer name "eth$number" netns "$name"
        printf '%s\n' 'addr add 172.17.0.1/16 dev docker0' "addr add 10.99.0.$number/24 dev eth$number" \
            "link set eth$number up" 'link set lo up' | ip -n "$name" -batch -
    done
    start_node node1 start
    token=$(daemon token --data-dir "$work/node1" 2>/dev/null)
    for number in $(seq 2 "$node_count"); do MAGPIE_TOKEN=$token start_node "node$number" join 10.99.0.1:7946; done
    export MAGPIE_NODE=unix:$work/node1/api.sock
    await "the cluster has its voters" is_cluster_whole
}

is_cluster_whole() {
    client health -o json && client nodes -o json |
        jq -e "(map(select(.state == \"alive\")) | length == $node_count) and (map(select(.voter)) | length >= 3)"
}

# start_node NAME WORD...
start_node() {
    [ ! -e "$work/$1.log" ] || { cat "$work/$1.log" >>"$work/$1.earlier.log" && rm "$work/$1.log"; }
    nsenter "--net=/run/netns/$1" daemon "${@:2}" --name "$1" --data-dir "$work/$1" --bind "10.99.0.${1#node}:7946" \
        --label "node=$1" --cpus 1 --allow-host-network "${node_options[@]}" >"$work/$1.log" 2>&1 &
    daemons[$1]=$!
    await_ready $! "$work/$1.log"
}

# kill_node NAME: kills a node's daemon at the time `killed_at`, then its containers. The client uses another node.
kill_node() {
    kill -KILL "${daemons[$1]}"
    # shellcheck disable=SC2034
    killed_at=$EPOCHREALTIME
    wait "${daemons[$1]}" 2>/dev/null || true
    daemon purge --data-dir "$work/$1" >/dev/null
    MAGPIE_NODE=unix:$work/node$((${1#node} % node_count + 1))/api.sock
}

# revive_node NAME: starts a killed node again.
revive_node() {
    start_node "$1" start
    await "$1 is back" is_cluster_whole
}

# succeeds TASK: waits for a task, and shows it unless it is complete.
succeeds() { timeout 900 client wait "$1" >/dev/null || { client status "$1" && client logs "$1" && false; }; }

# nodes_of TASK: prints the nodes of a task's ranks, in order.
nodes_of() { client status "$1" -o json | jq -r '[.ranks[].node] | join(" ")'; }

# serve_rsync NUMBER...: lets these nodes receive into `$work/copies`. Only the nodes' namespaces can reach them.
serve_rsync() {
    local number
    mkdir "$work/copies"
    printf '%s\n' 'use chroot = no' 'munge symlinks = no' 'reverse lookup = no' 'log file = /dev/null' '[copies]' \
        "path = $work/copies" 'uid = 0' 'gid = 0' 'read only = no' >"$work/rsyncd.conf"
    for number in "$@"; do
        nsenter "--net=/run/netns/node$number" rsync --daemon --no-detach --config "$work/rsyncd.conf" </dev/null &
        await "rsync listens" nsenter --net=/run/netns/node1 rsync "rsync://10.99.0.$number/"
    done
}

# copy_by_rsync DIR NUMBER...: copies from node 1 to all these at once. A search for unchanged blocks would only slow it down.
copy_by_rsync() {
    local number processes=()
    for number in "${@:2}"; do
        nsenter --net=/run/netns/node1 rsync -a --fsync --whole-file "$1/" "rsync://10.99.0.$number/copies/$number/" &
        processes+=($!)
    done
    for number in "${processes[@]}"; do wait "$number"; done
}
