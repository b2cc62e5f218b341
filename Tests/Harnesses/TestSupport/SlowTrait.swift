package import Testing

extension Trait where Self == ConditionTrait {
    /// For a long simulation: an unoptimised build runs it only if `--filter` chooses it.
    package static var slow: Self {
        .enabled(
            if: !_isDebugAssertConfiguration()
                || CommandLine.arguments.contains { $0.hasPrefix("--filter") },
            "slow without the optimiser; run Scripts/test, or choose it with --filter")
    }
}
