import FileTrees
import Foundation
import Model
import TestSupport
import Testing

@testable import ClientFixtures

/// Random days of a user with real folders: no file is lost, and `undo` restores the folder exactly.
///
/// `MAGPIE_FOLDER_SEEDS=FIRST-LAST` plays other seeds.
@Suite(.needsCore) struct FolderModelTests {
    static let seeds: ClosedRange<UInt64> = {
        let text = ProcessInfo.processInfo.environment["MAGPIE_FOLDER_SEEDS"] ?? ""
        let bounds = text.split(separator: "-").compactMap { UInt64($0) }
        return (bounds.first ?? 1)...(bounds.last ?? (runsSlowTests ? 200 : 50))
    }()

    /// Plays the seeds in turn, and describes the first that breaks an invariant.
    private func play(
        _ seeds: some Sequence<UInt64>, mutation: MergeRule? = nil, onSmallDisk: Bool = false
    ) async throws
        -> String?
    {
        let cluster = ModelCluster()
        var failure: String?
        try await FakeNode.run { request, _ in
            try cluster.answer(request)
        } _: { _, connection in
            for seed in seeds where failure == nil {
                let disks = try ModelDisks(
                    onSmallDisk ? .smallDisk : seed % 2 == 0 ? .oneDisk : .otherDisk)
                let day = try UserDay(
                    seed: seed, on: disks, mutation: mutation, cluster, connection)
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
    func `no sequence of runs, edits and downloads loses a file`(first: UInt64) async throws {
        if let failure = try await play(first...min(first + 49, Self.seeds.upperBound)) {
            Issue.record("\(failure)")
        }
    }

    /// A third as many days, since each mounts a disk.
    @Test(
        .needsRoot,
        arguments: Array(stride(from: seeds.lowerBound, through: seeds.upperBound, by: 150)))
    func `on a small disk, no version goes without a word`(first: UInt64) async throws {
        if let failure = try await play(
            first...min(first + 49, Self.seeds.upperBound), onSmallDisk: true)
        {
            Issue.record("\(failure)")
        }
    }

    /// On this day another download exceeds the budget, and then the followed task drops a file.
    @Test(.needsRoot) func `the budget spares what a follower has replaced`() async throws {
        #expect(try await play([1_978], onSmallDisk: true) == nil)
    }

    @Test(
        .slow, arguments: MergeRule.allCases.filter { ![.echo, .appended, .spared].contains($0) })
    func `a mutation of each rule is caught`(rule: MergeRule) async throws {
        #expect(try await play(1...200, mutation: rule) != nil)
    }
}
