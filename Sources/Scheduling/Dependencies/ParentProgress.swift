import Model
import Table

/// A parent task's progress, for dependencies on its start or on one of its array members.
struct ParentProgress {
    let parent: TaskRecord
    let table: TaskTable

    /// Whether the parent has started or ended; for an array, whether every chunk has.
    var hasStarted: Bool {
        guard let array = parent.spec.array, parent.outcome == nil else {
            return Self.hasStarted(parent)
        }
        // Check from the end: chunks start in order, so the last is least likely to have started.
        var end = array.chunkCount
        for run in parent.summary.runs.reversed() {
            guard haveStarted(run.chunks.upperBound + 1..<end) else { return false }
            end = run.chunks.lowerBound
        }
        return haveStarted(0..<end)
    }

    /// Whether it is known which array members succeeded; the array's outcome may arrive earlier.
    var areEndsKnown: Bool {
        guard let outcome = parent.outcome else { return false }
        guard let array = parent.spec.array, outcome.kind != .complete, !outcome.isOfUnrunnableArray
        else { return true }
        var progress = ArrayProgress(array)
        for run in parent.summary.runs { progress.close(Range(run.chunks), as: run.end) }
        return progress.hasEnded
    }

    /// Whether the parent's array member `index` succeeded; true if the whole parent succeeded.
    func hasSucceeded(member index: UInt32) -> Bool {
        guard parent.outcome?.kind != .complete else { return true }
        guard let array = parent.spec.array, let position = array.indices.position(of: index) else {
            return false
        }
        return parent.summary[position / array.chunkSize] == .complete
    }

    private func haveStarted(_ chunks: Range<Int>) -> Bool {
        chunks.reversed().allSatisfy {
            table.chunkRow(ChunkID(array: parent.id, number: $0)).map(Self.hasStarted) ?? false
        }
    }

    private static func hasStarted(_ record: TaskRecord) -> Bool {
        record.outcome != nil || record.attempts.contains { $0.started != nil }
    }
}

extension TaskSpec {
    /// The outcome with which to close a chunk if the array member that it depends on, at the same
    /// index of a parent array, did not succeed.
    func unmetMemberCondition(_ table: TaskTable) -> TaskOutcome? {
        for dependency in dependencies where dependency.condition == .member {
            guard let index = chunk?.indices.first else { return nil }
            guard let parent = table.record(dependency.parent) else {
                return TaskOutcome(collectedParent: dependency.parent)
            }
            guard ParentProgress(parent: parent, table: table).hasSucceeded(member: index) else {
                return TaskOutcome(
                    canceledMember: "task \(parent.id) did not succeed for index \(index)")
            }
        }
        return nil
    }
}
