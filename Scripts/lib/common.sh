# Shared by the scripts: what they need, and how it gets there. Sourced, not run.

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
    podman uidmap slirp4netns chromium dnsmasq-base curl:curl zsh:zsh fish:fish
    python3:python3 python3-venv nodejs:node runc:runc make:make git:git git-lfs e2fsprogs
    openssh-server openssh-client tcsh jq:jq acl:setfacl exfat-fuse exfatprogs
)
# The same for the slow tests.
MAGPIE_SLOW_TEST_PACKAGES=(mmdebstrap man-db:man mandoc:mandoc maven:mvn default-jre-headless:java)
# The same, but these change /usr/include, so they must not be installed while a build runs.
# None may need the newest libc6-dev, as gcc-multilib does: after its upgrade every library compiles again.
MAGPIE_TEST_COMPILERS=(g++:g++ openmpi-bin libopenmpi-dev)

# The programs that are installed on a node.
MAGPIE_PROGRAMS=(daemon client magpie-launch magpie-guard magpie-chunk)

root=$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

# shellcheck source=Scripts/lib/build.sh
source "$root/Scripts/lib/build.sh"

# run_tests DIRECTORY ARGUMENTS: runs the tests that were built into DIRECTORY. Exits with 69 if none matches.
run_tests() {
    env --default-signal "$1/magpiePackageTests.xctest" --testing-library swift-testing "${@:2}"
}

# phase NAME COMMAND: runs one step of a long script, and prints its time and CPU time. A failure ends the script.
phase() {
    try_phase "$@"
    return "$phase_status"
}

# try_phase NAME COMMAND: the same, but the script goes on. The file MAGPIE_PHASE_TIMES remembers a failure.
#
# Do not call this as a condition, or before || or &&: bash would then ignore `set -e` inside COMMAND.
try_phase() {
    local began=$SECONDS line cpu_file
    echo "== $1"
    phase_status=0
    cpu_file=$(mktemp)
    note_cpu_seconds "$cpu_file" "${@:2}" &
    wait $! || phase_status=$?
    printf -v line '%3d min %02d s %5d s of CPU  %s' $(((SECONDS - began) / 60)) $(((SECONDS - began) % 60)) \
        "$(<"$cpu_file")" "$1"
    rm -f "$cpu_file"
    [ "$phase_status" -eq 0 ] || line+=": FAILED with exit code $phase_status"
    echo "== $line"
    [ -z "${MAGPIE_PHASE_TIMES:-}" ] || echo "$line" >>"$MAGPIE_PHASE_TIMES"
}

# note_cpu_seconds FILE COMMAND: writes the CPU time of COMMAND and its children to FILE. Run it in a new subshell.
note_cpu_seconds() {
    local status=0 fields
    "${@:2}" &
    wait $! || status=$?
    read -ra fields <"/proc/$BASHPID/stat"
    echo $(((fields[15] + fields[16]) / $(getconf CLK_TCK))) >"$1"
    return "$status"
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

# failed_tests LOG: prints the first issue of each failed test with its comments, or else the end of LOG.
#
# It knows the lines of Swift Testing, of a crash, of pytest and of `check` in harness.sh.
failed_tests() {
    awk -v shown_max=8 -v comment_lines_max=60 '
        lines_left && !/^(◇|✔|✘|➜|━|FAILED|ERROR|the daemons)/ { print; lines_left--; next }
        { lines_left = 0 }
        /^✘ .* recorded an issue|Fatal error|Program crashed|^(FAILED|ERROR) |^the daemons. logs are in / {
            name = $0
            sub(/ recorded an issue.*/, "", name)
            if (!seen[name]++ && ++count <= shown_max) { print; lines_left = comment_lines_max }
        }
        END {
            if (count > shown_max) print "and " count - shown_max " more"
            exit !count
        }' "$1" || tail -n 5 "$1"
}

# Lists the tests and phases that have failed, and fails if there are any.
list_failed_phases() {
    local failed
    failed=$(sed -n 's/^ *[0-9]* min [0-9]* s *[0-9]* s of CPU\(.*: FAILED with exit code\)/\1/p' "$MAGPIE_PHASE_TIMES") || return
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
    awk 'NR > 1 { if (!/^#/ || /^# shellcheck /) exit; sub(/^# ?/, ""); print }' "$0"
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
            MAGPIE_TURNOVER_JOINS | MAGPIE_SCHEDULE_RUNS | MAGPIE_STRICT | MAGPIE_VM_*) ;;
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
