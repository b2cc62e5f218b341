import Foundation
import TestSupport
import Testing

/// The functions in `Scripts/lib` on which building and testing rest.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ScriptTests {
    @Test func `the precompiled headers are renewed when a system header changes, and only then`()
        async throws
    {
        // Clang takes the directories in this variable for the system's.
        let result = try await run(
            """
            mkdir include
            export CPLUS_INCLUDE_PATH=$PWD/include
            precompiled=$PWD/standard-headers.pch
            for edition in 1 22; do
                printf '#include_next <algorithm>\\n#define EDITION %s\\n' "$edition" >include/algorithm
                precompile_headers "$precompiled" -O2
                echo "static_assert(EDITION == $edition);" | "$(toolchain)/clang" -x c++ -std=c++17 \\
                    -O2 -fPIC -fblocks -include-pch "$precompiled" -fsyntax-only -
            done
            touch -d @1 "$precompiled"
            precompile_headers "$precompiled" -O2
            stat -c %Y "$precompiled"
            """)
        #expect(result.code == 0 && result.output == "1\n", "\(result)")
    }

    @Test func `a phase stops at its first error, and the later phases still run`() async throws {
        let result = try await run(
            """
            MAGPIE_PHASE_TIMES=$PWD/times
            broken() { (exit 3); echo "went on"; }
            try_phase first broken
            try_phase second echo "second ran"
            try_phase third false
            list_failed_phases
            """)
        #expect(result.code == 1)
        #expect(result.output.contains("second ran") && !result.output.contains("went on"))
        let list = """
            == failed phases
              first: FAILED with exit code 3
              third: FAILED with exit code 1

            """
        #expect(result.output.hasSuffix(list), "\(result)")
    }

    @Test func `the summary has the first issue of each failed test`() async throws {
        let result = try await run(
            """
            MAGPIE_PHASE_TIMES=$PWD/times
            issues() { printf '✘ Test %s recorded an issue at %s\\n' a 1 a 2 b 3; echo '↳ why'; false; }
            many() { seq -f 'FAILED %g' 9; false; }
            try_tests first issues
            try_tests second echo "FAILED as expected"
            try_tests third sh -c 'echo last words >&2; exit 4'
            try_tests fourth many
            list_failed_phases
            """)
        let list = """
            == failed tests
              ✘ Test a recorded an issue at 1
              ✘ Test b recorded an issue at 3
              ↳ why
              last words
              FAILED 1
            """
        #expect(result.code == 1 && result.output.contains(list), "\(result)")
        #expect(result.output.contains("  FAILED 8\n  and 1 more\n== failed phases\n"))
        #expect(result.output.contains("issue at 2") && result.output.contains("exit code 4"))
    }

    @Test func `a build shows how far it is, and keeps the compiler's messages`() async throws {
        // Each line takes 15 seconds of the shell's clock, and makes an object file.
        let result = try await run(
            """
            printf '  "C.%s-linux.exe":\\n tool\\n inputs: [%s]\\n' other '"/z.c.o"' \\
                daemon "$(printf '"%s.swift.o",' "$PWD"/{A,B,C})" >plan
            read() {
                builtin read "$@" || return
                [ "$2" != -t ] || { SECONDS=$((SECONDS + 15)) && touch "${piece##* }.o"; }
            }
            printf '%s\\n' 'Building for production' '[1/900] Compiling Model A.swift' 'error: no' |
                show_progress plan daemon | sed 's/.* s  *//'
            """)
        let expected = "0 %  compiling\n33 %  compiled Model\nerror: no\n33 %  compiled Model\n"
        #expect(result.output == expected, "\(result)")
    }

    @Test func `a failed build ends the script`() async throws {
        let result = try await run("phase build false; echo went on")
        #expect(result.code == 1 && !result.output.contains("went on"))
    }

    @Test func `the settings of the caller's cluster reach no test`() async throws {
        let result = try await run(
            """
            export MAGPIE_API=127.0.0.1:1 MAGPIE_DATA_DIR=own MAGPIE_TEST_RUNTIME=runc
            forget_own_cluster
            printenv MAGPIE_API MAGPIE_DATA_DIR MAGPIE_TEST_RUNTIME
            """)
        #expect(result.output == "runc\n")
    }

    /// Runs commands in an empty directory, as a script in `Scripts` would.
    private func run(_ commands: String) async throws -> ProgramResult {
        let start = #"set -euo pipefail; source "$0"; work=$(mktemp -d); cd "$work"; "#
        let end = #"trap 'rm -r "$work"' EXIT; "#
        return try await Program.run(
            "/bin/bash", ["-c", start + end + commands, Checkout.path("Scripts/lib/common.sh")])
    }
}
