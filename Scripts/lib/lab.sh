# shellcheck shell=bash
# A lab of minimal Debian hosts with real sshds, and a laptop, on a network of their own. Sourced, not run.
#
# The laptop's user `me` may log in to gpu1, gpu2, ... as these:
#   root
#   lab    no sudo, and one home folder on all hosts; the default in the laptop's ssh configuration
#   ops    sudo without a password
#   pat    sudo with $sudo_password
#
# shellcheck disable=SC2016 # Quoted scripts are for other shells.
# shellcheck source=Scripts/lib/debian.sh
source "$(dirname "${BASH_SOURCE[0]}")/debian.sh"

sudo_password='open $esame'
lab_hosts_max=200
# Words before each command on a host, with which a test gives it a deadline.
lab_deadline=()

# open_lab WHEEL PROGRAMS PACKAGES ARGUMENT...: makes the system in $lab, and restarts the script with its
# arguments in namespaces that reach nothing else. Without a wheel, it packs one of PROGRAMS, or of a new build.
open_lab() {
    local wheel=$1 extras
    if [ "${ISOLATED_PROCESS:-}" != $$ ]; then
        [ "$(id -u)" -eq 0 ] || fail "namespaces and containers need root"
        install_packages iproute2 procps util-linux jq:jq
        # The lab is kept in memory, by a mount that ends with the script.
        [ "${LAB_PROCESS:-}" = $$ ] || LAB_PROCESS=$$ exec unshare --mount "$0" "${@:4}"
        lab=$(mktemp -d -t magpie-lab-XXXXXX)
        export lab
        echo $$ >"$lab/keeper"
        mount -t tmpfs -o mode=755,size=75% lab "$lab"
        trap tidy_up EXIT
        read -ra extras <<<"$3"
        [[ $3 != *systemd* ]] || install_packages systemd-container
        minimal_debian "$lab/system" openssh-server sudo python3-venv mount "${extras[@]}" >"$lab/system.log" 2>&1 &
        [ -n "$wheel" ] || wheel=$(test_wheel "$lab" ${2:+--from "$2"})
        wait $! || fail "could not make a Debian system: $(tail "$lab/system.log")"
        add_accounts
        mkdir -p "$lab/laptop/home/me"
        cp "$wheel" "$lab/laptop/home/me/"
    fi
    isolate "${@:4}"
    end_with_script
    mount -t tmpfs run /run
    ip link add lab type bridge
    ip link set lab up
    add_hosts laptop
}

add_accounts() {
    local number
    rm -rf "$lab/system"/var/{lib/apt/lists,cache/apt}/*
    for number in $(seq "$lab_hosts_max"); do echo "10.54.0.$number gpu$number"; done >>"$lab/system/etc/hosts"
    env -i PATH=/usr/sbin:/usr/bin unshare --root="$lab/system" sh -ec '
        for user in me lab ops pat; do useradd --create-home --shell /bin/bash $user; done
        chpasswd
        printf "ops ALL=(ALL) NOPASSWD: ALL\npat ALL=(ALL) ALL\n" >/etc/sudoers.d/lab
        mkdir /home/me/.ssh && cd /home/me/.ssh
        ssh-keygen -q -t ed25519 -N "" -f id_ed25519
        cp id_ed25519.pub /etc/ssh/lab_keys
        echo "AuthorizedKeysFile /etc/ssh/lab_keys" >/etc/ssh/sshd_config.d/lab.conf
        echo "gpu* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts
        printf "Host gpu*\n  User lab\n  KexAlgorithms curve25519-sha256\n" >config
        chown -R me: .' <<<"pat:$sudo_password"
}

# add_hosts HOST...: makes and boots hosts. Only /usr is an overlay, since containers' layers cannot lie on one.
add_hosts() {
    local host number
    for host; do
        number=${host#gpu}
        mkdir -p "$lab/$host/usr" "$lab/$host".{upper,work}
        tar -C "$lab/system" --exclude=./usr -c . | tar -C "$lab/$host" --numeric-owner -x
        mount -t overlay usr "$lab/$host/usr" \
            -o "lowerdir=$lab/system/usr,upperdir=$lab/$host.upper,workdir=$lab/$host.work"
        mount --bind "$lab/system/home/lab" "$lab/$host/home/lab"
        echo "$host" >"$lab/$host/etc/hostname"
        tr -d - </proc/sys/kernel/random/uuid >"$lab/$host/etc/machine-id"
        : >"$lab/$host/etc/resolv.conf"
        ip netns add "$host"
        ip link add name "$host" master lab up type veth peer name eth0 netns "$host"
        ip -n "$host" address add "10.54.0.${number/laptop/250}/24" dev eth0
        ip -n "$host" link set eth0 up
        ip -n "$host" link set lo up
    done
    power_on "$@"
}

hierarchies() { findmnt --list --noheadings --output TARGET --types cgroup,cgroup2 | grep ^/sys/fs/cgroup; }

# Gives this process control groups of its own: nodes name theirs after their data directories, which are alike.
enter_groups() {
    local hierarchy group file
    for hierarchy in $(hierarchies); do
        group=$hierarchy/${lab##*/}-$1
        mkdir -p "$group"
        for file in cpuset.cpus cpuset.mems; do
            [ ! -e "$hierarchy/$file" ] || cat "$hierarchy/$file" >"$group/$file"
        done
        echo "$BASHPID" >"$group/cgroup.procs"
    done
}

