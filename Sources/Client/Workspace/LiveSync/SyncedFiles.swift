import Console
import ControlAPI
import FileTrees
import Model

/// The rules for fetching from a running task of `--sync`: only news comes, and each fetch is final.
final class SyncedFiles: Rounds, @unchecked Sendable {
    /// If set, only the versions that this checkpoint has are taken: they were closed, and had stopped changing.
    var settled: FileListing?

    func rule(for merge: PartMerge) -> RoundRule? {
        guard let tree = merge.synced else { return nil }
        var rule = RoundRule(
            isWanted: { [settled] entry in
                tree.isNews(entry)
                    && (entry.kind == .folder
                        || settled.map { $0.items[entry.path]?.entry == entry } != false)
            },
            // Every fetch skips the same folders; the task's results name them.
            tells: { if case .untouched = $0 { false } else { true } })
        rule.isDue = { _, _ in true }
        return rule
    }

    func settles(_ part: ResultPart) -> Bool { true }
}

/// Applies what a task of `--sync` has deleted to the local folder.
struct SyncedDeletions {
    private var (moved, staying) = (NamedFiles(), NamedFiles())

    /// Removes the task's own files, and with `--delete` the user's too.
    mutating func apply(
        _ gone: [SyncedDeletion], in tree: SyncedTree, of task: TaskView, _ journal: ChangeJournal,
        top: String
    ) throws {
        let checkpoints = (task.spec?.checkpointFolders ?? []).compactMap { try? TreePath($0) }
            .filter { !$0.isRoot }
        for deletion in gone {
            let (path, shown) = (deletion.path, LocalUser.current.shown("\(top)/\(deletion.path)"))
            guard deletion.isResult || task.spec?.delete == true else {
                if path.exists(in: top), !Files.isDirectory("\(top)/\(path)") { staying.add(shown) }
                continue
            }
            // Backups of old checkpoints would fill the disk.
            let (isGone, backup) = try tree.remove(
                path, backsUp: !checkpoints.contains { $0.contains(path) }, journal)
            if let backup { moved.add(shown, in: backup.folder) }
            if !isGone { staying.add(shown) }
        }
    }

    /// The lines for the deletions since the last call.
    mutating func take() -> [String] {
        defer { self = SyncedDeletions() }
        return [
            moved.text.map { "moved \($0), which the task deleted, to \(moved.place)" },
            staying.text.map {
                "kept \($0), which the task deleted; save such a file again to send it"
            },
        ].compactMap { $0 }
    }
}
