import FileTrees
import Model

/// Decides whether the checkpoint folders of ended ranks together form one complete checkpoint.
///
/// Checking each folder is not enough: one rank may be killed just before saving its shard, while
/// another rank is still writing.
struct RoundEnds {
    private struct Rank {
        let number: Int
        let end: RankPart.End
        let hasWritten: Bool
    }

    /// Whether rank 0's exit status covers the processes of all ranks.
    private let hasLauncher: Bool
    private var ranks: [Rank] = []
    private var lost: Int?

    init(hasLauncher: Bool) {
        self.hasLauncher = hasLauncher
    }

    /// Records how rank `number` ended; ignores a running rank, whose `end` is `nil`.
    mutating func add(_ end: RankPart.End?, of number: Int, hasWritten: Bool) {
        if let end { ranks.append(Rank(number: number, end: end, hasWritten: hasWritten)) }
    }

    mutating func add(lost number: Int) { lost = lost ?? number }

    /// Why the ranks' folders may hold an incomplete checkpoint; `nil` if they are consistent.
    var doubt: CheckpointFailure? {
        if let lost { return Self.interrupted("rank \(lost) has left no folder") }
        if hasLauncher, ranks.first?.number == 0, ranks.first?.end.trust == .success { return nil }
        for rank in ranks where rank.hasWritten {
            guard let file = rank.end.doubtfulFile else { continue }
            return Self.interrupted("\(FileTreeError.quoted("\(file)")) on rank \(rank.number)")
        }
        let killed = ranks.filter { $0.end.trust == .none }
        // Ignore killed ranks that wrote no files: one rank may write the checkpoint for all.
        let areBystanders = !killed.contains(where: \.hasWritten)
        // If a killed rank had written files, distrust the gracefully stopped ranks too: a
        // checkpoint that they began on the stop signal may lack the killed rank's shard.
        let cutShort = killed + (areBystanders ? [] : ranks.filter(\.end.wasStopped))
        guard let first = cutShort.min(by: { $0.end.cut < $1.end.cut }) else { return nil }
        let late = ranks.first { rank in
            let isOwnEnd = rank.end.trust == .success || rank.end.cut <= first.end.cut
            return rank.hasWritten && !(areBystanders && isOwnEnd)
                && first.end.cut - rank.end.changed < CheckpointPacker.quietTimeMin
        }
        return late.map {
            Self.interrupted("rank \($0.number) was saving when rank \(first.number) was stopped")
        }
    }

    private static func interrupted(_ detail: String) -> CheckpointFailure {
        CheckpointFailure(.interrupted, detail: detail)
    }
}
