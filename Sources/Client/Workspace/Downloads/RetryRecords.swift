import Console
package import ControlAPI
import FileTrees
import Model

/// This machine's record of which tasks are retries, and of what.
package struct RetryRecords {
    package init() {}

    /// Records a retry; unless it has its own files, it gets its task's records of what was sent,
    /// and of the paths in the home.
    package func add(_ retry: String, of task: TaskView, hasOwnFiles: Bool = false) {
        if !hasOwnFiles { HomeRecord(of: task).save(for: retry) }
        guard let path = try? TaskRecord(of: retry)?.prepare(.retried) else { return }
        if !hasOwnFiles, task.spec?.sync == true { SyncRecords.copy(task.id, for: retry) }
        let earlier = predecessors(of: task) + [task.member?.array, task.id].compactMap { $0 }
        // Without a record of the upload, a download backs up all that it replaces.
        guard
            (try? Files.write(text: earlier.joined(separator: " "), to: path)) != nil,
            !hasOwnFiles
        else { return }
        UploadCacheFolder()?.copyRecord(of: task.schedule ?? task.id, for: retry)
    }

    /// This machine's latest retry of a whole task, or of a retry of it.
    package func latestRetry(of task: String) -> String? {
        TaskRecord.all(.retried).last {
            let earlier = Files.text($0.path)?.fields(separatedBy: " ") ?? []
            return earlier.contains(task) && earlier.allSatisfy { MemberID($0) == nil }
        }?.id
    }

    /// The schedule and the tasks that a task repeats, oldest first.
    func predecessors(of task: TaskView) -> [String] {
        let recorded = TaskRecord(of: task.member?.array ?? task.id).flatMap {
            Files.text($0.path(of: .retried))
        }
        return recorded?.nonEmpty?.fields(separatedBy: " ") ?? task.array?.retryOf
            ?? [task.schedule].compactMap { $0 }
    }
}

extension Lineage {
    /// The creation time in a task's ID, in Unix nanoseconds; `nil` if the ID has none.
    static func submissionTime(of task: String) -> Int64? {
        guard let high = TaskID(MemberID(task)?.array ?? task)?.value.high, high >> 12 & 0xF == 7
        else { return nil }
        let time = Int64(high >> 16).multipliedReportingOverflow(by: 1_000_000)
        return time.overflow ? nil : time.partialValue
    }

    /// Describes a task's results.
    init(of task: TaskView) {
        self.init(author: task.id)
        let earlier = RetryRecords().predecessors(of: task)
        ancestors = earlier + (task.spec?.wholeParents ?? [])
        submittedNanoseconds = Lineage.submissionTime(of: earlier.first ?? task.id)
        parentNanoseconds = task.spec?.wholeParents.compactMap(Lineage.submissionTime).min()
        resumed = task.spec?.checkpointFolders.compactMap { try? TreePath($0) }.nonEmpty.map {
            (earlier, $0)
        }
        hasResumedOutputs =
            task.spec?.checkpointOutputs == true
            && task.attempts.contains { $0.began?.checkpoint != nil }
        if let id = task.schedule, let time = WallTime(api: task.submitted) {
            schedule = (id, time.milliseconds &* 1_000_000)
        }
    }
}
