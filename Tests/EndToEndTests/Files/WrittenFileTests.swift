import Foundation
import TestSupport
import Testing

/// Tests that what a task writes comes back, or that the run fails.
///
/// The scripts are the functions of `Tests/Scenarios/Written/checks`.
@Suite(.sharesCore, .needsContainers, .needs("python3"), .needs("git"), .timeLimit(.minutes(30)))
struct WrittenFileTests {
    private static let places = [
        "brings_the_home", "adds_to_earlier_results", "guards_the_home",
        "brings_new_files_without_a_project",
    ]
    private static let outside = [
        "brings_named_paths", "resumes_with_all_outputs", "passes_on_after_any_end",
    ]
    private static let merges = [
        "adds_up_appends", "fails_for_two_results", "spares_excluded_files",
    ]
    private static let failures = [
        "fails_for_lost_work", "leaves_helpers_alone", "holds_what_has_no_place",
    ]
    private static let sequences = ["runs_members_in_sequence", "runs_jobs_in_sequence"]
    private static let steps = ["continues_a_schedule", "passes_on_what_members_wrote"]

    @Test(arguments: [places, merges, failures, sequences, steps])
    func `results are those of the shell, or the run fails`(checks: [String]) async throws {
        try await TestCluster.run(of: 1) { try await $0.play(checks, of: ["Home", "Written"]) }
    }

    @Test(.needsRoot) func `a named path outside the home is like the project`() async throws {
        try await TestCluster.run(of: 1) {
            try await $0.play(Self.outside, of: ["Home", "Written"])
        }
    }

    @Test(.slow, .skipped(for: TestUser.obstacle), arguments: TestUser.Kind.allCases)
    func `a rootless node brings the same results`(kind: TestUser.Kind) async throws {
        try await Checkout.withScratchDirectory { folder in
            try await TestCluster.run(of: 1, user: try TestUser(kind, in: folder)) {
                try await $0.play(
                    Self.places + Self.merges + Self.failures + Self.sequences + Self.steps,
                    of: ["Home", "Written"], ["HAS_ONE_USER": "\(kind == .alone)"])
            }
        }
    }
}
