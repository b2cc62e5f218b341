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

    /// How many files and folders at the top of a task's home are named.
    private static let homeNameCountMax = 16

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

    /// Notes compiled files of this machine's architecture, for a task that has another.
    mutating func note(misfits: [TreePath], on target: Architecture, in top: String) {
        let paths = misfits.filter { told.insert("\($0) \(target)").inserted }
        let files = CompiledFiles(
            paths.map { LocalUser.current.shown("\(top)/\($0)") }, for: .current)
        if let line = files.warning(onTaskThat: "runs on \(target)") { lines.append(line) }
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
        for path in conflicts where !toldConflicts.contains(path) && !toldUnsent.contains(path) {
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
        let (changes, user) = (UnsyncedChanges(of: task, record), LocalUser.current)
        for folder in changes.environments where told.insert(folder).inserted {
            lines.append(
                "\(user.brief(folder)) has changed since the task began, which keeps the packages that it had; "
                    + "to use the new ones, start a new task")
        }
        var (outside, files) = (NamedFiles(), NamedFiles())
        for path in changes.outsideFiles where told.insert(path).inserted {
            outside.add(user.brief(path))
        }
        if let names = outside.text {
            lines.append(
                "did not send \(names): --sync covers only the project; to use yours, start a new task"
            )
        }
        for path in changes.checkpointFiles where toldUnsent.insert(path).inserted {
            files.add(user.shown("\(record.folder.top)/\(path)"))
        }
        if let names = files.text {
            lines.append(
                "did not send \(names): the task keeps its own checkpoint folder; to use yours, start a new task"
            )
        }
        for folder in changes.clearedCheckpoints where toldUnsent.insert(folder).inserted {
            let remove = ["client", "exec", ShortID.of(task.id), "rm", "-rf"]
            let shown = user.shown("\(record.folder.top)/\(folder)")
            lines.append(
                "the task keeps its own checkpoint folder \(shown); to delete it there too, run: "
                    + Shell.line(remove + ["\(TaskFiles.directory)/\(folder)"]))
        }
    }

    /// Notes what the task has written in its home; each file or folder at the top of that counts once.
    mutating func note(homeFilesIn listing: FileListing, of task: String) {
        let tops = listing.items.filter {
            $1.entry.kind == .file && TreePath.taskHome.contains($0)
        }
        .compactMap { Files.components("\($0.key)").dropFirst().first }
        let keys = Set(tops).filter { !$0.hasPrefix(".") }.sorted().prefix(Self.homeNameCountMax)
            .map { "\(task) ~/\($0)" }
        guard
            let names = Memo.advice.add(keys).map({ String($0.dropFirst(task.count + 1)) }).nonEmpty
        else { return }
        lines.append(
            "\(names.abridged) will come when the task ends; to get that now, run: "
                + HomeNotices.command(for: task))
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
