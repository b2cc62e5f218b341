import Foundation
import TestSupport
import Testing

/// `Scripts/trial`, in a copy of the scripts that has only fake trials.
@Suite(.sharesCore, .needs("pkill"), .timeLimit(.minutes(30))) struct TrialScriptTests {
    @Test func `all trials run, and the table says how each has ended`() async throws {
        let result = try await run(
            """
            add a 'check "it adds up" false; exit 1'
            add b 'skip "needs a GPU"'
            add c 'echo "got $1"'
            add d 'exit 77'
            add e 'echo "SKIPPED the second half"'
            Scripts/trial --from . >output || echo "code $?"
            table
            cat logs/*/c.log
            """)
        let expected = """
            code 1
            a FAILED it adds up (exit code 1)
            b skipped needs a GPU
            c passed
            d FAILED exit code 77
            e passed in part; skipped the second half
            got --from

            """
        #expect(result.output == expected, "\(result)")
    }

    @Test func `a run succeeds only if a trial has passed`() async throws {
        let result = try await run(
            """
            add a true
            add b 'skip "needs a GPU"'
            add c false
            Scripts/trial a b --from . >output && echo succeeded
            Scripts/trial --from . b >output
            """)
        #expect(result.code == 77 && result.output == "succeeded\n", "\(result)")
    }

    @Test func `the list and an unknown name run no trial`() async throws {
        let result = try await run(
            """
            add a true
            Scripts/trial --list
            Scripts/trial --from . a z
            """)
        #expect(result.code == 1 && result.output == "a\n    Tries a.\n", "\(result)")
        #expect(result.errors.contains("there is no trial 'z'; choose from: a"))
    }

    @Test func `a trial that takes too long fails`() async throws {
        let result = try await run(
            """
            add a 'sleep 1000'
            Scripts/trial --from . --timeout 1 >output || table
            """)
        #expect(result.output == "a FAILED timed out after 1 s\n", "\(result)")
    }

    @Test func `an interrupt ends the trial's processes, and lets it tidy up`() async throws {
        let result = try await run(
            """
            add a 'tidy_up() { touch tidied; }; end_with_script
                setsid flock held sleep 1000 &
                await "the lock is held" sh -c "! flock -n held true"
                timeout 1000 sh -c "touch begun; exec sleep 1000"'
            add b true
            env --default-signal Scripts/trial --from . >output &
            await "the trial runs" test -e begun
            kill -INT $!
            wait $! || echo "code $?"
            table
            flock --wait 300 held ls tidied
            """)
        let expected = "code 130\na FAILED interrupted\nb skipped interrupted\ntidied\n"
        #expect(result.output == expected, "\(result)")
    }

    /// Runs shell commands in the copy of the scripts.
    ///
    /// `add NAME COMMANDS` creates a fake trial. `table` prints the results table from the file
    /// `output`, without times and logs.
    private func run(_ commands: String) async throws -> ProgramResult {
        let start = #"""
            set -euo pipefail
            source "$0/lib/harness.sh"
            work=$(mktemp -d)
            trap 'rm -r "$work"' EXIT
            cd "$work"
            mkdir -p Scripts/trials
            cp -r "$0"/{trial,lib} Scripts
            ln -s /bin/true daemon
            export MAGPIE_TEST_LOGS=logs
            add() {
                printf '#!/bin/bash\n# Tries %s.\nsource Scripts/lib/nodes.sh\n%s\n' "$@" >"Scripts/trials/$1"
                chmod +x "Scripts/trials/$1"
            }
            table() { sed '1,/^TRIAL/d' output | tr -s ' ' | cut -d ' ' -f 1,2,5-; }

            """#
        return try await Program.run(
            "/bin/bash", ["-c", start + commands, Checkout.path("Scripts")])
    }
}
