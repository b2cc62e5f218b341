import Foundation
import TestSupport
import Testing

/// Runs the commands of `Docs/OneMachine.md` and compares their output with the page.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct TutorialTests {
    @Test(.needsContainers)
    func `every command of the tutorial prints what the page shows`() async throws {
        let page = try String(contentsOfFile: Checkout.path("Docs/OneMachine.md"), encoding: .utf8)
        let steps = ConsoleStep.all(in: page)
        try #require(!steps.isEmpty)
        try #require(steps.count == page.matches(of: /\n\s*\$\s/).count, "a command would not run")
        let result = try await play(steps)
        #expect(result.code == 0, "\(result.errors)")
    }

    @Test(
        .slow, .needsContainers,
        arguments: ["$ echo two\none", "$ echo one; echo two\non…", "$ echo one", "$ false"])
    func `wrong output or a failing command is noticed`(block: String) async throws {
        let result = try await play(ConsoleStep.all(in: "```console\n\(block)\n```"))
        #expect(result.code == 1 && result.errors.contains("does not match the page"))
    }

    /// Runs the tutorial's commands in one shell.
    ///
    /// The shell has its own network namespace, so the tutorial's fixed ports are free and no
    /// registry is reachable. The time limit only bounds a failing test.
    private func play(_ steps: [ConsoleStep]) async throws -> ProgramResult {
        var result: ProgramResult?
        let logs = try KeptLogs.begin()
        try await Checkout.withScratchDirectory { scratch in
            let shell = [
                "-i", "PATH=\(Program.folder.path):/usr/sbin:/usr/bin:/sbin:/bin",
                "HOME=\(scratch.path)", "TMPDIR=\(scratch.path)",
                "MAGPIE_SCRIPT=\(ProcessInfo.processInfo.environment["MAGPIE_SCRIPT"] ?? "")",
                "timeout", "--kill-after=60", "1800", "unshare", "--net", "bash", "-c",
                TutorialTests.player, "tutorial",
            ]
            let arguments = steps.flatMap { [$0.command, $0.pattern, $0.onlyReads ? "300" : "0"] }
            result = try await Program.run("/usr/bin/env", shell + arguments)
            for name in try FileManager.default.contentsOfDirectory(atPath: scratch.path) {
                logs.copy(from: scratch.appendingPathComponent(name))
            }
            #expect(Leftovers.find(mentioning: scratch.path, groups: []) == [])
        }
        return try #require(result)
    }

    /// A script that runs the tutorial's steps, given three arguments for each: the command, a
    /// pattern for its output, and how many seconds to retry.
    private static let player = #"""
        clean_up() {
            kill $(jobs -pr) 2>/dev/null
            wait
            for key in "$TMPDIR"/*/*/node.key; do
                [ ! -e "$key" ] || daemon purge --data-dir "${key%/*}"
            done
        }
        trap clean_up EXIT
        trap 'echo "timed out in: $1" >&2; exit 1' TERM
        cd "$TMPDIR" && ip link set lo up || exit
        while [ $# -gt 0 ]; do
            deadline=$((SECONDS + $3)) tenths=1
            until eval "$1" >"$TMPDIR/out" 2>"$TMPDIR/err" && [[ $(<"$TMPDIR/out") =~ $2 ]]; do
                if [ "$SECONDS" -ge "$deadline" ]; then
                    printf 'this failed or does not match the page: %s\n' "$1"
                    tail -n 20 "$TMPDIR"/{out,err} "$TMPDIR"/*/*.log
                    exit 1
                fi >&2
                sleep "0.$((tenths < 5 ? tenths++ : 5))"
            done
            shift 3
        done
        """#
}