# Container runtimes call pivot_root, which fails in a chroot.
boot_plainly() {
    # shellcheck disable=SC2046
    exec nsenter --net="/run/netns/$1" unshare --mount --uts --ipc --cgroup --pid --kill-child \
        env -i PATH=/usr/sbin:/usr/bin bash -ec '
            mount --rbind "$0" "$0" && cd "$0"
            mount -t proc proc proc
            mount -t sysfs sys sys
            mount -t tmpfs -o mode=755 run run
            mount -t tmpfs -o mode=755 cgroup sys/fs/cgroup
            mount -t tmpfs -o mode=755 dev dev
            cp -a /dev/{null,zero,full,random,urandom,tty,ptmx,fd,stdin,stdout,stderr} dev
            mkdir -m 1777 dev/{shm,net,pts}
            mknod -m 666 dev/net/tun c 10 200
            mount -t devpts -o gid=5,ptmxmode=666 pts dev/pts
            for hierarchy in "${@:2}"; do mount --mkdir --bind "$hierarchy/$1" ".$hierarchy"; done
            find /sys/fs/cgroup -maxdepth 1 -type l -exec cp -P {} sys/fs/cgroup \;
            pivot_root . mnt
            umount --lazy /mnt
            if [ -e /sys/fs/cgroup/cgroup.procs ]; then
                mkdir /sys/fs/cgroup/init && echo 1 >/sys/fs/cgroup/init/cgroup.procs
            fi
            hostname --file /etc/hostname
            mkdir /run/sshd
            [ ! -x /usr/sbin/cron ] || cron
            /usr/sbin/sshd -E /var/log/sshd.log
            while :; do sleep infinity; done' "$lab/$1" "${lab##*/}-$1" $(hierarchies)
}

# Nested containers need writable control groups, and rootless ones a whole /proc and /sys somewhere.
boot_systemd() {
    SYSTEMD_SECCOMP=0 exec systemd-nspawn --quiet --directory="$lab/$1" --register=no --keep-unit --capability=all \
        --network-namespace-path="/run/netns/$1" --resolv-conf=off --link-journal=no --console=pipe sh -ec '
            for group in $(findmnt -lno TARGET -t cgroup); do mount -o remount,bind,rw "$group"; done
            mount --mkdir -t proc proc /run/whole/proc
            mount --mkdir -t sysfs sys /run/whole/sys
            exec /lib/systemd/systemd'
}

power_on() {
    local host
    for host; do
        [ ! -e "$lab/$host.pid" ] || continue
        (
            # `tidy_up` ends hosts, which ignore SIGTERM.
            unset MAGPIE_SCRIPT
            enter_groups "$host"
            if [ -x "$lab/$host/usr/lib/systemd/systemd" ]; then boot_systemd "$host"; else boot_plainly "$host"; fi
        ) </dev/null >"$lab/$host.log" 2>&1 &
        echo $! >"$lab/$host.pid"
        disown
    done
    for host; do
        await "$host has booted" is_booted_or_gone "$host"
        on "$host" true || fail "$host does not boot: $(tail "$lab/$host.log")"
    done
}

is_booted_or_gone() {
    ! kill -0 "$(<"$lab/$1.pid")" || on "$1" sh -c '[ -s /run/sshd.pid ] && [ ! -e /run/nologin ]'
}

init_of() { pgrep --newest --parent "$(<"$lab/$1.pid")"; }

# power_off HOST...: pulls the plug.
power_off() {
    local host init
    for host; do
        ! init=$(init_of "$host") || kill -KILL "$init"
        await "$host is off" remove_groups "$host"
        rm -f "$lab/$host.pid"
    done
}

remove_groups() {
    local hierarchy
    for hierarchy in $(hierarchies); do
        [ ! -d "$hierarchy/${lab##*/}-$1" ] || find "$hierarchy/${lab##*/}-$1" -depth -type d -delete || return 1
    done
}

# on HOST COMMAND...: runs a command as root there, without ssh. Start daemons through ssh instead.
on() {
    local init
    init=$(init_of "$1") && [ "/proc/$init/root" -ef "$lab/$1" ] || return
    nsenter --target "$init" --mount --net --uts --ipc --pid \
        env -i PATH=/usr/sbin:/usr/bin HOME=/root TERM="${TERM:-dumb}" "${lab_deadline[@]}" "${@:2}"
}

# laptop COMMAND...: runs a command as the laptop's user, with the virtual environment ~/venv.
laptop() {
    on laptop setpriv --reuid me --regid me --init-groups \
        env --chdir=/home/me HOME=/home/me PATH=/home/me/venv/bin:/usr/bin "$@"
}

install_wheel() {
    laptop sh -ec 'python3 -m venv --without-pip venv
        venv/bin/python "$(echo /usr/share/python-wheels/pip-*.whl)/pip" install -q --no-index --no-deps ./*.whl'
}

# later_build NUMBER: makes ~/buildNUMBER on the laptop, for --build: the same programs, as of a later commit.
later_build() {
    laptop sh -ec 'cp -al venv/lib/*/site-packages/magpie_cluster.programs "build$0"
        read -r version time hash <"build$0/BUILD" && rm "build$0/BUILD"
        echo "$version $((time + $0)) $0$hash" >"build$0/BUILD"' "$1"
}

tidy_up() {
    local file
    for file in "$lab"/*.pid; do [ ! -e "$file" ] || power_off "$(basename "$file" .pid)"; done
    umount --lazy "$lab"
    rm -r "$lab"
}
