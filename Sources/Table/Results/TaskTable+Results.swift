import CRDT
package import Model

/// A change of what has become of some results.
package struct ResultMarking: Sendable {
    /// The task or array.
    package var task: TaskID
    /// Their new fate.
    package var fate: ResultFate
    /// Which of its results; `nil` for all, also those that a single task has yet to leave.
    package var trees: Set<BlobDigest>?
    /// On which of an array's result pages they are; `nil` for any.
    package var pages: Set<Int>?
    /// Why this node removes them, if it does.
    package var cause: ResultRemoval.Cause?

    /// Describes a change.
    package init(
        _ fate: ResultFate, of task: TaskID, trees: Set<BlobDigest>? = nil, pages: Set<Int>? = nil,
        cause: ResultRemoval.Cause? = nil
    ) {
        (self.task, self.fate, self.trees) = (task, fate, trees)
        (self.pages, self.cause) = (pages, cause)
    }
}

/// What has become of all results of an ended task, array or chunk.
package struct ResultSummary: Hashable, Sendable {
    /// Their fates and sizes.
    package var tally = ResultTally()
    /// When one of them last ceased to be awaited.
    package var released: WallTime?
    /// The latest removal of one of them.
    package var removal: ResultRemoval?

    /// Describes a task without results.
    package init() {}

    fileprivate mutating func add(_ marks: ResultMarks) {
        released = [released, marks.released].compactMap { $0 }.max()
        removal = [removal, marks.removal].compactMap { $0 }.max { $0.time < $1.time }
    }
}

/// Finds and marks results, and has the history keep the tasks whose results are awaited.
extension TaskTable {
    // MARK: Queries

    /// The results that a record itself names, once it has ended; a chunk's are marked on its page.
    package func keptResults(of record: TaskRecord) -> [KeptResult] {
        guard record.mayLeaveFiles, record.close != nil else { return [] }
        guard let chunk = record.spec.chunk else { return record.ownResults + record.otherResults }
        guard let result = ChunkResult(of: record) else { return [] }
        let position = chunk.number % ResultPage.chunkCount
        return (page(of: chunk) ?? record).keptResults(of: result, at: position)
            + record.otherResults
    }

    /// Whether all that a task, rank or chunk leaves is given up, by its owner or for newer runs.
    package func isGivenUp(_ record: TaskRecord) -> Bool {
        [record, record.spec.chunk.flatMap(page)].contains {
            $0.map { !$0.marks.fate(of: .all).isAwaited } == true
        }
    }

    /// The stored records of the chunks on a result page, if any of them has results.
    package func chunkRows(withResultsOn record: TaskRecord, page: Int, of array: TaskID)
        -> [TaskRecord]
    {
        guard record.results.hasResults else { return [] }
        return (0..<ResultPage.chunkCount).filter(record.results.contains).compactMap {
            chunkRow(ChunkID(array: array, number: page * ResultPage.chunkCount + $0))
        }
    }

    /// What has become of the results of a task with its ranks, of an array, or of a chunk.
    package func resultSummary(of record: TaskRecord) -> ResultSummary {
        var summary = ResultSummary()
        summary.tally = resultTally(of: record)
        guard let fate = summary.tally.fate, fate != .unfetched || summary.tally.hasSeveralFates
        else { return summary }
        let marked =
            record.spec.chunk.flatMap(page).map { [$0, record] } ?? markedRecords(of: record)
        for record in marked { summary.add(record.marks) }
        return summary
    }

    /// Until when an ended task is kept, unless a limit of the history removes it earlier.
    ///
    /// Time counts only while nodes run, so the task may outlast that.
    package func keptUntil(_ record: TaskRecord, _ summary: ResultSummary, isExtended: Bool)
        -> WallTime?
    {
        guard let end = record.closed else { return nil }
        guard isExtended, let long = closed.awaitedRetention(of: record) else {
            return end + closed.retention(of: record)
        }
        if summary.tally.isAwaited { return end + long }
        return max(end, summary.released ?? end) + closed.retention(of: record)
    }

    /// The ended tasks whose owners may still come for a result.
    package var awaitedTasks: Set<TaskID> { closed.awaited }

    /// The nodes that keep an awaited result of a task or array unstored, or have yet to say so.
    package func keepers(ofResultsOf task: TaskID) -> [(node: NodeID, hasReported: Bool)] {
        (tasks[task].map { markedRecords(of: $0) } ?? []).compactMap { record in
            guard record.otherResults.contains(where: \.fate.isAwaited) else { return nil }
            if let row = record.resultFolder.flatMap({ record.row($0.token) }) {
                return (row.node, true)
            }
            return record.unreportedAttempt.map { ($0.node, false) }
        }
    }

