# shellcheck shell=bash
# Helpers for the tests that are shell scripts. Sourced, not run.
# shellcheck source=Scripts/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"
# shellcheck source=Scripts/lib/targets.sh
source "$root/Scripts/lib/targets.sh"

# The releases that later versions must stay compatible with, oldest first, and their commits.
# shellcheck disable=SC2034
releases=(0.1.0 0.2.0 0.3.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0)
declare -A release_commits=(
    [0.1.0]=a8f379f [0.2.0]=d7adfa5c [0.3.0]=ee637550 [0.4.0]=76cde5d3 [0.5.0]=4368970e [0.6.0]=9385f7a1
    [0.7.0]=e226df70 [0.8.0]=43c2fa33
)

forget_own_cluster

failures=0

# check DESCRIPTION COMMAND...: reports whether COMMAND succeeds, and shows its output if it does not.
# COMMAND runs in a subshell and stops at its first error. The script goes on; `finish` sums up.
check() {
    local description=$1 output status
    shift
    set +e
    output=$(
        set -e
        shopt -s inherit_errexit
        "$@" 2>&1
    )
    status=$?
    set -e
    if [ "$status" -eq 0 ]; then
        echo "ok      $description"
    else
        printf 'FAILED  %s (exit code %d)\n%s\n' "$description" "$status" "$output"
        failures=$((failures + 1))
    fi
}

# keep_logs LOG...: copies the logs of a failed test to where they outlast it, and says where; only once.
keep_logs() {
    [ -z "${has_kept_logs:-}" ] || return 0
    has_kept_logs=1
    local folder=${MAGPIE_TEST_LOGS:-$root/.build/test-logs}
    mkdir -p "$folder"
    folder=$(mktemp -d "$folder/${0##*/}-XXXXXX")
    cp --backup=numbered "$@" "$folder" || true
    echo "the daemons' logs are in $folder" >&2
}

# finish LOG...: ends the script. If a check has failed, shows the end of each LOG, keeps it, and exits with 1.
finish() {
    if [ "$failures" -gt 0 ]; then
        tail -n 30 "$@" >&2 || true
        keep_logs "$@"
        fail "$failures checks failed"
    fi
    echo "All checks passed in $SECONDS s."
    exit
}

# prints EXPECTED COMMAND...: succeeds if COMMAND succeeds and its standard output is EXPECTED.
prints() {
    local expected=$1 output
    shift
    output=$("$@") || return
    [ "$output" != "$expected" ] || return 0
    printf 'expected: %s\n  actual: %s\n' "$expected" "$output" >&2
    return 1
}

# await CONDITION COMMAND...: waits until COMMAND succeeds, with backoff. The timeout only bounds a failing test.
await() {
    local condition=$1 end=$((SECONDS + 300)) output hundredths=2
    shift
    until output=$("$@" 2>&1); do
        [ "$SECONDS" -lt "$end" ] || fail "timed out waiting until $condition: $output"
        sleep "${hundredths}e-2"
        ((hundredths >= 150)) || ((hundredths = hundredths * 3 / 2 + 3))
    done
}

# await_ready PID LOG: waits until a daemon has written its ready line to LOG; fails if it exits first.
await_ready() {
    await "the daemon is ready" is_ready_or_gone "$@"
    grep -q '^ready ' "$2" || fail "the daemon exited: $(tail -n 20 "$2")"
}

is_ready_or_gone() {
    grep -qs '^ready ' "$2" || ! kill -0 "$1"
}

# isolate ARGUMENT...: restarts the script, with its arguments, in new mount, network and UTS namespaces.
# Its mounts end with it, and it can reach nothing but its own loopback.
isolate() {
    [ "$(id -u)" -eq 0 ] || fail "namespaces and containers need root"
    [ "${ISOLATED_PROCESS:-}" = $$ ] || ISOLATED_PROCESS=$$ exec unshare --mount --net --uts "$0" "$@"
    ip link set lo up
}

# start_services: stands in for ntfy and the chats at `services`, in an isolated script. Each post adds a line to the
# file `messages`.
services=http://127.0.0.1:8099
start_services() {
    rm -f messages
    python3 "$root/Tests/Scenarios/Messages/services.py" "${services#*//}" "$PWD/messages" >&2 &
    services_process=$!
    await "the services listen" test -e messages
}

stop_services() {
    kill "$services_process"
    wait "$services_process" || [ $? -eq 143 ]
}

# require_release VERSION: fails unless there is such a release.
require_release() {
    [[ -n $1 && -n ${release_commits[$1]:-} ]] || fail "'$1' is not a release; choose one of: ${releases[*]}"
}

# build_release VERSION PROGRAM...: prints the path of a directory that holds a release's programs of a node, and
# those named. They are built once and kept.
build_release() {
    local commit=${release_commits[$1]} products=(daemon client magpie-launch magpie-guard "${@:2}")
    local tree=$root/.build/released-$commit
    local headers=$tree/.build/standard-headers.pch
    require_swift
    if [ ! -d "$tree" ]; then
        git -C "$root" cat-file -e "$commit^{commit}" ||
            fail "this clone lacks commit $commit; run: git fetch --unshallow"
        mkdir -p "$tree.new"
        git -C "$root" archive "$commit" | tar -x -C "$tree.new" || return
        mv "$tree.new" "$tree"
    fi
    [ "$1" = 0.1.0 ] || products+=(magpie-chunk)
    # From 0.5.0 on there is an unoptimised build, which takes a third of the time.
    if grep -qs '^quick=' "$tree/Scripts/lib/build.sh"; then
        # A release's sources never change, so programs that exist are up to date.
        if ls "${products[@]/#/$tree/.build/quick/release/}" >/dev/null 2>&1; then
            echo "$tree/.build/quick/release"
            return
        fi
        bash -euo pipefail -c 'source "$0"; build "$quick" "$@" >&2; echo "$quick"' \
            "$tree/Scripts/lib/common.sh" "${products[@]}"
        return
    fi
    # Delete a stale precompiled header: the scripts of 0.2.0 rebuild it only if it is missing.
    "$(toolchain)/clang" -x c++-header -std=c++17 -O2 -fPIC -fblocks -include-pch "$headers" -fsyntax-only \
        -Xclang -fmodules-validate-system-headers /dev/null 2>/dev/null || rm -f "$headers"
    "$tree/Scripts/build" "${products[@]}" >&2 || return
    swift build --package-path "$tree" -c release --show-bin-path
}

# released_python VERSION DIRECTORY: writes a release's Python package into DIRECTORY, for PYTHONPATH.
released_python() {
    mkdir -p "$2"
    git -C "$root" archive "${release_commits[$1]}:Python/src" | tar -x -C "$2"
}

# python_environment NAME PIP-ARGUMENT...: prints the path of a virtual environment with these packages.
# It is made once and kept.
python_environment() {
    local folder=$root/.build/python/$1
    if [ "$(cat "$folder/packages" 2>/dev/null)" != "${*:2}" ]; then
        install_packages python3-venv >&2
        /usr/bin/python3 -m venv --clear "$folder" >&2 || return
        "$folder/bin/pip" install --quiet "${@:2}" >&2 || return
        echo "${*:2}" >"$folder/packages"
    fi
    echo "$folder"
}
