import Console
import ControlAPI
import FileTrees
import Model

/// The records of the tasks that this machine has submitted with `--sync`.
struct SyncRecords {
    private let folder: String
    private let variables = LocalUser.current.variables

    /// How many tasks are remembered; the one that has been idle longest goes first.
    private static let countMax = 256

    init?() {
        guard let state = LocalUser.current.statePath else { return nil }
        folder = "\(state)/sync"
    }

    /// Starts the record of a task, before its files are read.
    func begin(_ task: String, of synced: SyncedFolder) throws {
        try Files.makeDirectory(folder)
        let paths = Files.names(in: folder).map { "\(folder)/\($0)" }
        let ages = paths.map { (Files.status($0)?.modifiedNanoseconds ?? 0, $0) }
        for (_, path) in ages.sorted(by: >).dropFirst(Self.countMax - 1) { Files.remove(path) }
        var synced = synced
        synced.environment = variables
        _ = try SyncRecord(at: "\(folder)/\(task)", of: synced)
    }

    func record(of task: String) -> SyncRecord? {
        guard TaskID(task) != nil, let record = SyncRecord(at: "\(folder)/\(task)") else {
            return nil
        }
        record.folder.environment = variables
        return record
    }

    /// Lets a retry with the same inputs go on from its task's record.
    func copy(_ task: String, for retry: TaskID) {
        try? record(of: task)?.copy(to: "\(folder)/\(retry)")
    }
}
