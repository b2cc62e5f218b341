import CRDT
package import Model

/// A request to change the `ResultFate` of some results.
package struct ResultMarking: Sendable {
    /// The task or array whose results are marked.
    package var task: TaskID
    /// The results' new status.
    package var fate: ResultFate
    /// The digests of the results to mark, or `nil` for all results.
    ///
    /// For a single task, `nil` also covers results that arrive later.
    package var trees: Set<BlobDigest>?
    /// The array's result pages to search; `nil` for all.
    package var pages: Set<Int>?
    /// Why this node is removing the results; `nil` for any other change of status.
    package var cause: ResultRemoval.Cause?

    /// Describes a change of the status of a task's results to `fate`.
    package init(
        _ fate: ResultFate, of task: TaskID, trees: Set<BlobDigest>? = nil, pages: Set<Int>? = nil,
        cause: ResultRemoval.Cause? = nil
    ) {
        (self.task, self.fate, self.trees) = (task, fate, trees)
        (self.pages, self.cause) = (pages, cause)
    }
}

/// The status of all results of an ended task, array or chunk.
package struct ResultSummary: Hashable, Sendable {
    /// The results' counts and sizes, by status.
    package var tally = ResultTally()
    /// When a result was last fetched, discarded or outdated.
    package var released: WallTime?
    /// The latest removal of a result.
    package var removal: ResultRemoval?

    /// Describes a task without results.
    package init() {}

    fileprivate mutating func add(_ marks: ResultMarks) {
        released = [released, marks.released].compactMap { $0 }.max()
        removal = [removal, marks.removal].compactMap { $0 }.max { $0.time < $1.time }
    }
}

/// Finds and marks results, and keeps tasks with unfetched results in the history.
extension TaskTable {
    // MARK: Queries

    /// The results listed in an ended record itself; a chunk's fetch status is on its result page.
    package func keptResults(of record: TaskRecord) -> [KeptResult] {
        guard record.mayLeaveFiles, record.close != nil else { return [] }
        guard let chunk = record.spec.chunk else { return record.ownResults + record.otherResults }
        guard let result = ChunkResult(of: record) else { return [] }
        let position = chunk.number % ResultPage.chunkCount
        return (page(of: chunk) ?? record).keptResults(of: result, at: position)
            + record.otherResults
    }

    /// Whether all results of a task, rank or chunk are discarded, or outdated by newer runs.
    package func isGivenUp(_ record: TaskRecord) -> Bool {
        [record, record.spec.chunk.flatMap(page)].contains {
            $0.map { !$0.marks.fate(of: .all).isAwaited } == true
        }
    }

    /// The chunk rows that a result page covers; empty if the page has no files to fetch.
    package func chunkRows(withResultsOn record: TaskRecord, page: Int, of array: TaskID)
        -> [TaskRecord]
    {
        guard record.results.hasResults else { return [] }
        return (0..<ResultPage.chunkCount).filter(record.results.contains).compactMap {
            chunkRow(ChunkID(array: array, number: page * ResultPage.chunkCount + $0))
        }
    }

    /// The status of the results of a task and its ranks, of an array, or of a chunk.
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

    /// Until when an ended task is kept, unless a history limit removes it earlier.
    ///
    /// Cluster downtime does not count, so the task may stay longer.
    package func keptUntil(_ record: TaskRecord, _ summary: ResultSummary) -> WallTime? {
        guard let end = record.closed else { return nil }
        guard let long = closed.awaitedRetention(of: record) else {
            return end + closed.retention(of: record)
        }
        if summary.tally.isAwaited { return end + long }
        return max(end, summary.released ?? end) + closed.retention(of: record)
    }

    /// The ended tasks with results that their owners may still fetch.
    package var awaitedTasks: Set<TaskID> { closed.awaited }

