# shellcheck shell=bash
# A lab of minimal Debian hosts with real sshds, and a laptop, on a network of their own. Sourced, not run.
#
# The laptop's user `me` may log in to gpu1, gpu2, ... as these:
#   root
#   lab    no sudo, and one home folder on all hosts; the default in the laptop's ssh configuration
#   ops    sudo without a password
#   pat    sudo with $sudo_password
#
# One host can be a virtual machine, which has homes of its own; see Tests/Scenarios/Machines/set-up-host.
#
# shellcheck disable=SC2016 # Quoted scripts are for other shells.
# shellcheck source=Scripts/lib/vm.sh
source "$(dirname "${BASH_SOURCE[0]}")/vm.sh"

sudo_password='open $esame'
lab_hosts_max=200
# A prefix for each command on a host, which a test can set to add a timeout.
lab_deadline=()
lab_packages=(openssh-server sudo python3-venv mount)
# The host that is a virtual machine, if any. Set it before `open_lab`.
lab_vm=''
# Its further packages, and the script in Tests/Scenarios/Machines that configures it.
lab_vm_packages=(nfs-kernel-server autofs libnss-extrausers) lab_vm_setup=set-up-host

# open_lab WHEEL PROGRAMS PACKAGES ARGUMENT...: makes the system in $lab, and restarts the script with its
# arguments in namespaces that reach nothing else. Without a wheel, it packs one of PROGRAMS, or of a new build.
open_lab() {
    local wheel=$1 extras guest_system
    if [ "${ISOLATED_PROCESS:-}" != $$ ]; then
        [ "$(id -u)" -eq 0 ] || fail "namespaces and containers need root"
        install_packages iproute2 procps util-linux jq:jq ${lab_vm:+openssh-client}
        # The lab is kept in memory, by a mount that ends with the script.
        [ "${LAB_PROCESS:-}" = $$ ] || LAB_PROCESS=$$ exec unshare --mount "$0" "${@:4}"
        lab=$(mktemp -d -t magpie-lab-XXXXXX)
        export lab
        echo $$ >"$lab/keeper"
        mount -t tmpfs -o mode=755,size=75% lab "$lab"
        trap tidy_up EXIT
        read -ra extras <<<"$3"
        [[ $3 != *systemd* ]] || install_packages systemd-container
        minimal_debian "$lab/system" "${lab_packages[@]}" "${extras[@]}" >"$lab/system.log" 2>&1 &
        [ -n "$wheel" ] || wheel=$(test_wheel "$lab" ${2:+--from "$2"})
        wait $! || fail "could not make a Debian system: $(tail "$lab/system.log")"
        if [ -n "$lab_vm" ]; then
            guest_system=$(lab_vm_system "${extras[@]}")
            ln -s "$guest_system" "$lab/$lab_vm.vm"
        fi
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

# lab_vm_system PACKAGE...: prints the path of the virtual machine's system.
lab_vm_system() {
    vm_system "${lab_packages[@]}" polkitd libpam-systemd dbus-user-session uidmap "${lab_vm_packages[@]}" "$@"
}

in_system() { env -i PATH=/usr/sbin:/usr/bin unshare --root="$1" "${@:2}"; }

add_users() {
    in_system "$1" sh -ec '
        for user in me lab ops pat; do useradd --create-home --shell /bin/bash $user; done
        chpasswd
        printf "ops ALL=(ALL) NOPASSWD: ALL\npat ALL=(ALL) ALL\n" >/etc/sudoers.d/lab' <<<"pat:$sudo_password"
}

add_accounts() {
    local number
    rm -rf "$lab/system"/var/{lib/apt/lists,cache/apt}/*
    for number in $(seq "$lab_hosts_max"); do echo "10.54.0.$number gpu$number"; done >>"$lab/system/etc/hosts"
    add_users "$lab/system"
    in_system "$lab/system" sh -ec '
        mkdir /home/me/.ssh && cd /home/me/.ssh
        ssh-keygen -q -t ed25519 -N "" -f id_ed25519
        cp id_ed25519.pub /etc/ssh/lab_keys
        echo "AuthorizedKeysFile /etc/ssh/lab_keys" >/etc/ssh/sshd_config.d/lab.conf
        echo "gpu* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts
        printf "Host gpu*\n  User lab\n  KexAlgorithms curve25519-sha256\n" >config
        chown -R me: .'
}

is_vm() { [ -e "$lab/$1.vm" ]; }

# add_hosts HOST...: makes and boots hosts.
add_hosts() {
    local host number address
    for host; do
        number=${host#gpu}
        address=10.54.0.${number/laptop/250}
        mkdir -p "$lab/$host/usr" "$lab/$host".{upper,work}
        if is_vm "$host"; then make_vm "$host" "$address"; else make_container "$host" "$address"; fi
    done
    power_on "$@"
}

name_host() {
    echo "$1" >"$lab/$1/etc/hostname"
    tr -d - </proc/sys/kernel/random/uuid >"$lab/$1/etc/machine-id"
    : >"$lab/$1/etc/resolv.conf"
}

# make_container HOST ADDRESS: only /usr is an overlay, since containers' layers cannot lie on one.
make_container() {
    tar -C "$lab/system" --exclude=./usr -c . | tar -C "$lab/$1" --numeric-owner -x
    mount -t overlay usr "$lab/$1/usr" -o "lowerdir=$lab/system/usr,upperdir=$lab/$1.upper,workdir=$lab/$1.work"
    mount --bind "$lab/system/home/lab" "$lab/$1/home/lab"
    name_host "$1"
    ip netns add "$1"
    ip link add name "$1" master lab up type veth peer name eth0 netns "$1"
    ip -n "$1" address add "$2/24" dev eth0
    ip -n "$1" link set eth0 up
    ip -n "$1" link set lo up
}

# make_vm HOST ADDRESS
make_vm() {
    local script
    # With xino all files have one device number, so programs that stay on one file system see them all.
    mount -t overlay guest "$lab/$1" -o "xino=on,lowerdir=$lab/$1.vm,upperdir=$lab/$1.upper,workdir=$lab/$1.work"
    name_host "$1"
    add_users "$lab/$1"
    cp -a "$lab/system/etc/"{hosts,ssh} "$lab/$1/etc/"
    for script in set-up-network $lab_vm_setup; do
        in_system "$lab/$1" bash -s "$2" <"$root/Tests/Scenarios/Machines/$script"
    done
    make_disk "$lab/$1" "$lab/$1.disk"
    umount "$lab/$1"
    # An extra bridge lets `on` reach the VM while its link to the lab is down.
    ip link add console up address 02:00:00:00:00:fb type bridge
    ip address add 10.54.0.251/24 dev console
    ip tuntap add vm mode tap
    ip link set vm master console up
    ip link add name "$1" master lab up type veth peer name uplink
    ip link set uplink master console up
    cat >"$lab/$1.ssh" <<END
HostName $2
HostKeyAlias $1
IdentityFile $lab/system/home/me/.ssh/id_ed25519
IdentityAgent none
UserKnownHostsFile $lab/system/home/me/.ssh/known_hosts
KexAlgorithms curve25519-sha256
BatchMode yes
ServerAliveInterval 20
ControlMaster auto
ControlPath $lab/$1.socket
ControlPersist 60
END
}

hierarchies() { findmnt --list --noheadings --output TARGET --types cgroup,cgroup2 | grep ^/sys/fs/cgroup; }

# Moves this process to the host's own cgroups. Nodes name cgroups after data directories, which hosts have in common.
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

# Boots a host without systemd. Avoids chroot, in which container runtimes' pivot_root fails.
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

boot_vm() {
    set_emulator "$lab/$1.vm" "$lab/$1.disk"
    exec "${emulator[@]}" -nic tap,ifname=vm,script=no,downscript=no,model=virtio-net-pci
}

power_on() {
    local host
    for host; do
        [ ! -e "$lab/$host.pid" ] || continue
        (
            # Hosts ignore SIGTERM, so leave them to `tidy_up`.
            unset MAGPIE_SCRIPT
            enter_groups "$host"
            ! is_vm "$host" || boot_vm "$host"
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

# Prints the process ID whose death stops a host: its init or its emulator.
init_of() {
    if is_vm "$1"; then pgrep --pidfile "$lab/$1.pid"; else pgrep --newest --parent "$(<"$lab/$1.pid")"; fi
}

# power_off HOST...: simulates a power cut.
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

# on HOST COMMAND...: runs a command as root on HOST, even during an outage. Start daemons from the laptop instead.
on() {
    local init words=("${@:2}")
    if is_vm "$1"; then
        "${lab_deadline[@]}" ssh -F "$lab/$1.ssh" "$1" "${words[*]@Q}"
        return
    fi
    init=$(init_of "$1") && [ "/proc/$init/root" -ef "$lab/$1" ] || return
    nsenter --target "$init" --mount --net --uts --ipc --pid \
        env -i PATH=/usr/sbin:/usr/bin HOME=/root TERM="${TERM:-dumb}" "${lab_deadline[@]}" "${@:2}"
}

# network HOST down|up: begins or ends an outage.
network() { ip link set dev "$1" "$2"; }

# enter_lab FOLDER ARGUMENT...: restarts the script with these arguments in a running lab, unless already inside.
enter_lab() {
    lab=$(realpath "$1")
    [ ! -f "$lab/keeper" ] || exec nsenter --target "$(<"$lab/keeper")" --mount --net \
        env --chdir="$PWD" "$0" "${@:2}"
    [ -f "$lab/laptop.pid" ] || fail "$1 is not the folder of a running lab"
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

# later_build NUMBER: makes ~/buildNUMBER on the laptop, for --build: the same programs, labeled as a later commit.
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
