package import Model

extension Node {
    /// Why the last attempt of a queued task, or of an array's chunk, could not start.
    ///
    /// It may quote the task's paths, so it is no part of a `WaitReason`, which every user can see.
    package func startFailure(of id: TaskID) -> String? {
        let record = arrays.report(id)?.requeuedChunk.flatMap(table.chunkRow) ?? table.record(id)
        guard let record, record.state == .queued, let attempt = record.latestAttempt,
            attempt.started == nil, !attempt.reason.isEmpty
        else { return nil }
        return attempt.reason.message
    }
}
