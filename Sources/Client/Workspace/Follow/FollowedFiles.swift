import Console
import ControlAPI
import FileTrees
import Model

/// The rules of `--follow`, which leave the folder as an unfollowed run would.
///
/// Rounds make no conflict copies, and what the task removes again is taken back.
final class FollowedFiles: Rounds, @unchecked Sendable {
    let local: LocalMerge

    /// The ranks or chunks whose open files are from a client that has died, and may be long in use.
    private var inherited: Set<Int>
    /// The ranks or chunks whose final results have arrived, which no late snapshot may overwrite.
    private var settled: Set<Int> = []
    private var postponed: Set<String> = []
    private var untold = PathTally()

    init(_ local: LocalMerge) { (self.local, inherited) = (local, Set(local.journal.openWriters)) }

    func begin(_ part: ResultPart, _ reader: PartReader) throws -> Bool {
        if !part.isRound {
            settled.insert(part.writerKey)
            guard Self.isComplete(part) else { return true }
        } else if settled.contains(part.writerKey) {
            return false
        }
        let (options, isInherited) = (
            local.options(for: part), inherited.remove(part.writerKey) != nil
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

    func adjust(
        _ options: inout MergeOptions, for part: ResultPart, of task: TaskView, into path: String,
        _ listing: () throws -> FileListing
    ) throws -> UInt64? {
        guard part.isRound else { return nil }
        // The whole task is the author of these files, so that any rank's or chunk's results replace them.
        (options.provenance.lineage.author, options.records.unsynced) = (task.id, nil)
        options.observer.note = { [note = options.observer.note] in
            switch $0 {
            // Leave these notes for the final download to report.
            case .untouched, .dangling, .unlinkable, .respelled, .unfollowed: break
            default: note($0)
            }
        }
        let marks = options.provenance.marks
        return MergeRound.begin(
            &options, try listing(), into: path, postpone: postpone,
            isWanted: {
                $0.kind == .folder || marks.isMade($0.path)
            })
    }

    func end(_ part: ResultPart) {
        if !part.isRound, Self.isComplete(part) { local.journal.release(part.writerKey) }
    }

    func takeNotice(of task: TaskView, isLast: Bool) -> String? {
        guard !isLast else {
            return local.journal.openWriters.isEmpty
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
        if postponed.insert(path).inserted { untold.add(Array(LocalMerge.shown(path).utf8)) }
    }

    /// Whether a part has all that its task has left, so that what it lacks was removed.
    private static func isComplete(_ part: ResultPart) -> Bool {
        (part.files != nil || part.hasExited) && part.loss == nil && part.unstored == nil
            && !part.isCheckpoint
    }
}

extension Download.Destination {
    /// Makes a download finish what a client began that died while it followed the same files.
    mutating func resumeFollowing(_ task: TaskView, path: String) {
        let local = LocalMerge(of: task, path: path, into: self, resumes: true)
        if !local.journal.openWriters.isEmpty { rounds = FollowedFiles(local) }
    }
}
