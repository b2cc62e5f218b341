# shellcheck shell=bash
# A virtual machine with Debian, systemd and pure cgroup v2, for the trials. Sourced, not run.
#
# MAGPIE_VM_ACCEL=kvm is many times faster where /dev/kvm works. MAGPIE_VM_SECONDS bounds a run.
# shellcheck source=Scripts/lib/nodes.sh
source "$(dirname "${BASH_SOURCE[0]}")/nodes.sh"

# Installs the emulator, and makes the folder `guest`, in `work`, with the machine's files.
prepare_vm() {
    local packages=systemd-sysv,dbus,linux-image-amd64,kmod,iproute2,procps,util-linux,ca-certificates,crun,runc,conmon
    packages+=,golang-github-containers-common,libsodium23,libsqlite3-0,libcurl4,libxml2,xz-utils,zstd
    [ "$(uname -m)" = x86_64 ] || skip "needs x86-64"
    prepare qemu-system-x86 mmdebstrap e2fsprogs
    # The system is made once for each list of packages, and kept beside the build.
    system=$root/.build/vm/system-$(cksum <<<"$packages" | cut -d" " -f1)
    if [ ! -e "$system/initrd.img" ]; then
        rm -rf "$system"
        mkdir -p "$(dirname "$system")"
        mmdebstrap --variant=minbase --include="$packages" bookworm "$system"
    fi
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
    truncate -s 6G "$work/disk"
    mkfs.ext4 -q -d "$guest" "$work/disk"
    timeout --foreground "${MAGPIE_VM_SECONDS:-1800}" qemu-system-x86_64 \
        -accel "${MAGPIE_VM_ACCEL:-tcg}" -cpu max,arch-capabilities=off -smp 2 -m 4G -nographic -nic none \
        -kernel "$(readlink -f "$system/boot/"vmlinuz-*)" -initrd "$(readlink -f "$system/boot/"initrd.img-*)" \
        -append "root=/dev/vda rw console=ttyS0 systemd.unified_cgroup_hierarchy=1 systemd.mask=serial-getty@ttyS0.service systemd.show_status=no loglevel=3" \
        -drive "file=$work/disk,if=virtio,format=raw,cache=unsafe" "$@" </dev/null | tee "$work/vm.log"
}

enable_in_vm() {
    mkdir -p "$guest/etc/systemd/system/multi-user.target.wants"
    ln -s "../$1" "$guest/etc/systemd/system/multi-user.target.wants/"
}
