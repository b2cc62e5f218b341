/// A condition did not come true in time.
package struct NeverHappened: Error, CustomStringConvertible {
    package let description: String

    package init(description: String) { self.description = description }
}

/// How long a test waits for a condition; long enough that only a failing test reaches it.
package let patience: Duration = .seconds(300)

/// The longest pause between two polls of a condition.
private let pauseMax: Duration = .seconds(2)

/// Waits until a condition holds.
///
/// The pauses grow with the elapsed time, so that polling leaves the CPU to the code under test.
package func eventually(
    _ what: String, within limit: Duration = patience,
    _ condition: () async throws -> Bool
) async throws {
    let start = ContinuousClock.now
    while try await !condition() {
        let waited = ContinuousClock.now - start
        guard waited < limit else { throw NeverHappened(description: "never: \(what)") }
        try await Task.sleep(for: min(.milliseconds(2) + waited / 2, pauseMax))
    }
}

/// Defines the `sh` function `await COMMAND…`, which retries a command, and ends the script if it
/// never succeeds.
package let shellAwait = #"""
    await() {
        { await_flags=$-; set +x; } 2>/dev/null
        await_end=$(($(date +%s) + \#(patience.components.seconds))) await_pause=2
        until "$@"; do
            [ "$(date +%s)" -lt $await_end ] || { echo "never: $*" >&2; exit 1; }
            sleep "${await_pause}e-2"
            [ $await_pause -ge 150 ] || await_pause=$((await_pause * 3 / 2 + 3))
        done
        case $await_flags in *x*) set -x ;; esac
    }

    """#