    /// The tasks whose awaited results will soon go with them, oldest first.
    package func expiringResults(atMost count: Int, at now: Instant) -> [TaskID] {
        closed.expiring(atMost: count, at: now).filter { tasks[$0]?.spec.owningSchedule == nil }
    }

    /// Whether tasks with awaited results have nearly filled what the history has room for.
    package var isCrowdedWithResults: Bool { closed.isCrowded(tasksMax: configuration.tasksMax) }

    /// The count of this node's changes so far.
    package var changeCount: UInt64 { revision }

    /// Whether so many changes are on disk, or the disk takes none.
    package func hasWritten(_ changeCount: UInt64) -> Bool {
        writes.durableRevision >= changeCount || writes.refused != nil
    }

    private func resultTally(of record: TaskRecord) -> ResultTally {
        guard record.mayLeaveFiles else { return ResultTally() }
        if record.spec.array != nil { return parts.kept(by: record.id).results }
        guard record.close != nil else { return ResultTally() }
        let ofRanks = ranks(of: record).flatMap { $0.ownResults + $0.otherResults }
        return ResultTally(keptResults(of: record) + ofRanks)
    }

    private func page(of chunk: ChunkSpec) -> TaskRecord? {
        parts.id(ofPage: chunk.number / ResultPage.chunkCount, of: chunk.array).flatMap {
            tasks[$0]
        }
    }

    /// The records that hold the marks of a task or an array.
    private func markedRecords(of record: TaskRecord, pages: Set<Int>? = nil) -> [TaskRecord] {
        guard record.spec.array != nil else { return [record] + ranks(of: record) }
        let ids = pages?.sorted().compactMap { parts.id(ofPage: $0, of: record.id) }
        let chunks = parts.chunks(withResultsOf: record.id, on: pages)
        return ((ids ?? parts.pages(of: record.id).map(\.id)) + chunks).compactMap { tasks[$0] }
    }

    // MARK: Changes

    /// Gives results a fate, unless they have come further already.
    mutating func mark(_ marking: ResultMarking, wall: WallTime, at now: Instant) {
        guard let task = tasks[marking.task], task.mayLeaveFiles else { return }
        // A chunk is marked on its page, so that must have it.
        if task.spec.array != nil { fold(task.id, at: now) }
        let removal = marking.cause.map { ResultRemoval(time: wall, node: node, cause: $0) }
        for record in markedRecords(of: task, pages: marking.pages) {
            var places = record.marks.fate(of: .all) < marking.fate ? [ResultMarks.Place.all] : []
            if let trees = marking.trees {
                // Without patterns, the outputs have all that is in the checkpoint.
                let isCovering =
                    marking.fate == .fetched && task.spec.files?.downloads.isEmpty != false
                var groups = record.pagedResults + [record.ownResults, record.otherResults]
                // What a needless rerun has left goes with the complete attempt's files.
                if marking.fate == .fetched,
                    record.completeAttempt?.outputs.files.map({ trees.contains($0.digest) }) == true
                {
                    places = (record.ownResults + record.otherResults).map(\.place)
                    groups = []
                } else {
                    places = []
                }
                places += groups.flatMap { results in
                    let named = results.filter { trees.contains($0.tree.digest) }
                    let chosen = isCovering && named.contains { !$0.isCheckpoint } ? results : named
                    return chosen.filter { $0.fate < marking.fate }.map(\.place)
                }
            }
            guard !places.isEmpty else { continue }
            let marks = ResultMarks(marking.fate, of: places, at: wall, removal: removal)
            mutate(record.id, at: now) { $0.boxedMarks = Box(marks) }
        }
    }

    /// Tells the history whether the results of a record's task are awaited.
    mutating func reviewResults(after record: TaskRecord, at now: Instant) {
        if record.close != nil, let chunk = record.spec.chunk, record.spec.files != nil {
            parts.setResults(ResultTally(record.otherResults), of: chunk)
        }
        guard record.close != nil || record.isResultPage,
            record.mayLeaveFiles || record.isResultPage,
            let task = tasks[record.listedID],
            task.close != nil, closed.set(task, isAwaited: isAwaited(task), at: now)
        else { return }
        restartRetention(of: task.id, at: now)
    }

    /// Whether the owner of an ended task may still come for a result.
    func isAwaited(_ task: TaskRecord) -> Bool {
        task.kind.standsForItself && resultTally(of: task).isAwaited
            && !configuration.mutation.isOn(.collectsUnfetchedTasks)
    }
}

extension ResultTally {
    fileprivate var hasSeveralFates: Bool { sum { $0 == fate }.count < sum().count }
}
