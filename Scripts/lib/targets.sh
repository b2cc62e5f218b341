# shellcheck shell=bash disable=SC2034,SC2154
# The test targets: which of them a filter can match, and what they need. Sourced by harness.sh.

# The test targets that need no daemon and only compute.
MAGPIE_CORE_TESTS=(
    {Model,CRDT,Gossip,Raft,Lock,Messaging,Table,Content,Execution}Tests
    {Administration,Scheduling,Reports,Cluster,Simulation,Architecture}Tests
)

all_test_targets() { basename -a "$root"/Tests/*Tests; }

# test_target NAME: prints the test target that a user means by Lock or LockTests.
test_target() {
    [[ $1 =~ ^[A-Za-z]+$ && -d $root/Tests/${1%Tests}Tests ]] ||
        fail "there is no test target '$1'; choose from: $(all_test_targets | sed 's/Tests$//' | xargs)"
    echo "${1%Tests}Tests"
}

# targets_of_filter REGEX: prints the test targets that a filter names, or all of them if it names none.
#
# Each alternative of REGEX must begin with a target, as in LockTests.Lease, or else with a suite, as in SSHTests/.
targets_of_filter() {
    local rest=$1 part branches name
    # An alternative within brackets leaves the beginning as it is.
    while [[ $rest =~ ^(.*)\([^()]*\)(.*)$ ]]; do rest=${BASH_REMATCH[1]}.${BASH_REMATCH[2]}; done
    IFS='|' read -ra branches <<<"$rest|"
    for part in "${branches[@]}"; do
        name=''
        [[ ! $part =~ ^\^?([A-Za-z0-9]+Tests)($|[./\\]) ]] || name=${BASH_REMATCH[1]}
        if [ -z "$name" ]; then
            all_test_targets
        elif [ -d "$root/Tests/$name" ]; then
            echo "$name"
        else
            (cd "$root/Tests" && grep -rlE "struct \w*$name\b" -- *Tests | cut -d/ -f1 | grep .) || all_test_targets
        fi
    done | sort -u
}

# programs_for TARGET...: prints the programs that these targets' tests start.
programs_for() {
    local target
    for target in "$@"; do
        case $target in
            EndToEndTests) printf '%s\n' "${MAGPIE_PROGRAMS[@]}" simulate ;;
            RunnerTests | DaemonTests) printf '%s\n' magpie-launch magpie-guard magpie-chunk ;;
            SimulationTests) echo simulate ;;
        esac
    done | sort -u
}

# are_core TARGET...: whether all of these are in MAGPIE_CORE_TESTS.
are_core() {
    local target
    for target in "$@"; do [[ " ${MAGPIE_CORE_TESTS[*]} " == *" $target "* ]] || return; done
}

# run_core_tests DIRECTORY TARGET: runs one test at a time, at idle priority, and prints each suite's CPU time.
run_core_tests() {
    local line output tests shell_stat its ticks before=0 tenths ticks_per_second
    ticks_per_second=$(getconf CLK_TCK)
    exec {output}< <(exec chrt --idle 0 env --default-signal -u TERM "$1/magpiePackageTests.xctest" \
        --testing-library swift-testing --no-parallel --filter "^$2\\." 2>&1)
    tests=$!
    while IFS= read -r -u "$output" line; do
        printf '%s\n' "$line"
        [[ $line =~ ^(✔|✘)\ Suite\ ([^ ]+) ]] || continue
        # Once the tests have ended, their time counts as that of this shell's children.
        read -ra shell_stat <"/proc/$BASHPID/stat"
        read -ra its 2>/dev/null <"/proc/$tests/stat" || { its=() && read -ra shell_stat <"/proc/$BASHPID/stat"; }
        ticks=$((shell_stat[15] + shell_stat[16] + ${its[13]-0} + ${its[14]-0} + ${its[15]-0} + ${its[16]-0}))
        tenths=$(((ticks - before) * 10 / ticks_per_second)) before=$ticks
        printf '%5d.%d s of CPU  %s.%s\n' $((tenths / 10)) $((tenths % 10)) "$2" "${BASH_REMATCH[2]}"
    done
    wait "$tests"
}
