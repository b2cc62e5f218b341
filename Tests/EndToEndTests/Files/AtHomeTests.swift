import Foundation
import TestSupport
import Testing

/// Tests that a project's task sees the same paths, home folder and caches as a local run.
///
/// The scripts are the functions of `Tests/Scenarios/Home/checks`.
@Suite(.sharesCore, .needsContainers, .needs("python3"), .needs("make"), .timeLimit(.minutes(30)))
struct AtHomeTests {
    private static let paths = ["has_its_paths", "works_behind_links", "has_an_environment_inside"]
    private static let home = [
        "carries_home_paths", "lands_only_by_the_record", "follows_no_foreign_link",
        "finds_paths_in_words", "carries_what_belongs_together",
    ]
    private static let results = [
        "keeps_unnamed_files", "lands_where_it_was_sent", "moves_a_link",
        "names_links_into_the_cache", "checks_fetched_steps", "chains_steps_in_the_home",
    ]
    private static let caches = [
        "keeps_its_cache", "sends_models_by_name", "returns_staged_files", "starts_a_launcher",
    ]
    private static let signals = ["signals_through_shells", "returns_from_a_schedule"]

    @Test(arguments: [paths, home, results, caches, signals])
    func `commands work as at home`(checks: [String]) async throws {
        try await TestCluster.run(of: 1) { try await play(checks, on: $0) }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle), arguments: TestUser.Kind.allCases)
    func `commands work as at home on a rootless node`(kind: TestUser.Kind) async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(of: 1, user: try TestUser(kind, in: folder)) { cluster in
                let all = [Self.paths, Self.home, Self.results, Self.caches, Self.signals]
                try await play(all.flatMap { $0 }, on: cluster)
            }
        }
    }

    @Test(.needsRoot) func `volumes, images and other users keep their own paths and caches`()
        async throws
    {
        try await TestCluster.run(of: 1, options: ["--allow-volume", NSTemporaryDirectory()]) {
            cluster in
            let image = try await ImageTree(at: cluster.folder.appendingPathComponent("image"))
            try #require(
                try await cluster.nodes[0].client("image", "import", image.folder.path, "box").code
                    == 0)
            try await play(["has_a_volume_inside", "shares_no_cache"], on: cluster)
        }
    }

    @Test func `ranks have the project's path, and bring their files home`() async throws {
        try await TestCluster.run(of: 2, options: ["--allow-host-network"]) {
            try await play(["has_ranks_at_home"], on: $0)
        }
    }

    @Test func `a node removes the caches that exceed its budget`() async throws {
        try await TestCluster.run(of: 1, options: ["--home-cache-max", "1M"]) {
            try await play(["keeps_to_its_budget"], on: $0)
        }
    }

    private func play(_ checks: [String], on cluster: TestCluster) async throws {
        try await cluster.play(checks, of: ["Home"])
    }
}

extension TestCluster {
    /// Runs shell functions from `Tests/Scenarios/NAME/checks`, each in a fresh home folder that
    /// contains a project.
    func play(
        _ checks: [String], of scenarios: [String], as label: String = "",
        _ variables: [String: String] = [:]
    ) async throws {
        // Copy the scripts, since a rootless node's user may not be able to read the checkout.
        let scripts = folder.appendingPathComponent("scripts\(label)")
        try FileManager.default.createDirectory(at: scripts, withIntermediateDirectories: true)
        for name in scenarios {
            try FileManager.default.copyItem(
                atPath: Checkout.path("Tests/Scenarios/\(name)"), toPath: "\(scripts.path)/\(name)")
        }
        let start = scenarios.map { ". \(scripts.path)/\($0)/checks" }.joined(separator: "; ")
        let settings = variables.map { "export \($0)='\($1)'; " }.joined()
        for check in checks {
            let shell = UserShell(
                folder: folder.appendingPathComponent(check + label), node: nodes[0],
                variables: [
                    "PROGRAMS": "\(scripts.path)/Home/programs",
                    "MAGPIE_TEST_DATA": nodes[0].dataDirectory.path,
                ])
            do {
                try await shell.run("\(start); settle; \(settings)\(check)")
            } catch {
                Issue.record("\(settings)\(check): \(error)")
            }
        }
    }
}
