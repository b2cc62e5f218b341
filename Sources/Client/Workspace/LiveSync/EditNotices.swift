import Console
package import ControlAPI
import FileTrees
import Model

/// Tells which edits a running task lacks, each once for a command.
package struct EditNotices {
    private var lines: [String] = []
    private var told: Set<String> = []
    private var toldUnsent: Set<TreePath> = []
    private var toldConflicts: Set<TreePath> = []

    /// The line for a task that does not get the files that were edited since its submission.
    package static func line(onUnsynced task: TaskView) -> String? {
        guard let top = task.spec?.resultFolder, task.spec?.localPaths != nil, task.member == nil
        else { return nil }
        guard task.spec?.sync != true else {
            return
                "this machine does not send its edits to the task, since it has not submitted that"
        }
        return UploadCacheFolder()?.origins(for: task.id).edits(in: top).text.map {
            "the task has \($0) as it was submitted, without your later changes; to send each edit, "
                + "start it with: client run --sync"
        }
    }

    mutating func note(unsent: [(path: TreePath, obstacle: EditSender.Obstacle)], in top: String) {
        var groups: [(cause: String, files: NamedFiles)] = []
        for (path, obstacle) in unsent where told.insert("\(path) \(obstacle)").inserted {
            toldUnsent.insert(path)
            let cause = Self.words(for: obstacle)
            let index = groups.firstIndex { $0.cause == cause } ?? groups.count
            if index == groups.count { groups.append((cause, NamedFiles())) }
            groups[index].files.add(LocalUser.current.shown("\(top)/\(path)"))
        }
        lines += groups.prefix(3).map { "did not send \($1.text ?? ""): \($0)" }
        if groups.count > 3 {
            lines.append(
                "did not send \(groups.dropFirst(3).reduce(0) { $0 + $1.files.count }) more files")
        }
    }

    /// Notes the files that an earlier command has not sent.
    mutating func note(outdated: [TreePath], in top: String) {
        var files = NamedFiles()
        for path in outdated where toldUnsent.insert(path).inserted {
            files.add(LocalUser.current.shown("\(top)/\(path)"))
        }
        guard let names = files.text else { return }
        lines.append("the task still has another version of \(names); to send yours, touch it")
    }

    mutating func note(conflicts: [TreePath], in top: String) {
        var files = NamedFiles()
        for path in conflicts where !toldConflicts.contains(path) {
            files.add(LocalUser.current.shown("\(top)/\(path)"))
        }
        toldConflicts = Set(conflicts)
        guard let names = files.text else { return }
        lines.append(
            "the task runs its own version of \(names), which both sides have changed; to send yours, save it again"
        )
    }

    /// Notes the local changes in the folders that a task gets only at its submission.
    mutating func noteUnsynced(of task: TaskView, _ record: SyncRecord) {
        let sent = Lineage(of: task).submittedNanoseconds ?? .max
        noteEnvironments(of: task, in: record.folder.top, since: sent)
        var files = NamedFiles()
        let folders = (task.spec?.checkpointFolders ?? []).compactMap { try? TreePath($0) }
        for path in folders.filter({ !$0.isRoot }).flatMap({
            record.changes(below: $0, since: sent)
        })
        where toldUnsent.insert(path).inserted {
            files.add(LocalUser.current.shown("\(record.folder.top)/\(path)"))
        }
        guard let names = files.text else { return }
        lines.append(
            "did not send \(names): the task keeps its own checkpoint folder; to use yours, start a new task"
        )
    }

    private mutating func noteEnvironments(of task: TaskView, in top: String, since sent: Int64) {
        for place in task.spec?.software?.folders.map(\.path) ?? [] {
            let folder =
                place.lies(in: TaskFiles.directory)
                ? "\(top)/\(LocalPath(place).below(TaskFiles.directory))" : place
            let packages = Files.names(in: "\(folder)/lib").filter { $0.hasPrefix("python") }
                .map { "\(folder)/lib/\($0)/site-packages" }
            // An installer adds or renames a package's record; running a program only adds bytecode.
            let records = (packages + ["\(folder)/conda-meta"]).flatMap { above in
                Files.status(above)?.modifiedNanoseconds ?? 0 <= sent
                    ? [] : LocalPath(above).entries
            }
            guard
                records.contains(where: {
                    [".dist-info", ".json"].contains(where: $0.hasSuffix)
                        && Files.status($0)?.modifiedNanoseconds ?? 0 > sent
                }), told.insert(folder).inserted
            else { continue }
            lines.append(
                "\(LocalUser.current.brief(folder)) has changed since the task began, which keeps the packages that it had; "
                    + "to use the new ones, start a new task")
        }
    }

    mutating func noteRestart(of task: TaskView) {
        guard told.insert("attempt \(task.attempt)").inserted else { return }
        lines.append(
            "the task has started again, as attempt \(task.attempt); sending it the files as they are here"
        )
    }

    mutating func note(failure: String) {
        if told.insert(failure).inserted {
            lines.append("cannot sync with the task just now: \(failure); retrying")
        }
    }

    /// The lines since the last call.
    mutating func take() -> [String] {
        defer { lines = [] }
        return lines.map { "client: \($0)" }
    }

    private static func words(for obstacle: EditSender.Obstacle) -> String {
        switch obstacle {
        case .downloaded: "another download has brought that; to send it, touch it"
        case .tooLarge:
            "--sync sends files of up to \(UsageText.bytes(EditSender.sizeBytesMax)); start a new task for it"
        case .open: "a program on this machine has it open for writing"
        case .failure(let cause): cause
        }
    }
}
