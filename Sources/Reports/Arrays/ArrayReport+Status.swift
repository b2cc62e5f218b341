import Model
import Scheduling
import Table

extension ArrayReport {
    /// Adds array details to the status of an array or chunk.
    ///
    /// `row` looks up a chunk's status, to show why the first unfinished chunk did not start.
    func complete(_ task: inout TaskStatus, row: (ChunkID) -> TaskStatus?) {
        if let chunk = task.spec.chunk { return complete(chunk: &task, number: chunk.number) }
        task.array = status
        task.started = array.started
        task.isUnconfirmed = array.outcome != nil && !array.hasEnded
        if array.isRunning { task.state = .running }
        if let chunk = lowestOpenChunk.flatMap(row), !chunk.state.isTerminal, chunk.started == nil {
            let last = chunk.attempts.last { $0.phase.isTerminal }
            task.reason = last.flatMap { $0.started == nil ? $0.reason : nil } ?? ""
        }
    }

    private func complete(chunk task: inout TaskStatus, number: Int) {
        task.isCancelRequested = array.isCanceled
        if array.progress.unreadable.contains(number) { task.isUnconfirmed = !array.hasEnded }
        guard task.state == .queued, array.isOver else { return }
        task.state = .canceled
        task.waitsFor = nil
        task.reason = array.stopReason ?? ""
    }
}
