# Shared by the scripts in this folder: what they need, and how it gets there. Sourced, not run.

# Debian packages; Docs/Dependencies.md says what each is for.
# What a node needs to pull images and run tasks. These are also the Debian package's dependencies.
MAGPIE_NODE_PACKAGES=(crun conmon golang-github-containers-common skopeo ca-certificates xz-utils zstd tzdata)
MAGPIE_BUILD_PACKAGES=(libsodium-dev libseccomp-dev libsqlite3-dev libzstd-dev libjemalloc2 binutils jq:jq)
# What the archive and the wheel are made with, besides those.
MAGPIE_PORTABLE_PACKAGES=(slirp4netns patchelf gcc:gcc python3:python3)
# What the demo and the tests cannot do without.
MAGPIE_PACKAGES=(
    "${MAGPIE_BUILD_PACKAGES[@]}" "${MAGPIE_NODE_PACKAGES[@]}"
    iproute2 procps util-linux docker-registry openssl
)

# What only some tests need. PACKAGE:PROGRAM is not installed where /usr/bin/PROGRAM exists already.
MAGPIE_TEST_PACKAGES=(
    patchelf
    podman uidmap slirp4netns chromium mmdebstrap dnsmasq-base curl:curl man-db:man mandoc:mandoc zsh:zsh fish:fish
    python3:python3 nodejs:node maven:mvn default-jre-headless:java runc:runc make:make git:git e2fsprogs
    openssh-server openssh-client tcsh
)
# The same, but these change /usr/include, so they must not be installed while a build runs.
MAGPIE_TEST_COMPILERS=(g++:g++ openmpi-bin libopenmpi-dev)
[ "$(uname -m)" != x86_64 ] || MAGPIE_TEST_COMPILERS+=(gcc-multilib)

# The programs that are installed on a node.
MAGPIE_PROGRAMS=(daemon client magpie-launch magpie-guard magpie-chunk)

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

# Where Scripts/build and Scripts/test put the optimised programs.
release=$root/.build/release

# See `precompile_headers`.
precompiled=$root/.build/standard-headers.pch

# The flags of every optimised build, so the programs that are tested are the ones that ship. Installed programs are
# stripped, so debug information would only slow the build. The last flag shortens a daemon's start by a sixth.
optimised=(
    -c release -debug-info-format none
    -Xcxx -include-pch -Xcxx "$precompiled"
    -Xswiftc -Xfrontend -Xswiftc -disable-concrete-type-metadata-mangled-name-accessors
)

