# shellcheck shell=bash
# The links and the sshd. Sourced, not run.
#
# shellcheck disable=SC2154 # The parts share the variables of Scripts/benchmarks/files.

# Gives each node a limited link to the bridge. The script's own namespace gets two more links to node 1: far and near.
make_links() {
    local number
    make_node_networks "$nodes"
    for number in $(seq "$nodes"); do
        limit_rate "node$number" "$link"
        limit_rate "eth$number" "$link" -n "node$number"
        use_cubic "eth$number" 10.99.0.0/24 -n "node$number"
    done
    gcc -O2 -Wall -o "$work/tools/delay" "$parts/delay.c"
    make_client_link far 10.98.0 "$delay"
    make_client_link near 10.98.1 0
}

# limit_rate DEVICE MBIT [-n NAMESPACE]: limits what a device sends. Its queue holds 50 ms, and drops the rest.
limit_rate() { tc "${@:3}" qdisc add dev "$1" root tbf rate "$2mbit" burst $((16384 + $2 * 250)) latency 50ms; }

# use_cubic DEVICE NETWORK [-n NAMESPACE]: selects Linux's usual congestion control, whatever this machine's is.
use_cubic() { ip "${@:3}" route replace "$2" dev "$1" congctl cubic; }

# make_client_link NAME NETWORK MS: the node's end has the address NETWORK.1.
make_client_link() {
    # Busy cores must not add to the delay.
    nice -n -20 delay "$1" "to-$1" $(($3 * 500)) 2>>"$work/delay.log" &
    await "the relay has made its devices" ip link show "to-$1"
    ip link set "to-$1" netns node1
    raise_end "to-$1" "$2.1" -n node1
    raise_end "$1" "$2.2"
}

# raise_end DEVICE ADDRESS [-n NAMESPACE]
raise_end() {
    ip "${@:3}" addr add "$2/24" dev "$1"
    ip "${@:3}" link set "$1" txqueuelen 10000 up
    limit_rate "$1" "$rate" "${@:3}"
    use_cubic "$1" "${2%.*}.0/24" "${@:3}"
}

# Prints the bytes that all links have carried. What one node sends to another counts once.
link_bytes() {
    awk '$1 ~ /^(far|near):/ { sum += $2 + $10 } $1 ~ /^node/ { sum += $10 } END { printf "%.0f\n", sum }' /proc/net/dev
}

# Prints each node's name, and the bytes that it has sent to the bridge.
sent_by_nodes() { awk '$1 ~ /^node/ { sub(":", "", $1); print $1, $2 }' /proc/net/dev; }

# Starts an sshd beside node 1. `ssh` then knows it as far, as near, and as shared, which is far with a control master.
serve_ssh() {
    mkdir -p /run/sshd "$HOME/.local/lib/magpie"
    ln -s "$work/bin" "$HOME/.local/lib/magpie/current"
    ssh-keygen -q -t ed25519 -N '' -f "$work/key"
    echo "* $(<"$work/key.pub")" >"$work/known_hosts"
    cat >"$work/sshd_config" <<END
HostKey $work/key
AuthorizedKeysFile $work/key.pub
AuthenticationMethods publickey
StrictModes no
PermitUserRC no
PidFile none
SetEnv HOME=$HOME MAGPIE_NODE=unix:$work/node1/api.sock MAGPIE_SCRIPT=$MAGPIE_SCRIPT
END
    cat >"$work/ssh_config" <<END
IdentityFile $work/key
IdentityAgent none
UserKnownHostsFile $work/known_hosts
BatchMode yes
Host far shared
    HostName 10.98.0.1
Host near
    HostName 10.98.1.1
Host shared
    ControlPath $work/master
END
    # ssh does not look for its configuration in HOME.
    printf '#!/bin/sh\nexec /usr/bin/ssh -F %s "$@"\n' "${work@Q}/ssh_config" >"$work/tools/ssh"
    chmod +x "$work/tools/ssh"
    # sshd overwrites its environment, so `end_with_script` cannot find it. Its sessions would also outlive the link.
    trap 'exit_code=$?; end_sshd; end_started' EXIT
    nsenter --net=/run/netns/node1 /usr/sbin/sshd -D -e -f "$work/sshd_config" 2>"$work/sshd.log" &
    await "sshd lets us in" ssh near true
    ssh -M -N shared 2>>"$work/ssh.log" &
    await "the control master runs" ssh -O check shared
}

end_sshd() {
    local process
    for process in $(ip netns pids node1); do
        [[ $(readlink "/proc/$process/exe") != */sshd* ]] || kill "$process" || true
    done 2>/dev/null
}
