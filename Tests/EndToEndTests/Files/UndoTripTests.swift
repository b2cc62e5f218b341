import Foundation
import TestSupport
import Testing

/// Everyday mistakes lose none of the user's files, and `client undo` takes a download back.
///
/// The scripts are the functions of `Tests/Scenarios/Undo/checks`.
@Suite(.sharesCore, .needsContainers, .needs("git"), .timeLimit(.minutes(30)))
struct UndoTripTests {
    private static let undoing = [
        "takes_a_run_back", "takes_back_deletions_and_sweeps",
        "finishes_what_a_dead_follower_began",
        "fetches_a_schedule_quietly", "survives_git_and_moves", "remembers_to_keep_members_apart",
    ]
    private static let mistakes = [
        "spares_later_rows_in_a_retry", "keeps_other_runs_files", "keeps_rights",
        "leaves_an_input_deleted",
        "keeps_run_folders_whole", "spares_a_file_that_is_being_written",
        "keeps_what_a_step_has_not_seen", "keeps_a_folder_that_was_moved_into_place",
        "names_deletions_below_a_copied_folder", "backdates_only_for_a_build",
        "keeps_a_later_steps_deletions", "suggests_only_options_that_exist",
    ]

    @Test(.needs("setfacl"), arguments: [undoing, mistakes])
    func `a download loses nothing, and can be taken back`(checks: [String]) async throws {
        try await TestCluster.run(of: 1) {
            try await $0.play(checks, of: ["Home", "Runs", "Undo"])
        }
    }

    @Test(.slow, .needs("setfacl"), .skipped(for: TestUser.obstacle))
    func `the same holds for a user without root`() async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(
                of: 1, user: try TestUser(TestUser.Kind.allCases[0], in: folder)
            ) {
                try await $0.play(Self.undoing + Self.mistakes, of: ["Home", "Runs", "Undo"])
            }
        }
    }
}
