# shellcheck shell=bash
# Options, a work folder and nodes for the trials and benchmarks. Sourced, not run.
#
# A script calls `read_options` and `prepare`, installs what it needs, and calls `enter_project` and `start_nodes`.
# Nodes have the default profile, unless the script is about a lost node or lease.
# shellcheck source=Scripts/lib/harness.sh
source "$(dirname "${BASH_SOURCE[0]}")/harness.sh"
# shellcheck source=Scripts/lib/layout.sh
source "$root/Scripts/lib/layout.sh"

from='' node_count=0 node_network=127.0.0 exit_code=0
# The process of each node's daemon, by the node's name: node1, node2 and so on.
declare -A daemons
# A command that runs each daemon in its own process, such as setpriv.
node_wrapper=()

# skip REASON: ends a script that cannot run here, so that Scripts/trial reports it as skipped.
skip() {
    echo "SKIPPED: $1" >&2
    exit 77
}

# read_options 'NAME:path|number|text ...' ARGUMENT...: sets the variable NAME for each --NAME.
# If the list ends with "...", the first other argument and all after it go into `rest`.
read_options() {
    local known=" $1 " value
    shift
    given=("$@")
    while [[ ${1-} == --* && $known == *" ${1#--}:"* ]]; do
        value=${2-}
        [ -n "$value" ] || fail "$1 needs a value; see --help"
        case $known in
            *" ${1#--}:path "*) value=$(realpath -ms -- "$value") ;;
            *" ${1#--}:number "*) [[ $value =~ ^(0|[1-9][0-9]{0,8})$ ]] || fail "$1 needs a number" ;;
        esac
        printf -v "${1#--}" %s "$value"
        shift 2
    done
    case ${1-} in -h | --help) usage && exit ;; esac
    rest=("$@")
    [[ $# -eq 0 || $known == *' ... ' ]] || fail "unknown argument ${rest[0]}; see --help"
    [[ -z $from || -x $from/daemon ]] || fail "--from: $from has no daemon; build it with Scripts/build"
}

# prepare PACKAGE...: requires root, installs these Debian packages too, and builds the programs unless --from names them.
# shellcheck disable=SC2120
prepare() {
    [ "$(id -u)" -eq 0 ] || skip "needs root"
    install_packages "${MAGPIE_PACKAGES[@]}" "$@"
    [ -n "$from" ] || from=$(build_programs)
}

require_debian() { grep -qsx 'ID=debian' /etc/os-release || skip "needs Debian"; }

# require_torch DIR: creates an environment with PyTorch there, unless it has one.
require_torch() {
    [ ! -x "$1/bin/torchrun" ] || return 0
    [ ! -e "$1" ] || fail "$1 has no bin/torchrun; install torch there, or name a new folder"
    command -v micromamba >/dev/null || skip "needs micromamba, or an environment with torch in $1"
    micromamba create --quiet -y -p "$1" -c conda-forge 'pytorch=*=cpu_generic*' numpy pip
}

# Makes the folder `work`, which is removed when the script ends. After a failure, the logs in it are kept.
make_work() {
    work=$(mktemp -d -t "magpie-${0##*/}-XXXXXX")
    end_with_script
    trap 'exit_code=$?; end_started' EXIT
    export PATH=${from:+$from:}$PATH XDG_CACHE_HOME=$work/cache
}

tidy_up() {
    [ "$exit_code" -eq 0 ] || keep_logs "$work"/*.log
    remove_nodes
    ! mountpoint -q "$work/bin" || umount --lazy "$work/bin"
    rm -rf --one-file-system "$work"
}

# Restarts the script without a network, and enters an empty project in `work`. Every user can run `$work/bin/client`.
enter_project() {
    isolate --from "$from" "${given[@]}"
    make_work
    chmod 755 "$work"
    mkdir "$work"/{bin,project}
    mount --bind -o ro "$from" "$work/bin"
    PATH=$work/bin:/usr/bin:/bin:/usr/sbin
    cd "$work/project" || return
}

# await_promptly CONDITION COMMAND...: `await` without backoff, for a state that is timed or short-lived.
await_promptly() {
    local end=$((SECONDS + 300))
    until "${@:2}" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$end" ] || fail "timed out waiting until $1"
        sleep 0.1
    done
}

# start_nodes COUNT OPTION...: adds nodes to the cluster, and points the client at the first.
#
# Node N has the address 127.0.0.N and the label node=nodeN. In an option, {} stands for the node's name.
start_nodes() {
    local token
    node_options=("${@:2}")
    for _ in $(seq "$1"); do
        if [ $((++node_count)) -eq 1 ]; then
            start_node node1 start
        else
            token=$(daemon token --data-dir "$work/node1" 2>/dev/null)
            MAGPIE_TOKEN=$token start_node "node$node_count" join "$node_network.1:7946"
        fi
    done
    export MAGPIE_NODE=unix:$work/node1/api.sock
    [ "$node_count" -lt 3 ] || await "the cluster has its voters" is_cluster_whole
}

# start_nodes_apart COUNT OPTION...: `start_nodes` with one CPU and a network namespace each, which tasks may use.
start_nodes_apart() {
    make_node_networks "$1"
    start_nodes "$@" --cpus 1 --allow-host-network
}

# make_node_networks COUNT: makes a network namespace on one bridge for each node that `start_nodes` will start.
#
# Node N has the address 10.99.0.N. Every node has another name for its interface, and the same docker0.
make_node_networks() {
    local number name
    mkdir -p /run/netns
    mount -t tmpfs none /run/netns
    ip link add hub up type bridge
    for number in $(seq "$1"); do
        name=node$number
        ip netns add "$name"
        ip -n "$name" link add docker0 up type bridge
        ip link add "$name" up master hub type veth peer name "eth$number" netns "$name"
        printf '%s\n' 'addr add 172.17.0.1/16 dev docker0' "addr add 10.99.0.$number/24 dev eth$number" \
            "link set eth$number up" 'link set lo up' | ip -n "$name" -batch -
    done
    node_network=10.99.0 node_wrapper=(nsenter '--net=/run/netns/{}')
}

is_cluster_whole() {
    client health -o json && client nodes -o json |
        jq -e "(map(select(.state == \"alive\")) | length == $node_count) and (map(select(.voter)) | length >= 3)"
}

# start_node NAME WORD...: starts one daemon, with the options of the last `start_nodes`.
start_node() {
    local log=$work/$1.log
    [ ! -e "$log" ] || { cat "$log" >>"$work/$1.earlier.log" && rm "$log"; }
    "${node_wrapper[@]//'{}'/$1}" daemon "${@:2}" --name "$1" --data-dir "$work/$1" --label "node=$1" \
        --bind "$node_network.${1#node}:7946" "${node_options[@]//'{}'/$1}" >"$log" 2>&1 &
    daemons[$1]=$!
    await_promptly "$1 is ready" is_ready_or_gone $! "$log"
    await_ready $! "$log"
}

# stop_node NAME: stops a node's daemon, and leaves its containers running.
stop_node() {
    kill "${daemons[$1]}"
    await_promptly "$1 has stopped" test ! -e "/proc/${daemons[$1]}"
    wait "${daemons[$1]}"
}

# Removes the containers and the data of all nodes, which must have stopped.
remove_nodes() {
    local node
    for node in "${!daemons[@]}"; do
        daemon purge --data-dir "$work/$node" >/dev/null
        rm -rf --one-file-system "${work:?}/$node"
    done
    daemons=() node_count=0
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

# copy_by_rsync DIR NUMBER...: copies from node 1 to these nodes in parallel, without the slower delta algorithm.
copy_by_rsync() {
    local number copiers=()
    for number in "${@:2}"; do
        nsenter --net=/run/netns/node1 rsync -a --fsync --whole-file --timeout 900 "$1/" \
            "rsync://10.99.0.$number/copies/$number/" &
        copiers+=($!)
    done
    for number in "${copiers[@]}"; do wait "$number"; done
}
