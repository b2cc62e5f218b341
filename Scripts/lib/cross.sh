# shellcheck shell=bash
# Builds for arm64 on an x86-64 machine with Debian's Swift, and runs the result under emulation. Sourced, not run.
# shellcheck source=Scripts/lib/debian.sh
source "$(dirname "${BASH_SOURCE[0]}")/debian.sh"

cross=$root/.build/arm64
# A Debian sid for x86-64, with the compiler and the emulator of programs.
cross_tools=$cross/tools
cross_handler=/proc/sys/fs/binfmt_misc/magpie-arm64

# Makes `cross_tools`, with the arm64 libraries of the same Swift in /arm64. Only sid has Swift 6.2.
make_cross_tools() {
    local draft=$cross_tools.new
    [ ! -d "$cross_tools" ] || return 0
    rm -rf --one-file-system "$draft"
    mkdir -p "$cross"
    # shellcheck disable=SC2016
    bootstrap_release sid "$draft" --variant=apt --architectures=amd64,arm64 \
        --include=swiftlang,git,ca-certificates,libc6-dev,g++,qemu-user --customize-hook='
            chroot "$1" apt-get download swiftlang:arm64 libswiftlang:arm64
            mkdir "$1/arm64"
            for package in "$1"/*.deb; do
                dpkg-deb --fsys-tarfile "$package" | tar -C "$1/arm64" -x --wildcards "*/lib/swift*/*" --exclude="*/host/*"
                rm "$package"
            done'
    mv "$draft" "$cross_tools"
}

# emulating COMMAND...: runs a command while the kernel runs arm64 programs through qemu-user, in any root folder.
emulating() (
    mountpoint -q "${cross_handler%/*}" || mount -t binfmt_misc binfmt_misc "${cross_handler%/*}"
    trap 'echo -1 >"$cross_handler"' EXIT
    [ -e "$cross_handler" ] ||
        sed -E "s|^:[^:]*(.*:)/[^:]*:[A-Z]*$|:${cross_handler##*/}\1$cross_tools/usr/bin/qemu-aarch64:F|" \
            "$cross_tools/usr/share/qemu/binfmt.d/qemu-aarch64.conf" >"${cross_handler%/*}/register"
    "$@"
)

# cross_build SYSTEM optimised|unoptimised NAME...: builds for the arm64 Debian in SYSTEM, and prints the programs' folder.
cross_build() {
    # shellcheck disable=SC2016
    unshare --mount bash -euo pipefail -c 'source "$0"; build_with_cross_tools "$@"' "${BASH_SOURCE[0]}" "$@" >&2 || return
    echo "$cross/$2/release"
}

# Only /usr is exchanged, so that git keeps this machine's settings.
build_with_cross_tools() {
    local swift=/usr/libexec/swift bin=$cross/toolchain/bin kind
    # The linker takes Swift's start file from the SDK.
    for kind in swift swift_static; do mount --mkdir --bind "$cross_tools/arm64$swift/lib/$kind" "$1/usr/lib/$kind"; done
    mount --bind "$cross_tools/usr" /usr
    PATH=/usr/bin
    hash -r
    mkdir -p "$bin"
    ln -sfT "$swift/lib" "$cross/toolchain/lib"
    ln -sfT "$swift/bin/clang" "$bin/clang"
    ln -sfT "$swift/lib/clang" "$cross_tools/arm64$swift/lib/clang"
    # Debian has this module without its library. The tests use nothing of it.
    echo '!<arch>' >"$cross_tools/arm64$swift/lib/swift/linux/lib_Testing_Foundation.a"
    install -C "$root/Scripts/lib/cross-swiftc" "$bin/swiftc"
    # shellcheck disable=SC2317 # `build` calls it.
    toolchain() { echo "$cross/toolchain/bin"; }
    release=$cross/optimised/release quick=$cross/unoptimised/release
    build_flags=(--triple aarch64-unknown-linux-gnu --sdk "$1" -Xswiftc -sdk -Xswiftc "$1")
    build "$cross/$2/release" "${@:3}"
}

# run_arm64 SYSTEM PROGRAM ARGUMENT...: runs a program and its children under qemu-user, with SYSTEM's libraries.
run_arm64() { emulating env QEMU_CPU=neoverse-n1 "QEMU_LD_PREFIX=$1" "${@:2}"; }
