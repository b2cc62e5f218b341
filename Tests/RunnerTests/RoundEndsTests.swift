import FileTrees
import Model
import Testing

@testable import Runner

/// Tests whether the checkpoint folders of ended ranks form one consistent checkpoint.
@Suite struct RoundEndsTests {
    struct Rank: Sendable {
        var trust: RankPart.End.Trust
        /// When the rank was interrupted, and when it last wrote, in milliseconds.
        var cut: Int64
        var wrote: Int64?
        var wasStopped = false
    }

    struct Row: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var ranks: [Rank?]
        var hasLauncher = false
        var isWhole: Bool
    }

    @Test(arguments: [
        Row(
            testDescription: "all save on the stop signal",
            ranks: [
                .init(trust: .success, cut: 0, wrote: 900),
                .init(trust: .success, cut: 0, wrote: 800),
            ],
            isWhole: true),
        Row(
            testDescription: "all are killed between two saves",
            ranks: [
                .init(trust: .none, cut: 5_000, wrote: 0),
                .init(trust: .none, cut: 2_000, wrote: 0),
            ],
            isWhole: true),
        Row(
            testDescription: "one is killed just before a save that the other makes",
            ranks: [
                .init(trust: .none, cut: 5_000, wrote: 2_100),
                .init(trust: .none, cut: 2_000, wrote: 0),
            ],
            isWhole: false),
        Row(
            testDescription: "one saves its shard on the stop signal, and the other dies of it",
            ranks: [
                .init(trust: .success, cut: 2_000, wrote: 2_100),
                .init(trust: .none, cut: 2_000, wrote: 0),
            ],
            isWhole: false),
        Row(
            testDescription:
                "one saves its shard on the stop signal, and the other dies much later",
            ranks: [
                .init(trust: .none, cut: 9_000, wrote: 0),
                .init(trust: .success, cut: 2_000, wrote: 2_100, wasStopped: true),
            ],
            isWhole: false),
        Row(
            testDescription:
                "one has finished by itself, and the other is killed between two saves",
            ranks: [
                .init(trust: .none, cut: 9_000, wrote: 5_000),
                .init(trust: .success, cut: 2_000, wrote: 1_900),
            ],
            isWhole: true),
        Row(
            testDescription: "one saves for all, and the other dies of the signal",
            ranks: [
                .init(trust: .success, cut: 2_000, wrote: 2_100), .init(trust: .none, cut: 1_000),
            ],
            isWhole: true),
        Row(
            testDescription: "one fails in the first save because the other was killed",
            ranks: [
                .init(trust: .failure, cut: 2_200, wrote: 2_100), .init(trust: .none, cut: 2_000),
            ],
            isWhole: false),
        Row(
            testDescription: "a launcher has succeeded",
            ranks: [
                .init(trust: .success, cut: 2_000, wrote: 1_900),
                .init(trust: .none, cut: 2_000, wrote: 1_900),
            ],
            hasLauncher: true, isWhole: true),
        Row(
            testDescription: "one is lost",
            ranks: [.init(trust: .success, cut: 2_000, wrote: 0), nil], isWhole: false),
    ])
    func `a final round is whole only if no rank was cut short in a save`(row: Row) {
        var ends = RoundEnds(hasLauncher: row.hasLauncher)
        for (number, rank) in row.ranks.enumerated() {
            guard let rank else {
                ends.add(lost: number)
                continue
            }
            var end = RankPart.End(
                rank.trust, cut: WallTime(milliseconds: rank.cut),
                changed: WallTime(milliseconds: rank.wrote ?? 0), doubtfulFile: nil)
            end.wasStopped = rank.wasStopped
            ends.add(end, of: number, hasWritten: rank.wrote != nil)
        }
        #expect((ends.doubt == nil) == row.isWhole)
    }
}
