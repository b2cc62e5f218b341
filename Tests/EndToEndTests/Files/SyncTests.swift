import Foundation
import TestSupport
import Testing

/// Edits reach a running task, a resumed job has its files, and a project has defaults for both.
///
/// The scripts are the functions of `Tests/Scenarios/Sync/checks`.
@Suite(.sharesCore, .needsContainers, .needs("git", "python3", "script"), .timeLimit(.minutes(30)))
struct SyncTests {
    private static let scenarios = ["Home", "Runs", "Retry", "Sync"]
    private static let editing = [
        "runs_the_new_code", "spares_the_tasks_version", "sends_only_the_users_files",
        "starts_as_in_the_shell", "follows_renamed_folders", "applies_deletions",
        "sends_while_it_is_connected", "sends_again_to_a_retry", "keeps_what_the_task_repeats",
        "passes_input_and_ctrl_c", "names_what_changes_beside_the_project",
    ]
    private static let resuming = [
        "takes_options_from_the_project", "resumes_with_its_outputs",
        "stores_outputs_while_it_runs",
    ]

    @Test(.slow, arguments: [editing, resuming + ["tells_what_it_cannot_sync"]])
    func `a task has the user's edits, and a new attempt its files`(checks: [String]) async throws {
        try await TestCluster.run(of: 1) { cluster in
            let image = try await ImageTree(at: cluster.folder.appendingPathComponent("image"))
            try #require(
                try await cluster.nodes[0].client("image", "import", image.folder.path, "box").code
                    == 0)
            try await cluster.play(checks, of: Self.scenarios)
        }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle))
    func `the same holds on a rootless node`() async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(
                of: 1, user: try TestUser(TestUser.Kind.allCases[0], in: folder)
            ) {
                try await $0.play(Self.editing + Self.resuming, of: Self.scenarios)
            }
        }
    }
}
