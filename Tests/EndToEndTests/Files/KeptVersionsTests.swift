import Foundation
import TestSupport
import Testing

/// What `undo` keeps is visible and can be freed, and no download reverts a file in silence.
///
/// The scripts are the functions of `Tests/Scenarios/Kept/checks`.
@Suite(.sharesCore, .needsContainers, .needs("git", "make", "script"), .timeLimit(.minutes(30)))
struct KeptVersionsTests {
    private static let scenarios = ["Home", "Runs", "Undo", "Kept"]
    private static let keeping = [
        "lists_and_forgets", "expires_with_any_command", "asks_if_the_last_run_brought_nothing",
        "takes_back_all_workers", "removes_what_a_later_run_outdates", "ends_a_wait_at_a_signal",
    ]
    private static let reverting =
        [
            "backs_up_what_git_reverts", "backs_up_what_git_reverts_elsewhere",
            "names_a_run_of_another_branch", "names_touch_beside_a_build",
            "backs_up_a_schedules_rows", "gives_each_member_its_run_folder",
            "converts_line_ends_as_git_does",
        ]
        + (Prerequisites.obstacle(lacking: ["git-lfs"]) == nil
            ? ["keeps_large_files_as_git_does"] : [])
    private static let disks = [
        "lives_on_a_small_disk", "leaves_linked_data_alone", "backs_up_if_the_home_is_full",
        "spares_another_machines_journal",
    ]

    @Test(.needsRoot, arguments: [keeping, reverting, disks])
    func `old versions are the user's, and nothing reverts in silence`(checks: [String])
        async throws
    {
        try await TestCluster.run(of: 1) { try await $0.play(checks, of: Self.scenarios) }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle))
    func `the same holds for a user without root`() async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(
                of: 1, user: try TestUser(TestUser.Kind.allCases[0], in: folder)
            ) {
                try await $0.play(Self.keeping + Self.reverting, of: Self.scenarios)
            }
        }
    }
}
