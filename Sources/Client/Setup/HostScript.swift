import ControlAPI
import Model

/// The shell scripts that run on hosts before `daemon host` is installed, or after it exits.
///
/// Each becomes one line for a POSIX `sh`. Only numbers and a build's name are inserted unquoted.
enum HostScript {
    /// The prefix of each command sent to a host.
    ///
    /// The host runs only lines with this prefix, so a password that sudo left unread is never
    /// executed.
    static let tag = "magpie-run:"
    /// A command that reads standard input and runs each line starting with `tag`; its syntax is
    /// valid in every login shell.
    static let shell = "sh -c '\(loop)'"
    /// Begins the line that ends a command's output; its exit code follows.
    static let end = "magpie-end:"

    private static let loop =
        #"while read -r tag line; do case $tag in \#(tag)) eval "$line";; esac; done"#
    private static let hostName = #"$(uname -n | tr -c 'A-Za-z0-9.\n-' _)"#

    /// A script that prints the facts about a host that `HostFacts` parses.
    static let facts = #"""
        export LC_ALL=C;
        echo "system=$(uname -sm)"; echo "libc=$(getconf GNU_LIBC_VERSION 2>/dev/null)";
        echo "uid=$(id -u)"; echo "user=$(id -un)"; echo "connection=$SSH_CONNECTION";
        echo "home=$(ls -di ~)";
        echo "pythons=$(echo /usr/bin/python3.*)";
        echo "machine=$(uname -n) $(cat /proc/sys/kernel/random/boot_id) $(readlink /proc/self/ns/net)";
        for path in /var/lib/magpie /etc/default/magpie /opt/magpie/current; do
            [ ! -e $path ] || echo root-node=yes;
        done;
        for path in lib/magpie/hosts/\#(hostName)/build share/magpie-hosts/\#(hostName); do
            [ ! -e ~/.local/$path ] || echo own-node=yes;
        done;
        [ ! -e ~/.local/share/magpie/state.sqlite ] || echo home-node=yes;
        [ ! -e ~/.local/lib/magpie/hosts/\#(hostName) ] || echo own-files=yes
        """#

    /// A script that succeeds if sudo needs no password.
    ///
    /// If it fails, the output of `sudo -v` shows whether the user may use sudo with a password.
    static let sudoState = "sudo -n sh -c : 2>/dev/null || { sudo -n -v; false; }"
    /// A script that tests a sudo password read from standard input.
    ///
    /// The builtin `printf` keeps the password off command lines.
    static let sudoTrial =
        #"(IFS= read -r word; printf '%s\n' "$word" | sudo -k -S -p '' sh -c :)"#

    /// A script that replaces the shell with root's, which prints `end` once it reads commands.
    static func becomeRoot(hasPassword: Bool) -> String {
        "exec sudo \(hasPassword ? "-k -S -p ''" : "-n") sh -c 'echo; echo \(end)0; \(loop)'"
    }

    /// Sets the path variables for the other scripts, to match the daemon's `HostLayout`.
    static func places(isRoot: Bool) -> String {
        "export LC_ALL=C; umask 022; cd /; "
            + (isRoot
                ? "base=/opt/magpie bin=/usr/local/bin host=local"
                : "base=~/.local/lib/magpie bin=~/.local/bin host=\(hostName)")
    }

    /// A script that selects this build, and succeeds if it is installed on the host.
    static func choose(_ build: BuildStamp) -> String {
        #"build=$base/builds/\#(build); [ -e "$build/BUILD" ]"#
    }

    /// A script that prints the stamp of the build that the host's node uses.
    static let ownBuild = #"cat "$base/hosts/$host/build/BUILD""#

    /// A script that fails if the host sees a build for another architecture, as in a shared home.
    ///
    /// The links to `client` and `daemon` there could serve only one.
    static func hasOnlyBuilds(for architecture: Architecture) -> String {
        // Byte 18 of an ELF file is its machine.
        let other = architecture == .amd64 ? 183 : 62
        return
            #"! for file in "$base"/builds/*/client; do od -An -tu1 -j18 -N1 "$file"; done 2>/dev/null | grep -qw \#(other)"#
    }

    /// A script that selects an installed build, preferring the one that the host's node uses; it
    /// fails if no build is installed.
    static let chooseAny = #"""
        for build in "$base/hosts/$host/build" "$base"/builds/*; do
            [ ! -e "$build/BUILD" ] || break;
        done;
        [ -e "$build/BUILD" ]
        """#

    /// A script that selects the build that root installed on the host, and fails if there is none.
    static let chooseObserver = #"build=/opt/magpie/hosts/local/build; [ -x "$build/daemon" ]"#

    /// A script that succeeds if the host shows signs of a node that was set up by hand.
    static let hasNode = #"""
        if [ "$(id -u)" = 0 ]; then [ -e /var/lib/magpie/node.key ] || [ -e /etc/default/magpie ];
        else [ -e ~/.local/share/magpie/node.key ] || [ -e ~/.local/share/magpie-hosts/$host/node.key ];
        fi
        """#

    /// Removes incomplete copies of builds, and prints `df` for the builds folder.
    static let room = #"""
        for part in "$base/hosts/$host"/part.*; do [ -e "/proc/${part##*.}" ] || rm -rf "$part"; done;
        mkdir -p "$base/builds" "$base/hosts/$host" && df -Pk "$base/builds"
        """#

    /// A script that fails if programs cannot be run from the builds folder, as on a `noexec` mount.
    static let runsPrograms = #"""
        trial=$base/hosts/$host/part.$$; echo '#!/bin/sh' >"$trial" && chmod +x "$trial" || trial=;
        [ -z "$trial" ] || { "$trial"; code=$?; rm -f "$trial"; [ $code != 126 ]; }
        """#

    /// A script that unpacks an archive from standard input.
    ///
    /// It always reads the whole archive, so that the shell never runs leftover bytes as commands.
    static func unpack(sizeBytes: Int, isCompressed: Bool) -> String {
        #"""
        part=$base/hosts/$host/part.$$;
        head -c \#(sizeBytes) | (
            mkdir -p "$part" && cd "$part" && tar \#(isCompressed ? "-I ./helpers/zstd" : "") -xomf -;
            code=$?; cat >/dev/null; exit $code
        ) || { rm -rf "$part"; false; }
        """#
    }

    /// Moves the unpacked build into place, unless a host that shares the home folder already did.
    static let publish = #"""
        find "$part" -type f -exec sync {} + &&
            { [ -e "$build/BUILD" ] || { rm -rf "$build"; mv -T "$part" "$build"; }; };
        rm -rf "$part"; [ -e "$build/BUILD" ]
        """#

    /// A script that selects the unpacked build in its temporary folder, without installing it.
    static let chooseUnpacked = "build=$part"

    /// Removes the temporary build, and any folders that are then empty.
    static let discard = #"""
        rm -rf "$base/hosts/$host/part.$$"; rmdir "$base/hosts/$host" && rmdir "$base/hosts" &&
            rmdir "$base/builds" "$base"
        """#

    /// The script that starts `daemon host agent`.
    static func agent(_ facts: HostFacts, checksFitness: Bool) -> String {
        let words = ([facts.user, facts.address] + (checksFitness ? [] : ["no-doctor"]))
            .map { "'\($0.replacing("'", with: #"'\''"#))'" }
        return #""$build/daemon" host agent -- "# + words.joined(separator: " ")
    }

    /// A script that removes this host's Magpie files, including the programs unless another host
    /// shares those.
    static let uninstall = #"""
        rm -rf "$base/hosts/$host" && {
            [ -n "$(find "$base/hosts" -mindepth 2 ! -name lock 2>/dev/null)" ] || {
                for name in client daemon; do
                    [ "$(readlink "$bin/$name")" != "$base/current/$name" ] || rm "$bin/$name";
                done;
                [ "$(readlink "$bin/magpie")" != "$base/current/client" ] || rm "$bin/magpie";
                rm -rf "$base/hosts" "$base/current" "$base/builds";
            };
        } && { rmdir "$base" 2>/dev/null || :; }
        """#
}
