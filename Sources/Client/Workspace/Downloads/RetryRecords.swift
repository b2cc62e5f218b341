import Console
package import ControlAPI
import FileTrees
import Model

/// This machine's record of which tasks are retries, and so ran on an earlier task's files.
package struct RetryRecords {
    /// How many retries are remembered; the oldest are forgotten first.
    static let countMax = 10_000

    private let folder = LocalUser.current.statePath.map { "\($0)/retries" }

    package init() {}

    /// Gives a retry the records of its task: what was sent and when, and its paths in the home.
    package func add(_ retry: String, of task: TaskView) {
        HomeRecords(LocalUser.current.variables)?.copy(of: task, for: retry)
        guard let folder, let id = TaskID(retry), task.spec?.files != nil else { return }
        try? Files.makeDirectory(folder)
        for name in Files.names(in: folder).dropLast(Self.countMax - 1) {
            Files.remove("\(folder)/\(name)")
        }
        let earlier = predecessors(of: task) + [task.member?.array, task.id].compactMap { $0 }
        // Without a record of the upload, a download backs up all that it replaces.
        guard (try? Files.write(text: earlier.joined(separator: " "), to: "\(folder)/\(id)")) != nil
        else { return }
        UploadCacheFolder()?.copyRecord(of: task.schedule ?? task.id, for: retry)
    }

    /// The schedule and the tasks that a task repeats; the one that sent the files comes first.
    func predecessors(of task: TaskView) -> [String] {
        let recorded = TaskID(task.member?.array ?? task.id).flatMap { id in
            folder.flatMap { Files.text("\($0)/\(id)") }
        }
        return recorded?.nonEmpty?.fields(separatedBy: " ") ?? task.array?.retryOf
            ?? [task.schedule].compactMap { $0 }
    }
}

extension Lineage {
    /// Describes a task's results.
    init(of task: TaskView) {
        self.init(author: task.id)
        let earlier = RetryRecords().predecessors(of: task)
        ancestors = earlier + (task.spec?.wholeParents ?? [])
        submittedNanoseconds = MergeOptions.submissionTime(of: earlier.first ?? task.id)
        parentNanoseconds = task.spec?.wholeParents.compactMap(MergeOptions.submissionTime).min()
        resumed = task.spec?.checkpointFolders.compactMap { try? TreePath($0) }.nonEmpty.map {
            (earlier, $0)
        }
        if let id = task.schedule, let time = WallTime(api: task.submitted) {
            schedule = (id, time.milliseconds &* 1_000_000)
        }
    }
}
