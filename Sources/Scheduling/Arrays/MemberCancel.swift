import Lock
import Messaging
import Model
import Table

/// Cancels one queued array member, by closing its chunk in the lock.
///
/// The lock ignores the close of a claimed chunk, so the member never both runs and is canceled.
struct MemberCancel {
    /// The array member's chunk, which may not be in the task table yet.
    let chunk: TaskRecord

    /// The longest name in a member's result, which every node keeps.
    private static let nameSizeBytesMax = 32

    /// Validates the cancel; `failureCount` includes the array's other pending cancels.
    init(_ id: ChunkID, _ table: TaskTable, _ lock: LockNode, failureCount: Int) throws(Refusal) {
        guard let chunk = table.chunk(id), let array = table.record(id.array)?.spec.array else {
            throw .noSuchTask(id.array)
        }
        let advice = "cancel its array with: client cancel \(id.array)"
        guard chunk.spec.chunk?.hasSeveralMembers == false else {
            throw Refusal(
                .conflict, "a member that shares its chunk cannot be canceled alone; \(advice)")
        }
        guard chunk.state != .queued || failureCount + 1 < array.failuresMax else {
            throw Refusal(
                .conflict,
                "a canceled member counts as failed, and this one would stop the others at "
                    + "--max-failures \(array.failuresMax); let it run, or \(advice)")
        }
        guard table.hasRoomForChunks, lock.pendingOperationCount < ArrayCloser.batchMax else {
            throw Refusal(
                .overloaded, "the cluster is too busy to cancel a member; try again later")
        }
        self.chunk = chunk
    }

    /// The close request for the lock; `nil` unless the array member is queued.
    func close(by author: String?) -> LockEvent? {
        guard chunk.state == .queued else { return nil }
        let outcome = author.map {
            TaskOutcome(canceledMember: "on request of \($0.cut(toBytes: Self.nameSizeBytesMax))")
        }
        return .close(chunk.id, nil, outcome ?? .canceledMember, birth: chunk.birth)
    }
}
