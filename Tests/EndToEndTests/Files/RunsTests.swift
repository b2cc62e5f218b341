import Foundation
import Model
import TestSupport
import Testing

/// Tests `--follow`, passing results from one task to the next, and comparing a sweep's results.
///
/// The scripts are the functions of `Tests/Scenarios/Runs/checks`.
@Suite(.sharesCore, .needsContainers, .needs("python3"), .needs("git"), .timeLimit(.minutes(30)))
struct RunsTests {
    private static let following = [
        "follows_in_place", "follows_old_logs_and_databases", "appends_only_where_it_may",
        "follows_a_sweep",
    ]
    private static let results = [
        "keeps_members_apart", "chains_steps", "chains_fetched_steps", "compares_a_sweep",
        "knows_its_code",
    ]

    @Test(arguments: [following, results])
    func `runs can be followed, chained and compared`(checks: [String]) async throws {
        try await TestCluster.run(of: 1) { try await $0.play(checks, of: ["Home", "Runs"]) }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle))
    func `runs can be followed, chained and compared on a rootless node`() async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(
                of: 1, user: try TestUser(TestUser.Kind.allCases[0], in: folder)
            ) {
                try await $0.play(Self.following + Self.results, of: ["Home", "Runs"])
            }
        }
    }

    @Test(.needsRoot) func `the hint after a limit retries with a higher one`() async throws {
        try await TestCluster.run(of: 1) {
            try await $0.play(["retries_with_more"], of: ["Home", "Runs"])
        }
    }

    /// Each random program pauses twice, until `--follow` has downloaded its changes so far.
    ///
    /// For odd seeds, a drain first aborts an attempt that has made different changes.
    @Test func `a followed run leaves the same folder as an unfollowed one`() async throws {
        try await TestCluster.run(of: 2) { cluster in
            for seed in UInt64(0)..<(runsSlowTests ? 12 : 2) {
                var random = SeededGenerator(seed: seed)
                var variables = ["LOSES": "\(seed % 2)", "DETACHES": "\(seed / 2 % 2)"]
                for name in ["LOST", "FIRST", "SECOND", "LAST"] {
                    variables[name] = Self.script(&random)
                }
                try await cluster.play(
                    ["ends_as_unfollowed"], of: ["Home", "Runs"], as: "\(seed)", variables)
            }
        }
    }

    /// Random changes to files that were sent (`a`, `d/a`), ignored (`skip/a`) or new.
    private static func script(_ random: inout SeededGenerator) -> String {
        func pick(_ values: [String]) -> String {
            values[Int(random.next() % UInt64(values.count))]
        }
        let paths = ["a", "b", "d", "d/a", "d/b", "e", "e/a", "skip/a", "large"]
        return (0..<7).map { step in
            let (path, other) = (pick(paths), pick(paths))
            return pick([
                "echo \(step) >\(path)", "echo \(step) >>\(path)", "echo \(step) >>\(path)",
                "rm -r \(path)",
                "mkdir -p \(path)", "mv -T \(path) \(other)", "ln -sT a \(path)",
                "[ -f \(path) ] && chmod +x \(path)",
                "seq \(step)00000 >>large", "printf x | dd of=large bs=1 seek=300000 conv=notrunc",
            ])
        }.joined(separator: "; ")
    }
}
