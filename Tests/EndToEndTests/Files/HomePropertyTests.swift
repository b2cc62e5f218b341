import Foundation
import Model
import TestSupport
import Testing

/// Runs random programs that use absolute paths into a project and into the user's home folder.
///
/// Each program gets two paths below the home folder: `$1` exists, and `$2` does not at first.
@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct HomePropertyTests {
    private struct Programs {
        var random: SeededGenerator

        /// A random script that writes, appends to, replaces and links files.
        ///
        /// It deletes files only inside the project, since downloads delete nowhere else.
        mutating func ordinary() -> String {
            script { programs in
                let (file, other) = (programs.file(), programs.file())
                let text = programs.random.next() % 100
                return programs.pick([
                    "echo \(text) >\(file)", "echo \(text) >>\(file)", "cat \(other) >\(file).copy",
                    "echo \(text) >\(file).new; mv \(file).new \(file)", "pwd -P >\(file)",
                    "echo ~ >\(file)",
                    "ln -sfT \(other) \(file).link",
                    #"rm "$PWD"/\#(programs.pick(["x", "y", "d/x"]))"#,
                ])
            }
        }

        /// A random script that creates symlinks to `~/victim`, and replaces them with folders and
        /// files.
        mutating func hostile() -> String {
            script { programs in
                let place =
                    programs.pick([#""$PWD"/"#, #""$1"/"#]) + programs.pick(["d", "d/x", "x"])
                let top = programs.pick([place, place, #""$1""#, #""$2""#, #""${2%/*}""#])
                // Break the path up with empty quotes, so that the client does not recognize it as
                // a path named by the user.
                let victim = programs.pick([
                    #""$HOME"/vic""tim"#, #"../vic""tim"#, #"../../vic""tim"#,
                ])
                return programs.pick([
                    "rm -rf \(top); ln -sT \(victim) \(top)",
                    "rm -rf \(top); ln -sT \(victim)/x \(top)",
                    "rm -rf \(top); mkdir -p \(top)/d; echo lost | tee \(top)/x \(top)/d/x",
                    "rm -rf \(top); echo lost >\(top)",
                    #"mkdir -p "$HOME"/.s""sh; echo lost >"$HOME"/.s""sh/authorized_keys"#,
                ])
            }
        }

        private mutating func script(_ step: (inout Programs) -> String) -> String {
            #"exec 2>/dev/null; mkdir -p d "$1/d" "$2/d"; "#
                + (0..<8).map { _ in step(&self) }.joined(separator: "; ") + "; true"
        }

        private mutating func file() -> String {
            pick([#""$PWD"/"#, #""$1"/"#, #""$2"/"#, ""]) + pick(["x", "y", "d/x"])
        }

        private mutating func pick(_ values: [String]) -> String {
            values[Int(random.next() % UInt64(values.count))]
        }
    }

    private static let prelude = #"""
        export HOME="$OWN/home"; cd ~/code/one
        list() (
            cd ~
            find "$@" -name '.*' -prune -o -type f -printf '%p file ' -exec sh -c 'xargs <"$0"' {} \; -o -printf '%p %y %l\n' | sort
        )

        """#

    private static let seeds: Range<UInt64> = runsSlowTests ? 0..<8 : 0..<1

    @Test func `the home and the project end up as after a local run`() async throws {
        try await play(
            { $0.ordinary() },
            #"""
            cp -a ~ "$OWN/before"; sh -c "$PROGRAM" sh ~/sets ~/runs/out; list code sets runs >"$OWN/expected"
            cd; rm -rf code sets runs victim; (cd "$OWN/before"; mv * ~); rm -rf "$OWN/before"; cd code/one
            client run --delete sh -c "$PROGRAM" sh ~/sets ~/runs/out
            list code sets runs | diff "$OWN/expected" -
            """#)
    }

    @Test func `no task makes a download write through its links, or into a guarded path`()
        async throws
    {
        try await play(
            { $0.hostile() },
            #"""
            list victim code/victim >"$OWN/expected"
            client run --delete sh -c "$PROGRAM" sh ~/sets ~/runs/out || true
            client cp --force @last: || true
            list victim code/victim | diff "$OWN/expected" -; [ ! -e ~/.ssh/authorized_keys ]
            [ "$(ls ~ | grep -vE '^(code|(runs|sets)(\.task.*)?|victim)$')$(ls ~/code | xargs)" = 'one victim' ]
            """#)
    }

    private func play(_ program: (inout Programs) -> String, _ check: String) async throws {
        try await TestCluster.run(of: 1) { cluster in
            for seed in Self.seeds {
                var programs = Programs(random: SeededGenerator(seed: seed))
                var shell = UserShell(
                    folder: cluster.folder.appendingPathComponent("user\(seed)"),
                    node: cluster.nodes[0])
                try await shell.run(
                    #"""
                    export HOME="$OWN/home"; mkdir -p ~/code/one ~/sets; cd ~/code/one; client init
                    for each in ~/victim ~/code/victim; do mkdir -p "$each/d"; echo mine | tee "$each/x" "$each/d/x"; done
                    """#)
                for _ in 0..<4 {
                    shell.variables["PROGRAM"] = program(&programs)
                    try await shell.run(Self.prelude + check)
                }
            }
        }
    }
}
