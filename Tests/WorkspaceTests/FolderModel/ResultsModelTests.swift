import FileTrees
import Model
import TestSupport
import Testing

@testable import ClientFixtures

/// Random days of tasks that append to tables and write outside the project: each result is in its place once, or the
/// download has failed.
///
/// `MAGPIE_FOLDER_SEEDS=FIRST-LAST` plays other seeds.
@Suite(.needsCore) struct ResultsModelTests {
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
                let day = try ResultsDay(seed: seed, mutation: mutation, cluster, connection)
                do {
                    try await day.play()
                } catch let broken as FolderChecker.Violation {
                    failure = "seed \(seed): \(broken.text)\n\(day.story)"
                }
            }
        }
        return failure
    }

    @Test(arguments: Array(stride(from: seeds.lowerBound, through: seeds.upperBound, by: 50)))
    func `no sequence of downloads loses a row, or adds one twice`(first: UInt64) async throws {
        if let failure = try await play(first...min(first + 49, Self.seeds.upperBound)) {
            Issue.record("\(failure)")
        }
    }

    @Test(.slow, arguments: [MergeRule.appended, .spared])
    func `a mutation of each rule is caught`(rule: MergeRule) async throws {
        #expect(try await play(1...200, mutation: rule) != nil)
    }
}
