# shellcheck shell=bash
# The portable build: one folder without links that runs tasks wherever it is copied. Sourced, not run.
# Sources/OperatingSystem/Processes/PortableBuild.swift reads this layout.
# shellcheck source=Scripts/lib/layout.sh
source "$(dirname "${BASH_SOURCE[0]}")/layout.sh"

portable_helpers=(/usr/bin/{crun,conmon,slirp4netns,skopeo,zstd,xz})

# bundled_libraries PROGRAM...: prints the libraries that they load, except those that manylinux guarantees.
bundled_libraries() {
    env -u LD_LIBRARY_PATH -u LD_PRELOAD ldd "$@" |
        awk '$2 == "=>" && $1 !~ /^lib(c|m|dl|rt|pthread|resolv|gcc_s|z)\.so/ { print $3 }' | sort -u
}

# require_glibc VERSION FILE...: fails if a file needs a newer glibc, or a newer libgcc than such systems have.
require_glibc() {
    local file needs
    for file in "${@:2}"; do
        needs=$(objdump -p "$file" | awk -v minor="${1#2.}" '
            /^Version References/ { is_need = 1 }
            { split($NF, parts, /[_.]/) }
            is_need && ($NF ~ /^GLIBC_2/ && parts[3] > minor || $NF == "GLIBC_PRIVATE" ||
                minor < 36 && ($NF ~ /^GLIBC_ABI/ || $NF ~ /^GCC_/ && parts[2] > 11)) { printf " %s", $NF }')
        [ -z "$needs" ] ||
            fail "${file##*/} needs$needs, which a system with glibc $1 lacks; build on Debian 12, or raise --glibc"
    done
}

# debian_licences DIRECTORY FILE...: writes the licences of the packages that own the files, and where their source is.
debian_licences() {
    local directory=$1 owners packages package
    # dpkg knows some libraries below /lib and others below /usr/lib.
    owners=$(realpath "${@:2}" | sed 's|^/usr/|/|; s|^|*|' | xargs -d '\n' dpkg-query --search)
    # The last four packages are linked statically.
    mapfile -t packages < <(printf '%s\n' "$owners" libc6 libstdc++6 libsqlite3-0 libzstd1 | cut -d: -f1 | sort -u)
    for package in "${packages[@]}"; do
        cp "/usr/share/doc/$package/copyright" "$directory/$package"
    done
    cp -rL /usr/share/common-licenses "$directory/"
    {
        cat "$root/Packaging/SOURCES"
        dpkg-query --show \
            --showformat='${Package}: https://snapshot.debian.org/package/${source:Package}/${source:Version}/\n' "${packages[@]}"
        dpkg-query --show --showformat='\n${Package} contains code of these source packages: ${Built-Using}\n' skopeo
    } >"$directory/SOURCES"
}

# swift_licences DIRECTORY PROGRAMS: writes the licences of what the Swift build has linked in.
swift_licences() {
    local checkouts=$2/../../checkouts file swift=/usr/lib/swift
    [ -d "$checkouts" ] || checkouts=$root/.build/checkouts
    [ -d "$checkouts" ] ||
        echo "The Swift packages' licences are left out; run 'swift package resolve' before you pack for others." >&2
    ! command -v swift >/dev/null || swift=$(swift -print-target-info | jq -r .paths.runtimeResourcePath)
    for file in "$checkouts"/*/{LICENSE,NOTICE}* "$swift/../../share/swift/LICENSE.txt" \
        /usr/share/doc/libicu[0-9]*/copyright; do
        [ ! -f "$file" ] || cat "$file" >>"$1/$(basename "${file%/*}")"
    done
    cat "$root/Packaging/NOTICE" "$root/LICENSE" >"$1/magpie"
}

# lay_out_portable PROGRAMS DIRECTORY GLIBC: writes the folder. SOURCE_DATE_EPOCH is the time of the commit.
lay_out_portable() {
    local programs=$1 folder=$2 profile=/usr/share/containers/seccomp.json libraries helper version hash
    lay_out_programs "$programs" "$folder"
    mkdir "$folder"/{helpers,licences,zoneinfo}
    # The daemon's own search path for libraries is its folder.
    mapfile -t libraries < <(bundled_libraries "$folder"/{daemon,client} "${portable_helpers[@]}")
    install -m 644 "${libraries[@]}" "$profile" "$root/Packaging/magpie.service" "$folder/"
    install -m 755 "${portable_helpers[@]}" "$folder/helpers/"
    for helper in "$folder"/helpers/*; do
        # crun runs from a copy in memory, which has no $ORIGIN, so the daemon tells it where the libraries are.
        # Unlike a RUNPATH, an RPATH also serves the libraries of libraries.
        # shellcheck disable=SC2016
        [ "${helper##*/}" = crun ] || patchelf --force-rpath --set-rpath '$ORIGIN/..' "$helper"
    done
    require_glibc "$3" "$folder"/{daemon,client,magpie-*,lib*.so*,helpers/*}
    cp -rL /usr/share/zoneinfo/{[[:upper:]]*,zone.tab} "$folder/zoneinfo/"
    debian_licences "$folder/licences" "${portable_helpers[@]}" "${libraries[@]}" "$profile" /usr/share/zoneinfo/zone.tab
    swift_licences "$folder/licences" "$programs"
    version=$("$folder/daemon" --version)
    hash=$(cd "$folder" && find . -type f -print0 | LC_ALL=C sort -z | xargs -0 b2sum | b2sum --length=64)
    echo "$version $SOURCE_DATE_EPOCH ${hash%% *}" >"$folder/BUILD"
}
