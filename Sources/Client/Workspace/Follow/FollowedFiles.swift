import Console
import ControlAPI
import FileTrees
import Model

/// The rules of `--follow`, which leave the folder as an unfollowed run would.
///
/// Rounds make no conflict copies, and what the task removes again is taken back.
final class FollowedFiles: Rounds, @unchecked Sendable {
    let bringsHome = true

    /// The ranks or chunks whose open files are from a client that has died, and may be long in use.
    private var inherited: Set<Int>
    /// The ranks or chunks whose final results have arrived, which no late snapshot may overwrite.
    private var settled: Set<Int> = []
    private var postponed: Set<String> = []
    private var untold = PathTally()

    /// Begins to follow, or goes on with the journal of a client that has died.
    init(inheriting journal: ChangeJournal? = nil) { inherited = Set(journal?.openWriters ?? []) }

    func begin(_ part: ResultPart, _ reader: PartReader, in session: DownloadSession) throws -> Bool
    {
        if !part.isRound {
            settled.insert(part.writerKey)
            guard Self.isComplete(part) else { return true }
        } else if settled.contains(part.writerKey) {
            return false
        }
        let (options, isInherited) = (
            session.withdrawal(for: part), inherited.remove(part.writerKey) != nil
        )
        let listing = try part.files.map(reader.open).map {
            try FileListing($0.tree.digest, from: $1)
        }
        if !isInherited { MergeRound.reclaimDatabases(options) }
        try MergeRound.withdraw(missingFrom: listing ?? FileListing(), options, comparesModes: true)
        { _ in
            isInherited
        }
        return true
    }

    func rule(for merge: PartMerge) -> RoundRule? {
        guard merge.part.isRound else { return nil }
        var rule = RoundRule(
            isWanted: { [marks = merge.marks] in $0.kind == .folder || marks.isMade($0.path) },
            tells: {
                switch $0 {
                // Leave these notes for the final download to report.
                case .untouched, .dangling, .unlinkable, .respelled, .unfollowed, .withheld: false
                default: true
                }
            })
        // The whole task is the author of these files, so that any rank's or chunk's results replace them.
        (rule.author, rule.postpone) = (merge.task.id, postpone)
        return rule
    }

    func settles(_ part: ResultPart) -> Bool { !part.isRound && Self.isComplete(part) }

    func takeNotice(of task: TaskView, isLast: Bool, in session: DownloadSession) -> String? {
        guard !isLast else {
            return session.journal.openWriters.isEmpty
                ? nil
                : "kept the files that came during the run, though no final version has followed them"
        }
        defer { untold = PathTally() }
        return untold.text.map {
            "\($0) will come at the end, since another version has that name here"
                + (task.array == nil ? "" : "; \(ConflictLines.apartAdvice)")
        }
    }

    private func postpone(_ path: String) {
        if postponed.insert(path).inserted { untold.add(Array(DownloadNotices.shown(path).utf8)) }
    }

    /// Whether a part has all that its task has left, so that what it lacks was removed.
    private static func isComplete(_ part: ResultPart) -> Bool {
        (part.files != nil || part.hasExited) && part.loss == nil && part.unstored == nil
            && !part.isCheckpoint
    }
}
