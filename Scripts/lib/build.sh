# shellcheck shell=bash disable=SC2034,SC2154
# The two builds that all scripts share. Sourced by common.sh.
#
# Each has one folder and one set of flags, so no script undoes the work of another.

# The optimised programs, which ship.
release=$root/.build/release
# The unoptimised programs. A plain `swift build` has other flags, and its own folder.
quick=$root/.build/quick/release
# More flags for `swift build`.
build_flags=()

# Prints the build for a script that needs no optimiser: the quick one, unless only the release build exists.
cheapest_build() {
    if [[ -x $release/daemon && ! -x $quick/daemon ]]; then echo "$release"; else echo "$quick"; fi
}

# Prints the directory of the compilers that `swift` uses. The PATH may lead to others.
toolchain() {
    local resources
    resources=$(swift -print-target-info | sed -n 's/.*"runtimeResourcePath": "\(.*\)".*/\1/p')
    printf '%s\n' "${resources%/lib/swift}/bin"
}

# Prints a folder with copies of Scripts/lib/swiftc and cc. The toolchain's libraries are beside it, where SwiftPM
# looks for them.
#
# The path changes with those scripts and the toolchain, so SwiftPM then compiles everything again.
wrapped_compilers() {
    local real sum directory draft files=("$root"/Scripts/lib/{swiftc,cc,boringssl.h})
    real=$(toolchain)
    sum=$(swift --version 2>&1 | cat - "${files[@]}" <(echo "$real") | cksum)
    directory=$root/.build/compiler-${sum%% *}
    if [ ! -d "$directory" ]; then
        mkdir -p "$root/.build"
        draft=$(mktemp -d "$directory.XXXXXX")
        install -D -t "$draft/bin" "${files[@]}"
        ln -s "${real%/bin}/lib" "$draft/lib"
        # A concurrent script may have created the folder first.
        mv -T "$draft" "$directory" 2>/dev/null || rm -r "$draft"
    fi
    printf '%s\n' "$directory/bin"
}

# build "$release"|"$quick" NAME...: builds programs and test targets, and shows how far it is.
#
# Both use SwiftPM's release configuration, which compiles a module in one job: that takes the least time in all.
# One job more than there are cores keeps them all busy while a large module holds up its dependents.
build() {
    local scratch=${1%/*} kind=optimised products=("${@:2}")
    local flags=(
        --package-path "$root" --scratch-path "$scratch" --jobs $(($(nproc) + 1)) -c release -debug-info-format none
        --disable-xctest "${build_flags[@]}"
    )
    if [ "$1" = "$quick" ]; then
        kind=unoptimised flags+=(-Xswiftc -Onone -Xcc -O0 -Xswiftc -Xfrontend -Xswiftc -disable-llvm-verify)
    else
        # This shortens a daemon's start by a sixth.
        flags+=(-Xswiftc -Xfrontend -Xswiftc -disable-concrete-type-metadata-mangled-name-accessors)
    fi
    [[ ${*:2} != *Tests* ]] || flags+=(--build-tests) products+=(magpiePackageTests)
    echo "Building ${1#"$root"/} ($kind) …"
    # Delete Scripts/lib/cc's precompiled headers: the system's headers may have changed.
    rm -f "$1"/*.build/headers.pch
    swift_build "${*:2}" "${flags[@]}" 2>&1 | show_progress "$1.yaml" "${products[@]}"
}

# swift_build NAMES FLAG...: runs `swift build` for the programs and test targets in NAMES.
swift_build() {
    local settings=() variable compilers
    compilers=$(wrapped_compilers)
    # SwiftPM recompiles thirty manifests whenever the environment changes.
    for variable in MAGPIE_SCRIPT MAGPIE_PHASE_TIMES SHLVL OLDPWD PWD _; do settings+=(-u "$variable"); done
    settings+=("MAGPIE_BUILD=$1" "MAGPIE_TOOLCHAIN=$(toolchain)" "SWIFT_EXEC=$compilers/swiftc" "CC=$compilers/cc")
    settings+=("SWIFT_EXEC_MANIFEST=$(toolchain)/swiftc")
    # Otherwise a library's traits get a random order in each build plan, which forces a recompile.
    settings+=(SWIFT_DETERMINISTIC_HASHING=1)
    # With jemalloc and huge pages the compiler is about a tenth faster, but Debian's own crashes.
    if [[ $(realpath "$(command -v swift)") != /usr/libexec/swift/* ]] &&
        [ -z "$(LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always sh -c : 2>&1)" ]; then
        settings+=(LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always)
    fi
    # `end_with_script` kills the wrapping shell, and --pdeathsig then interrupts the build.
    sh -c '"$@"; exit' sh env --default-signal "${settings[@]}" setpriv --pdeathsig INT swift build "${@:2}"
}

# show_progress PLAN PRODUCT...: passes a build's messages on, and replaces its steps by a line every 15 seconds.
#
# SwiftPM's own counter gives a whole Swift module the weight of one C file.
show_progress() {
    local line='' piece step='fetching libraries and planning' start=$SECONDS shown=$SECONDS
    local is_planned=false objects=() missing=() percent=''
    while true; do
        if IFS= read -r -t 5 piece; then
            line+=$piece
            case $line in
                'Building for '*) is_planned=true step=compiling ;;
                \[*/*\]\ Compiling\ *\ *.swift) step=${line#* Compiling } && step="compiled ${step%% *}" ;;
                \[*/*\]\ * | Fetch* | Comput* | *orking\ copy*) ;;
                *'is not used by any target' | *'which are unhandled;'* | *checkouts/*/CMakeLists.txt) ;;
                *) printf '%s\n' "$line" ;;
            esac
            line=''
        else
            [ $? -gt 128 ] || break
            line+=$piece
        fi
        ((SECONDS - shown >= 15)) || continue
        shown=$SECONDS
        if $is_planned; then
            mapfile -t missing < <(missing_objects "$@")
            [ ${#objects[@]} -ge ${#missing[@]} ] || objects=("${missing[@]}")
            [ ${#objects[@]} -eq 0 ] || percent="$((99 - 99 * ${#missing[@]} / ${#objects[@]})) %"
        fi
        printf '%3d min %02d s  %4s  %s\n' $(((SECONDS - start) / 60)) $(((SECONDS - start) % 60)) "$percent" "$step"
    done
    [ -z "$line$piece" ] || printf '%s\n' "$line$piece"
}

# missing_objects PLAN PRODUCT...: prints the object files that these products are linked from, if they do not exist yet.
missing_objects() {
    local IFS='|' file
    grep -sA 2 -E "^  \"C\.(${*:2})-.*\.(exe|test)\":" "$1" | grep -oE '/[^"]*\.(swift|c|cc)\.o' | sort -u |
        while read -r file; do [ -e "$file" ] || echo "$file"; done
}
