/// Who wrote a tree, and which earlier work that continues.
package struct Lineage {
    /// The task, rank or chunk that wrote the tree.
    package var author: String
    /// The array or multi-node task, if `author` is one of its chunks or ranks.
    package var group: String?
    /// The number of the attempt; with `nil`, no two downloads count as the same attempt.
    package var attempt: Int? = 1
    /// The parent steps, and the tasks that this one retries.
    package var ancestors: [String] = []
    /// The schedule that started the task, and the run's Unix time.
    package var schedule: (id: String, nanoseconds: Int64)?
    /// The Unix time of the first submission; with `nil`, every local file counts as changed since.
    package var submittedNanoseconds: Int64?
    /// The Unix time of the oldest parent's submission; its files may have hidden any later upload.
    package var parentNanoseconds: Int64?
    /// The tasks that this one resumes, and the checkpoint folders: all that it has seen of their files.
    package var resumed: (tasks: [String], folders: [TreePath])?
    /// Whether the checkpoint also had their other outputs.
    package var hasResumedOutputs = false
    /// Whether each member or run starts from the files of the one before.
    package var isInSequence = false

    package init(author: String) { self.author = author }

    /// The task that wrote the tree.
    var task: String { group ?? author }

    /// The author, and the tasks whose appended lines its files may have; a schedule's runs each begin again.
    var appenders: [String] { [author] + ancestors.filter { $0 != schedule?.id } }

    /// Whether a local file has not changed since the first submission.
    func isOld(_ local: FileStatus) -> Bool { local.isUnchanged(since: submittedNanoseconds) }
}

extension FileStatus {
    /// Whether the file has not changed since a Unix time; `false` without one.
    func isUnchanged(since nanoseconds: Int64?) -> Bool {
        // A coarse timestamp is rounded down, so the change may have been later than it says.
        nanoseconds.map { changedNanoseconds <= $0 - FileClock.resolution(of: changedNanoseconds) }
            ?? false
    }
}
