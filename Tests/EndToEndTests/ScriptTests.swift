import Foundation
import TestSupport
import Testing

/// The functions in `Scripts/lib` that building and testing depend on.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ScriptTests {
    /// Like BoringSSL's header, the test's header adds a prefix to a symbol that only the source
    /// file declares.
    @Test func `the headers of BoringSSL are precompiled once, and keep their prefix`() async throws
    {
        let result = try await run(
            """
            mkdir include CNIOBoringSSL.build
            printf '%s\\n' '#ifdef __PRAGMA_REDEFINE_EXTNAME' '#pragma redefine_extname f prefixed_f' \\
                '#else' '#define f prefixed_f' '#endif' >include/CNIOBoringSSL_ssl.h
            echo 'extern "C" void f() {}' >a.cc
            compile() {
                MAGPIE_TOOLCHAIN=$(toolchain) "$root/Scripts/lib/cc" -I include -MD -MT a -MF a.d \\
                    -std=c++17 -c a.cc -o "$PWD/CNIOBoringSSL.build/a.cc.o"
            }
            compile
            touch -d @1 CNIOBoringSSL.build/headers.pch
            compile
            stat -c %Y CNIOBoringSSL.build/headers.pch
            nm --just-symbols CNIOBoringSSL.build/a.cc.o
            grep -c CNIOBoringSSL_ssl.h a.d
            """)
        #expect(result.code == 0 && result.output == "1\nprefixed_f\n1\n", "\(result)")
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
            issues() { printf '✘ Test %s recorded an issue at %s\\n' a 1 a 2 b 3; why; false; }
            why() { printf '%s\\n' '↳ logs' '↳ why' '  and more' '✔ other' '  its own'; }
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
              ↳ logs
              ↳ why
                and more
              last words
              FAILED 1
            """
        #expect(result.code == 1 && result.output.contains(list), "\(result)")
        #expect(result.output.contains("  FAILED 8\n  and 1 more\n== failed phases\n"))
        #expect(result.output.contains("issue at 2") && result.output.contains("exit code 4"))
    }

    @Test func `a build shows its progress, and keeps the compiler's messages`() async throws {
        // The fake `read` advances the shell's clock by 15 seconds and creates an object file for
        // each line of build output.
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

    @Test(arguments: [
        ("LockTests", "Lock"), (#"^RunnerTests\.(Disk|Log)"#, "Runner"), ("SSHTests/a", "EndToEnd"),
        ("LockTests.Lease|DiskLedgerTests", "Lock Runner"),
        ("LiveSyncTests", "EndToEnd Runner Workspace"),
        ("DiskLedger", "all"), ("LockTests|lease", "all"), ("LockTests|", "all"),
        ("(LockTests|x)", "all"), ("LockTests?", "all"), ("AbsentTests", "all"),
    ])
    func `a filter builds only the targets that it names`(filter: String, names: String)
        async throws
    {
        let result = try await run(
            """
            source "$root/Scripts/lib/targets.sh"
            chosen=$(targets_of_filter '\(filter)')
            [ "$chosen" != "$(all_test_targets | sort)" ] || chosen=all
            echo ${chosen//Tests}
            """)
        #expect(result.output == names + "\n", "\(result)")
    }

    @Test func `an unknown target is refused with the known ones`() async throws {
        let result = try await run(#""$root/Scripts/test" Lok --filter x"#)
        #expect(result.code == 1 && result.errors.contains("no test target 'Lok'"), "\(result)")
        #expect(result.errors.contains(" Lock ") && result.errors.contains(" Workspace"))
    }

    /// Runs commands in an empty directory, as a script in `Scripts` would.
    private func run(_ commands: String) async throws -> ProgramResult {
        let start = #"set -euo pipefail; source "$0"; work=$(mktemp -d); cd "$work"; "#
        let end = #"trap 'rm -r "$work"' EXIT; "#
        return try await Program.run(
            "/bin/bash", ["-c", start + end + commands, Checkout.path("Scripts/lib/common.sh")])
    }
}
