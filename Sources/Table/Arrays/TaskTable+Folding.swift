import CRDT
import Model

/// Local writes to arrays: chunk rows, and folding their results into summary and pages.
extension TaskTable {
    /// An array summary with up to this many ranges is sent to peers whole, to repair lost deltas.
    private static let wholeSummaryRunsMax = 64

    /// Writes an attempt to a chunk's record, creating the record if there is none.
    mutating func writeAttempt(_ row: AttemptRow, ofChunk id: ChunkID, at now: Instant) {
        if let task = parts.id(of: id) { return writeAttempt(row, of: task, at: now) }
        guard let chunk = tasks[id.array]?.queuedChunk(id.number), !isCollected(chunk.birth) else {
            return
        }
        var delta = TaskDelta(chunk)
        delta.rows = [row]
        joinOwn(delta, at: now)
    }

    /// Writes a chunk's close to its record, creating the record if needed.
    ///
    /// If the chunk was already collected, its result is only folded into the array, since this
    /// node might be the only one that knows the result.
    mutating func close(chunk id: ChunkID, _ close: TaskRecord.Close, at now: Instant) {
        if let task = parts.id(of: id) { return self.close(task, close, at: now) }
        guard let array = tasks[id.array], var chunk = array.queuedChunk(id.number) else { return }
        var delta = TaskDelta(chunk)
        delta.close = close
        guard isCollected(chunk.birth) else { return joinOwn(delta, at: now) }
        _ = chunk.join(delta)
        fold([chunk], into: array, at: now)
    }

    /// Copies the missing results of an array's closed chunks into its summary and pages.
    mutating func fold(_ id: TaskID, at now: Instant) {
        guard let array = tasks[id] else { return }
        fold(rows(parts.unfolded(of: id), of: id), into: array, at: now)
        parts.check(id)
    }

    /// Adds these chunks' results to the summary and pages, where missing.
    mutating func fold(_ chunks: [TaskRecord], into array: TaskRecord, at now: Instant) {
        let lacking = compare(chunks, with: array)
        // Write pages first, so a peer that sees a chunk as ended also has its outputs.
        for (number, results) in lacking.pages.sorted(by: { $0.key < $1.key }) {
            let folded = TaskRecord.Folded(page: ResultPage(results))
            if let page = parts.id(ofPage: number, of: array.id) {
                mutate(page, at: now) { $0.folded = folded }
            } else {
                var delta = TaskDelta(array.emptyPage(number))
                delta.folded = folded
                joinOwn(delta, at: now)
            }
        }
        guard !lacking.summary.isEmpty else { return }
        var summary = lacking.summary
        if array.summary.runs.count <= TaskTable.wholeSummaryRunsMax {
            summary.join(array.summary)
        }
        mutate(array.id, at: now) { $0.folded = TaskRecord.Folded(summary: summary) }
    }

    /// Notes the chunks that the current event has folded.
    mutating func noteFolds() {
        for id in parts.takeUnchecked() {
            guard let array = tasks[id] else { continue }
            let summary = array.summary
            let candidates = parts.unfolded(of: id).filter {
                summary[$0] != nil || $0 >= array.spec.array?.chunkCount ?? 0
            }
            for number in compare(rows(candidates, of: id), with: array).held {
                parts.markFolded(ChunkID(array: id, number: number), at: revision)
            }
        }
    }

    private func compare(_ chunks: [TaskRecord], with array: TaskRecord) -> ChunkFold {
        ChunkFold(of: chunks, into: array) { number in
            if let page = resultPage(number, of: array.id) { return page }
            return isCollected(PartNames(array: array.id).birth(ofPage: number))
                ? nil : ResultPage()
        }
    }

    private func rows(_ numbers: [Int], of array: TaskID) -> [TaskRecord] {
        numbers.compactMap { chunkRow(ChunkID(array: array, number: $0)) }
    }
}
