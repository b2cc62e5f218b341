# shellcheck shell=bash
# The cases in which a client reaches one node by ssh. Sourced, not run.
#
# shellcheck disable=SC2154,SC2016 # The parts share the variables of Scripts/benchmarks/files; tasks expand their own.

case_large() { up_and_down large "$large" "$large MiB" '<= 1.1'; }

case_small() { up_and_down small "$small" "$small files" '< 1'; }

# up_and_down KIND SIZE LABEL GOAL
up_and_down() {
    local theirs
    new_cluster 1
    make_data "$1" "$2"
    timed rsync -az --fsync data "far:$work/copies/"
    theirs=$figure
    verify_copy "$work/copies/data"
    timed client -N ssh://far run -d --upload data true
    quietly succeeds "$(<"$work/output")"
    verify_upload
    record "$3 up, until acknowledged" s "$4" "$figure" "$theirs"

    make_data "$1" "$2"
    timed client -N ssh://far run --upload data true
    verify_upload
    record "$3 up, until 'true' has ended" s '' "$figure" "$theirs"

    make_data "$1" "$2"
    make_outputs
    timed rsync -az --fsync "far:$PWD/data" synced/
    theirs=$figure
    verify_copy synced/data
    timed_download far
    record "$3 down" s "$4" "$figure" "$theirs"
}

# timed_download HOST: fetches the outputs of the task `id`.
timed_download() {
    timed client -N "ssh://$1" cp "$id:" fetched
    verify_copy fetched/data
}

case_edit() {
    new_cluster 1
    make_data small "$project"
    cp -a data twin
    edit_and_run far
    record "first run with $project files" s '' "$figure" "$theirs"
    # Let the files age: rsync and the client both treat just-modified files specially.
    sleep 2
    edit_and_run shared
    for _ in 1 2 3; do
        edit_and_run far
        record 'edit, run, result' s '< 1' "$figure" "$theirs"
        edit_and_run shared
        record 'edit, run, result, with a control master' s '< 1' "$figure" "$theirs"
    done
}

# edit_and_run HOST: sets `figure` and `theirs`. Each tool has its own project copy, so each must fetch the result.
edit_and_run() {
    echo "$EPOCHREALTIME" | tee -a twin/0/0 >>data/0/0
    timed run_by_rsync "$1"
    theirs=$figure
    timed env --chdir=data client -N "ssh://$1" run --here cp 0/0 result
    quietly cmp twin/0/0 twin/result
    quietly cmp data/0/0 data/result
}

run_by_rsync() {
    rsync -az --fsync twin/ "$1:$work/copies/" &&
        ssh -n "$1" cp "$work/copies/0/0" "$work/copies/result" &&
        rsync -az --fsync "$1:$work/copies/result" twin/
}

case_array() {
    local count near trips=()
    new_cluster 1
    for count in $((members / 10)) "$members"; do
        fetch_array "$count" near
        near=$figure
        fetch_array "$count" far
        record "outputs of $count members, beside no delay" s '' "$figure" "$near"
        trips+=("$(calculate "($seconds - ${near%% *}) * 1000 / $delay")")
    done
    record "outputs of $members members, beside $((members / 10))" 'round trips' '<= 1.5' "${trips[1]}" "${trips[0]}"
}

# fetch_array COUNT HOST: each timing has its own array, since only the first download marks results as fetched.
fetch_array() {
    local index
    rm -rf data fetched
    mkdir data fetched
    for index in $(seq "$1"); do echo "$index $EPOCHREALTIME" >"data/$index"; done
    id=$(client run -d --array "1-$1" --chunk 1 -v "$PWD:/volume:ro" --download data \
        sh -c 'exec install -Dm 644 -t data "/volume/data/$MAGPIE_ARRAY_INDEX"')
    quietly succeeds "$id"
    timed_download "$2"
}

case_repeat() {
    local whole_mib
    new_cluster 1
    download_twice small "$small" "$small files"
    download_twice large "$large" "$large MiB"
    resume_download INT
    resume_download KILL
}

# download_twice KIND SIZE LABEL: also sets `whole_mib`. The goal leaves room for the list of files.
download_twice() {
    make_data "$1" "$2"
    make_outputs
    timed_download far
    whole_mib=$mib
    timed_download far
    record "$3 down again, beside the first time" MiB '<= 0.05' "$mib" "$whole_mib"
}

# resume_download SIGNAL
resume_download() {
    local process missing_mib
    make_data large "$large"
    make_outputs
    start_timing
    env --default-signal client -N ssh://far cp "$id:" fetched 2>"$work/errors" &
    process=$!
    until (($(link_bytes) - bytes_before >= large << 19)); do
        kill -0 "$process" || fail "the download ended early: $(<"$work/errors")"
        sleep 0.05
    done
    stop_timing
    missing_mib=$(calculate "$whole_mib - $mib")
    if { kill -s "$1" "$process"; wait "$process"; } 2>/dev/null; then
        fail "the download was complete before SIG$1; raise --large"
    fi
    # Let in-flight data drain, so that it does not count for the next download.
    sleep 1
    timed_download far
    record "$large MiB down after SIG$1, beside what was missing" MiB '<= 1.1' "$mib" "$missing_mib"
    record "$large MiB down after SIG$1: files left over" incidents '' "$(find fetched -name '.magpie-*' | wc -l)"
}
