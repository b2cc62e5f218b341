import Foundation
import TestSupport
import Testing

/// In a project, Slurm's commands send a job as `client run` would, and list it as running until its files are back.
///
/// The scripts are the functions of `Tests/Scenarios/Workflow/checks`.
@Suite(.sharesCore, .needsContainers, .needs("flock", "setsid"), .timeLimit(.minutes(30)))
struct WorkflowTests {
    private static let scenarios = ["Home", "Runs", "Retry", "Workflow"]
    private static let usual = [
        "goes_as_a_run", "runs_until_its_files_are_here", "fetches_members_as_they_end",
        "keeps_secrets_here", "writes_logs_anywhere", "waits_for_its_project", "serves_tools",
    ]
    private static let traps = [
        "outlasts_its_poller", "shares_a_folder_with_others", "fails_without_its_files",
        "refuses_tools_that_cannot_work", "lets_a_new_job_follow_an_unpolled_one",
        "waits_for_a_node_that_restarts",
    ]

    @Test func `a job needs no shared folder`() async throws {
        try await TestCluster.run(of: 1) { try await $0.play(Self.usual, of: Self.scenarios) }
    }

    @Test(.slow) func `no tool is left waiting for a job's files`() async throws {
        try await TestCluster.run(of: 1, options: ["--log-max", "1M"]) {
            try await $0.play(Self.traps, of: Self.scenarios)
        }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle))
    func `the same holds on a rootless node`() async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(
                of: 1, user: try TestUser(TestUser.Kind.allCases[0], in: folder)
            ) {
                try await $0.play(Self.usual, of: Self.scenarios)
            }
        }
    }
}
