import FileTrees

/// The records of the tasks that this machine has submitted with `--sync`.
enum SyncRecords {
    /// Starts the record of a task, before its files are read.
    static func begin(_ task: String, of synced: SyncedFolder) throws {
        guard let path = try TaskRecord(of: task)?.prepare(.sync) else { return }
        var synced = synced
        synced.environment = LocalUser.current.variables
        _ = try SyncRecord(at: path, of: synced)
    }

    static func record(of task: String) -> SyncRecord? {
        let record = TaskRecord(of: task).flatMap { SyncRecord(at: $0.path(of: .sync)) }
        record?.folder.environment = LocalUser.current.variables
        return record
    }

    /// Lets a retry with the same inputs go on from its task's record.
    static func copy(_ task: String, for retry: String) {
        guard let path = try? TaskRecord(of: retry)?.prepare(.sync) else { return }
        try? record(of: task)?.copy(to: path)
    }
}
