# shellcheck shell=bash
# A minimal Debian system and a wheel, for the tests that start from nothing. Sourced, not run.
#
# Each is made only once if MAGPIE_TEST_SHARED names a directory, as it does in Scripts/test.
# shellcheck source=Scripts/lib/harness.sh
source "$(dirname "${BASH_SOURCE[0]}")/harness.sh"

debian_sources() {
    # shellcheck disable=SC2016
    apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) main' \
        'Identifier: Packages' 'Origin: Debian' 'Component: main' | sort -u
}

# bootstrap_release RELEASE DIRECTORY OPTION...: runs mmdebstrap with this machine's mirrors and apt settings.
bootstrap_release() {
    local sources apt_settings=$2.apt.conf include=()
    install_packages mmdebstrap
    [ -n "$(debian_sources)" ] || apt-get update -qq
    sources=$(debian_sources | sed -E "s/ [a-z]+(-[a-z]+)? main$/ $1\1 main/; / sid-/d")
    [ -n "$sources" ] || fail "apt has no Debian mirror on this machine"
    [[ $sources != *"deb https:"* ]] || include=(--include=ca-certificates)
    # Copy apt's proxy settings and the like. Hooks and extra indexes need programs that the new system lacks.
    apt-config dump --no-empty Acquire | grep -v '^Acquire::IndexTargets' >"$apt_settings"
    mmdebstrap --mode=root "${include[@]}" --aptopt="$apt_settings" --dpkgopt=force-unsafe-io "${@:3}" \
        "$1" "$2" - <<<"$sources" || return
    rm "$apt_settings"
}

bootstrap_debian() {
    bootstrap_release "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$1" --variant=apt \
        --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/magpie/*' \
        --skip=cleanup/apt/lists
}

# minimal_debian DIRECTORY [PACKAGE...]: makes a system that has only apt and these packages.
# Needs root and this machine's mirrors.
minimal_debian() {
    local kept=${MAGPIE_TEST_SHARED:+$MAGPIE_TEST_SHARED/debian.tar}
    if [ -f "$kept" ]; then
        mkdir -p "$1"
        tar -C "$1" --numeric-owner -xf "$kept"
    else
        bootstrap_debian "$1"
        [ -z "$kept" ] || { tar -C "$1" --numeric-owner -cf "$kept.$$" . && mv "$kept.$$" "$kept"; }
    fi
    [ $# -gt 1 ] || return 0
    cp /etc/hosts "$1/etc/"
    # No package may start its server.
    install <(printf '#!/bin/sh\nexit 101\n') "$1/usr/sbin/policy-rc.d"
    env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive ${http_proxy:+"http_proxy=$http_proxy"} \
        ${https_proxy:+"https_proxy=$https_proxy"} unshare --root="$1" --pid --fork --kill-child \
        apt-get install -y --no-install-recommends "${@:2}"
    rm "$1/usr/sbin/policy-rc.d"
    echo '127.0.0.1 localhost' >"$1/etc/hosts"
}

# test_package ARGUMENT...: runs Scripts/package with light compression. After Debian 12, it needs this glibc.
test_package() {
    local own glibc=()
    own=$(getconf GNU_LIBC_VERSION)
    [ "${own##*.}" -le 36 ] || glibc=(--glibc "${own#* }")
    "$root/Scripts/package" --fast "${glibc[@]}" "$@"
}

# test_wheel DIRECTORY [--from PROGRAMS]: prints the path of a wheel, which is made in DIRECTORY unless it is shared.
test_wheel() {
    local into=${MAGPIE_TEST_SHARED:-$1}
    compgen -G "$into/magpie_cluster-*.whl" || test_package --only wheel --into "$into" "${@:2}"
}
