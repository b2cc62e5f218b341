# shellcheck shell=bash
# What Scripts/trials/slurm-comparison and Scripts/trials/slurm-tools have in common. Sourced after Scripts/lib/harness.sh.
# shellcheck disable=SC2154,SC2317 # The scripts set `home`, and the harness sets `root` and calls `tidy_up`.

# read_options ARGUMENT...: sets `from` and `home`.
read_options() {
    from=''
    while [ $# -gt 0 ]; do
        case $1 in
            -h | --help) usage && exit ;;
            --from | --home)
                [ -n "${2:-}" ] || fail "$1 needs a path"
                printf -v "${1#--}" %s "$(realpath -ms "$2")"
                shift 2
                ;;
            *) fail "unknown argument $1; see --help" ;;
        esac
    done
    [ "$(id -u)" -eq 0 ] || fail "containers need root"
    [ -n "$from" ] || from=$(build_programs)
}

# Makes the folder `work`, with the programs in `bin` and an empty `shared`.
make_work_folder() {
    work=$(mktemp -d -t magpie-slurm-XXXXXX)
    chmod 755 "$work"
    mkdir "$work"/{bin,shared}
    mount --bind "$from" "$work/bin"
    end_with_script
}

tidy_up() {
    local node
    for node in "$work"/node?; do [ ! -d "$node" ] || "$work/bin/daemon" purge --data-dir "$node" >/dev/null; done
    umount --lazy "$work/bin"
    rm -rf --one-file-system "$work"
}

# start_nodes OPTION...: starts three nodes that share `shared`; the group nogroup may use `users1.sock`.
start_nodes() {
    local words=(start) index token=''
    for index in 1 2 3; do
        env ${token:+"MAGPIE_TOKEN=$token"} "$work/bin/daemon" "${words[@]}" --data-dir "$work/node$index" \
            --name "node$index" --bind "127.0.0.1:795$index" --shared-dir "$work/shared" \
            --user-group nogroup --user-socket "$work/users$index.sock" "$@" >"$work/$index.log" 2>&1 &
        await_ready $! "$work/$index.log"
        token=$("$work/bin/daemon" token --data-dir "$work/node1" 2>/dev/null)
        words=(join 127.0.0.1:7951)
    done
}
