import FileTrees
import Foundation
import Model
import TestSupport
import Testing

@testable import ClientFixtures

/// Random days with `--sync`: no version is lost, and after `exec` both sides agree or a line has named the file.
///
/// `MAGPIE_FOLDER_SEEDS=FIRST-LAST` plays other seeds.
@Suite(.needsCore) struct SyncModelTests {
    private static let seeds = FolderModelTests.seeds

    /// Plays the seeds in turn, and describes the first that breaks an invariant.
    private func play(_ seeds: some Sequence<UInt64>, mutation: MergeRule? = nil) async throws
        -> String?
    {
        let cluster = ModelCluster()
        var failure: String?
        try await FakeNode.run { request, _ in
            try cluster.answer(request)
        } _: { _, connection in
            for seed in seeds where failure == nil {
                let day = try SyncDay(seed: seed, mutation: mutation, cluster, connection)
                do {
                    try await day.play()
                } catch let broken as FolderChecker.Violation {
                    failure = "seed \(seed): \(broken.text)\n\(day.story)"
                }
            }
        }
        return failure
    }

    @Test func `a checkpoint does not replace a newer result that exec has fetched`() async throws {
        let cluster = ModelCluster()
        try await FakeNode.run { request, _ in
            try cluster.answer(request)
        } _: { _, connection in
            let day = try SyncDay(seed: 1, mutation: nil, cluster, connection)
            #expect(try await day.loseNodeAfterResult() == "newer", "\(day.story)")
            #expect(day.story.contains("newer than the task's last checkpoint"))
        }
    }

    @Test(arguments: Array(stride(from: seeds.lowerBound, through: seeds.upperBound, by: 50)))
    func `no sequence of edits on both sides loses a version`(first: UInt64) async throws {
        if let failure = try await play(first...min(first + 49, Self.seeds.upperBound)) {
            Issue.record("\(failure)")
        }
    }

    /// On these days the task deletes a file of the user's, and a new attempt begins with it.
    @Test func `a new attempt gets a file that the last one has deleted`() async throws {
        #expect(try await play([430, 758, 886]) == nil)
    }

    @Test(.slow) func `a mutation of the rule for returning edits is caught`() async throws {
        #expect(try await play(1...200, mutation: .echo) != nil)
    }
}
