import Foundation
package import Testing

extension Trait where Self == ConditionTrait {
    /// For a test that costs too much to run on every change; `Scripts/test --all` runs it.
    ///
    /// `Scripts/test` turns such tests on or off with `MAGPIE_TEST_SLOW`. If that variable is
    /// unset, they run in an optimised build, or if `--filter` selects them.
    package static var slow: Self {
        .enabled(if: runsSlowTests, "slow; run Scripts/test --all, or choose it with --filter")
    }
}

/// Whether tests with the trait `.slow` run.
package let runsSlowTests: Bool = {
    let isChosen = CommandLine.arguments.contains { $0.hasPrefix("--filter") }
    let setting = ProcessInfo.processInfo.environment["MAGPIE_TEST_SLOW"].flatMap(Bool.init)
    return setting ?? (isChosen || !_isDebugAssertConfiguration())
}()
