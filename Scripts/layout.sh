# shellcheck shell=bash
# The files of an installation, shared by Scripts/install and Scripts/package. Sourced, not run.
# shellcheck source=Scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# Builds the programs of a node and prints the directory that holds them.
build_programs() {
    "$root/Scripts/build" "${MAGPIE_PROGRAMS[@]}" >&2 || return
    printf '%s\n' "$release"
}

# lay_out PROGRAMS PREFIX DIRECTORY: writes into DIRECTORY the files that will be used from PREFIX.
#
# The daemon looks for its two helpers beside its own executable, so all four share one directory.
lay_out() {
    local programs=$1 prefix=$2 directory=$3 program unit
    install -d -m 755 "$directory"/{bin,lib/magpie,lib/systemd/system,share/doc/magpie}
    for program in "${MAGPIE_PROGRAMS[@]}"; do
        [ -x "$programs/$program" ] || fail "$programs/$program is missing; build it with Scripts/build"
        install -m 755 -s "$programs/$program" "$directory/lib/magpie/"
    done
    ln -s ../lib/magpie/daemon ../lib/magpie/client "$directory/bin/"
    install -m 644 "$root/LICENSE" "$directory/share/doc/magpie/copyright"

    # In a unit, % starts a specifier and a space ends the path.
    local daemon=${prefix//%/%%}/bin/daemon
    [[ $daemon != *" "* ]] || daemon=\"$daemon\"
    unit=$(<"$root/Packaging/magpie.service")
    install -m 644 <(printf '%s\n' "${unit/\/usr\/bin\/daemon/"$daemon"}") \
        "$directory/lib/systemd/system/magpie.service"
}
