import Model
import Table

/// Finds chunks by their task IDs, and counts arrays and rows, so that nothing needs a scan.
struct ArrayIndex: Sendable {
    /// The chunks that are offered to the stealer, and are not in the task table yet.
    var offers: [TaskID: ChunkID] = [:]
    /// The chunks that the lock was asked to close, and that may have no row.
    var closing: [TaskID: ChunkID] = [:]
    private(set) var rows: [TaskID: ChunkID] = [:]
    /// The rows of complete and stopped chunks, which await collection.
    private var spentRows: Set<TaskID> = []
    /// The IDs of the arrays that are not closed yet.
    private(set) var open: Set<TaskID> = []
    private(set) var running: Set<TaskID> = []
    private(set) var offering: Set<TaskID> = []

    var spentRowCount: Int { spentRows.count }

    /// A chunk's row is new, or has changed.
    mutating func setRow(_ row: TaskRecord, _ chunk: ChunkID) {
        offers[row.id] = nil
        closing[row.id] = nil
        rows[row.id] = chunk
        let kind = row.outcome?.kind
        spentRows.set(row.id, isMember: kind == .complete || kind == .canceled)
    }

    /// Withdraws offered chunks from the stealer.
    mutating func withdraw(_ numbers: [Int], of names: PartNames) -> [Action] {
        numbers.map { number in
            let task = names.id(ofChunk: number)
            offers[task] = nil
            return .scheduler(.withdrawn(task))
        }
    }

    /// Removes a chunk's record from the index, and returns its `ChunkID`; `nil` if `task` is not
    /// an indexed chunk.
    mutating func removeRow(_ task: TaskID) -> ChunkID? {
        spentRows.remove(task)
        return rows.removeValue(forKey: task)
    }

    /// Updates an array's entries in `open`, `running` and `offering`; `nil` removes them.
    mutating func count(_ id: TaskID, as array: TrackedArray?) {
        open.set(id, isMember: array.map { $0.outcome == nil } ?? false)
        running.set(id, isMember: array?.isRunning ?? false)
        offering.set(id, isMember: array?.wantsChunks ?? false)
    }
}

extension Set<TaskID> {
    fileprivate mutating func set(_ id: TaskID, isMember: Bool) {
        if isMember { insert(id) } else { remove(id) }
    }
}
