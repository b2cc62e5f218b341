# shellcheck shell=bash
# A virtual machine with Debian, systemd and pure cgroup v2, for the trials. Sourced, not run.
#
# MAGPIE_VM_ACCEL=kvm is many times faster where /dev/kvm works. MAGPIE_VM_SECONDS bounds a run.
# shellcheck source=Scripts/lib/nodes.sh
source "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"
# shellcheck source=Scripts/lib/debian.sh
source "$root/Scripts/lib/debian.sh"

# The machine's release of Debian, its architecture, and more options for its kernel.
# A system for arm64 is made under `emulating`; see cross.sh.
vm_release=bookworm vm_architecture=amd64 vm_kernel_options=''

# vm_system PACKAGE...: installs the emulator, and prints the path of a system that boots and has these packages.
# It is made once for each list of packages, and kept beside the build.
vm_system() {
    local packages="systemd-sysv dbus linux-image-$vm_architecture kmod iproute2 procps util-linux $*" system
    [ "$(uname -m)" = x86_64 ] || skip "needs x86-64"
    local emulator=qemu-system-x86
    [ "$vm_architecture" = amd64 ] || emulator=qemu-system-arm
    install_packages "$emulator" e2fsprogs >&2
    system=$root/.build/vm/system-$(cksum <<<"$vm_release $packages" | cut -d" " -f1)
    if [ ! -d "$system" ]; then
        rm -rf --one-file-system "$system.new"
        mkdir -p "$(dirname "$system")"
        # A small initrd is made and unpacked much sooner.
        # shellcheck disable=SC2016
        bootstrap_release "$vm_release" "$system.new" --variant=minbase --include="$packages" \
            --architectures="$vm_architecture" --skip=check/qemu --essential-hook='
            mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"
            echo MODULES=list >"$1/etc/initramfs-tools/conf.d/vm"
            printf "%s\n" virtio_pci virtio_blk ext4 >"$1/usr/share/initramfs-tools/modules.d/vm"' >&2 || return
        mv "$system.new" "$system"
    fi
    echo "$system"
}

# make_disk FOLDER DISK
make_disk() {
    truncate -s 8G "$2"
    mkfs.ext4 -q -E lazy_itable_init=0 -d "$1" "$2"
}

# set_emulator SYSTEM DISK: sets `emulator` to a command that boots DISK with SYSTEM's kernel, and prints its console.
set_emulator() {
    local kernel='root=/dev/vda rw loglevel=3 systemd.unified_cgroup_hierarchy=1 systemd.show_status=no' console=ttyS0
    emulator=(qemu-system-x86_64 -accel "${MAGPIE_VM_ACCEL:-tcg}" -cpu 'max,arch-capabilities=off')
    # This is the core of Graviton 2. Later ones sign pointers, which is slow to emulate.
    [ "$vm_architecture" = amd64 ] ||
        console=ttyAMA0 emulator=(qemu-system-aarch64 -machine virt -cpu neoverse-n1 -global virtio-net-pci.romfile=)
    emulator+=(
        -smp 2 -m 4G -nographic -kernel "$1"/boot/vmlinuz-* -initrd "$1"/boot/initrd.img-*
        -append "$kernel console=$console $vm_kernel_options systemd.mask=serial-getty@$console.service"
        -drive "file=$2,if=virtio,format=raw,cache=unsafe"
    )
}

# prepare_vm PACKAGE...: makes the folder `guest`, in `work`, with the files of a machine that has what a node needs.
# shellcheck disable=SC2120
prepare_vm() {
    # shellcheck disable=SC2119
    prepare
    system=$(vm_system ca-certificates crun runc conmon golang-github-containers-common \
        libsodium23 libsqlite3-0 libcurl4 libxml2 xz-utils zstd "$@")
    make_work
    guest=$work/guest
    cp -a "$system" "$guest"
}

# run_vm QEMU-OPTION...: at each boot, runs the script on standard input. Its output is shown, and kept in `$work/vm.log`.
# The machine is switched off when the script ends, unless that has asked for a reboot.
run_vm() {
    install -m 755 /dev/stdin "$guest/usr/local/bin/trial"
    cat >"$guest/etc/systemd/system/trial.service" <<'UNIT'
[Unit]
After=local-fs.target dbus.service

[Service]
StandardOutput=tty
StandardError=tty
TTYPath=/dev/ttyS0
ExecStart=/usr/local/bin/trial
ExecStopPost=/bin/sh -c 'systemctl is-system-running | grep -q stopping || systemctl poweroff --no-block'
UNIT
    enable_in_vm trial.service
    make_disk "$guest" "$work/disk"
    set_emulator "$system" "$work/disk"
    timeout --foreground "${MAGPIE_VM_SECONDS:-1800}" "${emulator[@]}" -nic none "$@" </dev/null | tee "$work/vm.log"
}

enable_in_vm() {
    mkdir -p "$guest/etc/systemd/system/multi-user.target.wants"
    ln -s "../$1" "$guest/etc/systemd/system/multi-user.target.wants/"
}