# Prints the directory of the compilers that `swift` uses. The PATH may lead to others.
toolchain() {
    local resources
    resources=$(swift -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')
    printf '%s\n' "${resources%/lib/swift}/bin"
}

# Prints the path of a copy of Scripts/lib/swiftc that has the toolchain's libraries beside it, where SwiftPM looks for them.
#
# The path changes with the script and the toolchain, so SwiftPM then compiles everything again.
wrapped_compiler() {
    local real sum directory draft
    real=$(toolchain)
    sum=$(swift --version 2>&1 | cat - "$root/Scripts/lib/swiftc" <(echo "$real") | cksum)
    directory=$root/.build/compiler-${sum%% *}
    if [ ! -d "$directory" ]; then
        mkdir -p "$root/.build"
        draft=$(mktemp -d "$directory.XXXXXX")
        install -D "$root/Scripts/lib/swiftc" "$draft/bin/swiftc"
        ln -s "${real%/bin}/lib" "$draft/lib"
        # Another script may have been faster.
        mv -T "$draft" "$directory" 2>/dev/null || rm -r "$draft"
    fi
    printf '%s\n' "$directory/bin/swiftc"
}

# swift_build FLAGS: runs `swift build`. With jemalloc and huge pages the compiler is about a tenth faster.
swift_build() {
    local settings=()
    if PATH=$PATH:/sbin ldconfig -p 2>/dev/null | grep -F libjemalloc.so.2 >/dev/null; then
        settings=(LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always)
    fi
    if is_optimised "$@"; then
        settings+=("MAGPIE_TOOLCHAIN=$(toolchain)" "SWIFT_EXEC=$(wrapped_compiler)")
        settings+=("SWIFT_EXEC_MANIFEST=$(toolchain)/swiftc")
    fi
    env "${settings[@]}" swift build "$@"
}

# is_optimised FLAGS: whether these flags of `swift build` are those of an optimised build.
is_optimised() {
    [[ " $* " == *" ${optimised[*]} "* ]]
}

# Precompiles the standard headers that the 500 C++ files of BoringSSL include, unless the last result is still valid.
#
# The flags are those that SwiftPM gives these files; clang rejects the result if they differ. Unless it is told
# to, clang compares a system header with the result only when it needs that header's text, as an empty file never does.
precompile_headers() {
    local clang=("$(toolchain)/clang" -x c++-header -std=c++17 -O2 -fPIC -fblocks) headers=${precompiled%.pch}.h
    "${clang[@]}" -include-pch "$precompiled" -Xclang -fmodules-validate-system-headers -fsyntax-only /dev/null \
        2>/dev/null && return
    mkdir -p "${precompiled%/*}"
    printf '#include <%s>\n' algorithm array atomic functional iterator limits memory optional string_view \
        type_traits utility >"$headers"
    "${clang[@]}" -fpch-instantiate-templates "$headers" -o "$precompiled"
}

# build FLAGS: runs `swift build` on the whole package.
#
# One job more than there are cores keeps them all busy while a large module holds up its dependents.
build() {
    ! is_optimised "$@" || precompile_headers
    swift_build --package-path "$root" --jobs $(($(nproc) + 1)) "$@"
}

# part_package PART: prints the directory in which a part of the package (see Package.swift) is built.
#
# It holds links to this checkout, so each part has its own build products and its own list of libraries.
part_package() {
    local package=$root/.build/parts/$1/magpie entry
    mkdir -p "$package"
    for entry in "$root"/*; do
        [[ $entry == */Package.resolved || -L $package/${entry##*/} ]] || ln -s "../../../../${entry##*/}" "$package/"
    done
    printf '%s\n' "$package"
}

# build_part PART FLAGS: runs `swift build` on a part of the package.
build_part() {
    MAGPIE_BUILD=$1 swift_build --package-path "$(part_package "$1")" "${@:2}"
}

# run_tests DIRECTORY ARGUMENTS: runs the tests that were built into DIRECTORY. Exits with 69 if none matches.
run_tests() {
    env --default-signal "$1/magpiePackageTests.xctest" --testing-library swift-testing "${@:2}"
}

# phase NAME COMMAND: runs one step of a long script, and prints how long it took. A failure ends the script.
phase() {
    try_phase "$@"
    return "$phase_status"
}

# try_phase NAME COMMAND: the same, but the script goes on. The file MAGPIE_PHASE_TIMES remembers a failure.
#
# Do not call this as a condition, or before || or &&: bash would then ignore `set -e` inside COMMAND.
try_phase() {
    local began=$SECONDS line
    echo "== $1"
    phase_status=0
    "${@:2}" &
    wait $! || phase_status=$?
    printf -v line '%3d min %02d s  %s' $(((SECONDS - began) / 60)) $(((SECONDS - began) % 60)) "$1"
    [ "$phase_status" -eq 0 ] || line+=": FAILED with exit code $phase_status"
    echo "== $line"
    [ -z "${MAGPIE_PHASE_TIMES:-}" ] || echo "$line" >>"$MAGPIE_PHASE_TIMES"
}

# try_tests NAME COMMAND: a phase of tests. MAGPIE_PHASE_TIMES also remembers which of them have failed.
try_tests() {
    try_phase "$1" note_failed_tests "${@:2}"
}

# The output goes through a file, since a process that a test has left behind would keep a pipe open.
note_failed_tests() {
    local log status=0
    log=$(mktemp)
    "$@" >>"$log" 2>&1 &
    tail -n +1 -s 0.2 -f --pid $! "$log"
    wait $! || status=$?
    [ "$status" -eq 0 ] || failed_tests "$log" | sed -E 's/^(.{0,400}).*/> \1/' >>"$MAGPIE_PHASE_TIMES"
    rm -f "$log"
    return "$status"
}

# failed_tests LOG: prints the first issue of each failed test, or else the end of LOG.
#
# It knows the lines of Swift Testing, of a crash, of pytest and of `check` in harness.sh.
failed_tests() {
    awk -v shown_max=8 '
        is_shown && /^↳/ { print }
        { is_shown = 0 }
        /^✘ .* recorded an issue|Fatal error|Program crashed|^(FAILED|ERROR) / {
            name = $0
            sub(/ recorded an issue.*/, "", name)
            if (!seen[name]++ && ++count <= shown_max) { print; is_shown = 1 }
        }
        END {
            if (count > shown_max) print "and " count - shown_max " more"
            exit !count
        }' "$1" || tail -n 5 "$1"
}

# Lists the tests and phases that have failed, and fails if there are any.
list_failed_phases() {
    local failed
    failed=$(sed -n 's/^ *[0-9]* min [0-9]* s\(.*: FAILED with exit code\)/\1/p' "$MAGPIE_PHASE_TIMES") || return
    [ -n "$failed" ] || return 0
    awk 'sub(/^> /, "  ") { if (!count++) print "== failed tests"; print }' "$MAGPIE_PHASE_TIMES"
    printf '== failed phases\n%s\n' "$failed"
    return 1
}

fail() {
    printf '%s: %s\n' "$(basename "$0")" "$1" >&2
    exit 1
}

# Prints the comment at the top of the running script.
usage() {
    awk 'NR > 1 { if (!/^#/) exit; sub(/^# ?/, ""); print }' "$0"
}

require_swift() {
    command -v swift >/dev/null && return
    fail "Swift is missing. Install Swift 6.3 or later for this system from https://www.swift.org/install/linux/ and put 'swift' on the PATH; then run this script again."
}

# Those of the packages named that are missing.
missing_packages() {
    local package
    for package in "$@"; do
        [[ $package != *:* || ! -x /usr/bin/${package#*:} ]] || continue
        package=${package%:*}
        dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q 'ok installed' ||
            printf '%s\n' "$package"
    done
}

# Installs Debian packages; renews apt's lists when that fails, as where there are none yet.
apt_install() {
    local install=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "$@")
    "${install[@]}" >/dev/null 2>&1 && return
    local said
    said=$("${as_root[@]}" apt-get update 2>&1 && "${install[@]}" 2>&1) && return
    printf '%s\n' "$said" | tail -n 5 >&2
    return 1
}

# Installs packages that only some tests need, if that is possible without a question; else says what that costs.
install_test_packages() {
    local missing as_root=()
    mapfile -t missing < <(missing_packages "$@")
    [ ${#missing[@]} -eq 0 ] && return
    if [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null; then
        echo "Installing ${missing[*]} …"
        # The tests start their own sshds; Debian's would listen on every address.
        if [[ " ${missing[*]} " == *" openssh-server "* && -d /run/systemd/system ]]; then
            install -D -m 644 /dev/null /etc/ssh/sshd_not_to_be_run
            echo "sshd is kept from running as a service; to undo that, remove /etc/ssh/sshd_not_to_be_run"
        fi
        apt_install "${missing[@]}" && return
    fi
    echo "NOT INSTALLED: ${missing[*]}. The tests that need them are skipped; see Docs/Dependencies.md." >&2
}

# Installs the same while a build runs, unless apt would also change headers, as when it upgrades the C library.
install_beside_build() {
    local missing as_root=() plan
    mapfile -t missing < <(missing_packages "$@")
    [[ ${#missing[@]} -gt 0 && $(id -u) -eq 0 ]] && command -v apt-get >/dev/null || return 0
    # Downloading renews outdated lists, so that the plan is the one that apt will follow.
    apt_install --download-only "${missing[@]}" 2>/dev/null || return 0
    plan=$(apt-get install --simulate --no-install-recommends "${missing[@]}") || return 0
    grep -qE '^Inst [^ ]*-dev[ :]' <<<"$plan" || install_test_packages "$@"
}

# Puts promtool into .build/tools, unless it is installed. Debian's package is only unpacked, since installing it would
# start a server that listens on every address.
fetch_promtool() {
    local tools=$root/.build/tools draft
    if command -v promtool >/dev/null || [ -x "$tools/promtool" ]; then return; fi
    mkdir -p "$tools"
    draft=$(mktemp -d "$tools/draft.XXXXXX")
    (
        cd "$draft" && { apt-get download prometheus || { apt-get update && apt-get download prometheus; }; } &&
            dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x ./usr/bin/promtool && mv usr/bin/promtool "$tools/"
    ) >/dev/null 2>&1 ||
        echo "NOT INSTALLED: promtool. The tests that need it are skipped; see Docs/Dependencies.md." >&2
    rm -rf "$draft"
}

# Installs the missing ones of the named Debian packages (default: MAGPIE_PACKAGES).
install_packages() {
    local missing
    [ $# -gt 0 ] || set -- "${MAGPIE_PACKAGES[@]}"
    if ! command -v dpkg-query >/dev/null; then
        echo "This is not a Debian system. Make sure that the equivalents of these are installed: ${*%:*}" >&2
        return
    fi
    mapfile -t missing < <(missing_packages "$@")
    [ ${#missing[@]} -eq 0 ] && return
    command -v apt-get >/dev/null ||
        fail "missing: ${missing[*]}. This script installs them with apt-get, which is not here; install them by hand."
    local as_root=()
    if [ "$(id -u)" -ne 0 ]; then
        command -v sudo >/dev/null ||
            fail "missing: ${missing[*]}. Run as root: apt-get install ${missing[*]}"
        as_root=(sudo)
    fi
    echo "Installing ${missing[*]} …"
    # The tests start a registry of their own on loopback; Debian's would listen on every address.
    local unit=/etc/systemd/system/docker-registry.service
    if [[ " ${missing[*]} " == *" docker-registry "* && -d /run/systemd/system && ! -e $unit ]]; then
        "${as_root[@]}" ln -s /dev/null "$unit"
        echo "docker-registry is masked as a service; to undo that: systemctl unmask docker-registry"
    fi
    apt_install "${missing[@]}" || fail "apt-get could not install ${missing[*]}"
}

# Keeps the settings for the caller's own cluster from the daemons and clients that this script starts.
forget_own_cluster() {
    local variable
    for variable in "${!MAGPIE_@}"; do
        case $variable in
            MAGPIE_SCRIPT | MAGPIE_TEST_* | MAGPIE_FUZZ_* | MAGPIE_*_SEEDS | MAGPIE_REWRITE) ;;
            MAGPIE_TURNOVER_JOINS | MAGPIE_SCHEDULE_RUNS) ;;
            *) export -n "${variable?}" ;;
        esac
    done
}

# Has this script end all that it has started, however it ends itself, and then call its `tidy_up`.
#
# What it has started is known by a variable in its environment: `swift test` gives the tests a process
# group of their own.
end_with_script() {
    # Who is ended by another script is done before that one loses its patience.
    patience=${MAGPIE_SCRIPT:+25}
    read -r MAGPIE_SCRIPT </proc/sys/kernel/random/uuid
    export MAGPIE_SCRIPT
    trap end_started EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 141' PIPE
    trap 'exit 143' TERM
}

# Runs a command while the script listens for signals; bash would first wait for its end.
attend() {
    "$@" &
    wait $!
}

tidy_up() { :; }

end_started() {
    trap '' HUP INT PIPE TERM
    set +e
    local started signal=TERM try mark=MAGPIE_SCRIPT=$MAGPIE_SCRIPT
    unset MAGPIE_SCRIPT
    for try in {1..300}; do
        mapfile -t started < <(grep -lsFxz "$mark" /proc/[0-9]*/environ | cut -d/ -f3)
        [ ${#started[@]} -eq 0 ] && break
        [ "$try" -lt "${patience:-200}" ] || signal=KILL
        # Tests freeze some.
        kill -s CONT "${started[@]}" 2>/dev/null
        kill -s "$signal" "${started[@]}" 2>/dev/null
        sleep 0.2
    done
    tidy_up
}