    /// The nodes that have an unfetched result outside the blob store, or may yet report one.
    package func keepers(ofResultsOf task: TaskID) -> [(node: NodeID, hasReported: Bool)] {
        (tasks[task].map { markedRecords(of: $0) } ?? []).compactMap { record in
            guard record.otherResults.contains(where: \.fate.isAwaited) else { return nil }
            if let row = record.resultFolder.flatMap({ record.row($0.token) }) {
                return (row.node, true)
            }
            return record.unreportedAttempt.map { ($0.node, false) }
        }
    }

    /// Whether an ended task has an unfetched result that is a folder on this node.
    package var keepsResultFolder: Bool {
        Set(open.withOwnFolder.compactMap { tasks[$0]?.listedID }).contains { task in
            closed.awaited.contains(task)
                && keepers(ofResultsOf: task).contains { $0 == (node, true) }
        }
    }

    /// The tasks that will soon be collected with unfetched results, oldest first.
    package func expiringResults(atMost count: Int, at now: Instant) -> [TaskID] {
        closed.expiring(atMost: count, at: now).filter { tasks[$0]?.spec.owningSchedule == nil }
    }

    /// Whether tasks with unfetched results have nearly filled the history.
    package var isCrowdedWithResults: Bool { closed.isCrowded(tasksMax: configuration.tasksMax) }

    /// The count of this node's changes so far.
    package var changeCount: UInt64 { revision }

    /// Whether the first `changeCount` changes are on disk, or disk writes are failing.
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

    /// The records that store the `ResultMarks` of a task or an array.
    private func markedRecords(of record: TaskRecord, pages: Set<Int>? = nil) -> [TaskRecord] {
        guard record.spec.array != nil else { return [record] + ranks(of: record) }
        let ids = pages?.sorted().compactMap { parts.id(ofPage: $0, of: record.id) }
        let chunks = parts.chunks(withResultsOf: record.id, on: pages)
        return ((ids ?? parts.pages(of: record.id).map(\.id)) + chunks).compactMap { tasks[$0] }
    }

    // MARK: Changes

    /// Sets the status of results, unless their current `ResultFate` takes precedence.
    mutating func mark(_ marking: ResultMarking, wall: WallTime, at now: Instant) {
        guard let task = tasks[marking.task], task.mayLeaveFiles else { return }
        // A chunk's fetch status is stored on its result page, so fold the chunk first.
        if task.spec.array != nil { fold(task.id, at: now) }
        let removal = marking.cause.map { ResultRemoval(time: wall, node: node, cause: $0) }
        for record in markedRecords(of: task, pages: marking.pages) {
            var places = record.marks.fate(of: .all) < marking.fate ? [ResultMarks.Place.all] : []
            if let trees = marking.trees {
                // Fetching the outputs also marks the checkpoint as fetched, unless download
                // patterns select only some files.
                let isCovering =
                    marking.fate == .fetched && task.spec.files?.downloads.isEmpty != false
                var groups = record.pagedResults + [record.ownResults, record.otherResults]
                // If an earlier attempt succeeded and its files are fetched, the files of the
                // needless rerun count as fetched too.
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

    /// Tells the history whether the record's task has unfetched results.
    mutating func reviewResults(after record: TaskRecord, at now: Instant) {
        if record.close != nil, let chunk = record.spec.chunk, record.spec.mayHaveOutputs {
            parts.setResults(ResultTally(record.otherResults), of: chunk)
        }
        guard record.close != nil || record.isResultPage,
            record.mayLeaveFiles || record.isResultPage,
            let task = tasks[record.listedID],
            task.close != nil, closed.set(task, isAwaited: isAwaited(task), at: now)
        else { return }
        restartRetention(of: task.id, at: now)
    }

    /// Whether the owner of an ended task may still fetch a result.
    func isAwaited(_ task: TaskRecord) -> Bool {
        task.kind.standsForItself && resultTally(of: task).isAwaited
            && !configuration.mutation.isOn(.collectsUnfetchedTasks)
    }
}

extension ResultTally {
    fileprivate var hasSeveralFates: Bool { sum { $0 == fate }.count < sum().count }
}
