# shellcheck shell=bash
# What a node stores since release 0.6.0: data sets, files that were not stored, a log's beginning, commits, and caches.
# Sourced after laptop.sh: by `record`, which calls the first half, and by `check-state`, which calls the second.
#
# shellcheck disable=SC2016,SC2154 # Quoted scripts are for other shells and jq; the two scripts set the variables.

# ---- recording -----------------------------------------------------------------------------------

# Called with the clock set ahead, since a replaced version stays for only seven days.
record_data_versions() {
    mkdir "$home/corpus"
    echo first >"$home/corpus/text"
    as_bea data put corpus "$home/corpus" >result/replaced-data
    as_bea data get corpus "$home/copy"
    echo second >"$home/corpus/text"
    as_bea data put corpus "$home/corpus"
    as_user alice data put alices "$home/corpus/text"
}

record_data_tasks() {
    mkdir scrap big
    echo removed >scrap/text
    client data put scrap scrap
    queue --name queued-data --data "$(<result/replaced-data):old" --data corpus --data scrap:/scrap \
        cat old/text corpus/text /scrap/text
    client data rm scrap
    run_to_end changed-data --data corpus sh -c 'cat corpus/text; touch corpus/index; exit 3'
    task_is changed-data '.outputs.remarks[0].cause == "data_changes"'
    # From this size on, an unpacked set outlasts a reboot.
    head -c 65M /dev/zero | tr '\0' x >big/text
    client data put big big
    run_to_end unpacked --data big true
    await "the unpacked set is on the disk" compgen -G 'first/unpacked/*/*/synced'
    client data list -o json | jq --compact-output '.[]' >result/data.jsonl
}

record_unstored_files() {
    run_to_end too-large --download '*' sh -c 'echo row >rows; truncate -s 2T huge'
    await "the node keeps its files" task_is too-large '.results.kept.state == "kept"'
    client run -d --name interrupted --restart never --download '*' sh -c 'echo partial | tee rows; exec sleep infinity'
    await "the task has started" prints partial client logs interrupted
}

has_log_head() {
    # The client also says that the log has a gap, and exits with 1.
    { client logs "$1" 2>&1 || true; } | sed -E '/^client: /d; s/^0+//' >trimmed
    prints $'1\n5000' sed -n '1p; $p' trimmed && grep 'of the log are left out here' trimmed
}

record_trimmed_log() {
    client run -d --name trimmed sh -c 'seq --format %01000g 5000; exec sleep infinity'
    await "the log has lost its middle" has_log_head trimmed
    client cancel trimmed
    await "the log is stored" task_is trimmed '.outputs.log and (.unconfirmed | not)'
}

record_commit() {
    git init --quiet --template= "$HOME/repository"
    cd "$HOME/repository" || exit
    echo committed >code
    git add code
    git -c user.name=Ann -c user.email=ann@example.com commit --quiet --message First
    echo changed >code
    run_to_end committed --here true
    task_is committed '.spec | .local_commit and .local_changes'
}

record_data_and_logs() {
    record_data_tasks
    record_unstored_files
    record_trimmed_log
    (record_commit)
    client compare lightning -o json | jq --compact-output '.[]' >result/rows.jsonl
}

# ---- checking ------------------------------------------------------------------------------------

# A node removes caches that have been idle for some days. The witness is in no copy that it unpacks again.
refresh_caches() {
    local mark
    touch first/home-caches/*
    for mark in first/unpacked/*/*/synced; do touch "${mark%/*}"/{record,root/witness}; done
}

has_data_sets() {
    unchanged data.jsonl . client data list -o json
    prints $'alices\nbig\ncorpus' client data list -o name
}

updates_copy() {
    as_bea data get corpus "$home/copy"
    prints second cat "$home"/copy/text*
}

has_unstored_files() {
    prints row client cp "$(id_of too-large):rows" -
    becomes interrupted '.state == "lost" and .results.kept.state == "kept"'
    prints partial client cp "$(id_of interrupted):rows" -
}

# The checks after the node is resumed.
check_data_and_logs() {
    local current
    current=corpus@$(jq --raw-output 'select(.name == "corpus" and .state == "current").version' "$recorded/data.jsonl")
    check "data sets have their versions and owners, and a removed one stays away" has_data_sets
    check "a queued task gets a replaced, a current and a removed version" \
        becomes queued-data '.exit_code == 0' $'first\nsecond\nremoved'
    check "a retry gets its data set" retry_prints second changed-data --memory 64M
    check "a large set is still unpacked" prints $'text\nwitness' client run --data big ls big
    check "data get updates the files of an earlier one" updates_copy
    check "data put reads no unchanged file, and makes the same version" \
        reads_not "$home/corpus/text" -- prints "$current" as_bea data put corpus "$home/corpus"
    check "files that were not stored are kept, also those of a lost attempt" has_unstored_files
    check "a trimmed log has its beginning and its end" has_log_head "$(id_of trimmed)"
    check "a task has the files that were sent" prints changed client cp --inputs "$(id_of committed):code" -
    check "members have their values, times and peak memory" unchanged rows.jsonl . client compare lightning -o json
}
