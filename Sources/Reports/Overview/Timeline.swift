import Execution
package import Model
package import Table

/// A limited number of the task and chunk attempts that overlap a time period.
package struct Timeline: Sendable {
    /// The period and filters of a timeline.
    package struct Query: Sendable {
        /// The time range that the timeline covers, including both ends.
        package var period: ClosedRange<WallTime>
        /// The most attempts to return; the most recently ended are preferred.
        var limit: Int
        /// Only attempts on the node with this name or ID.
        package var node: String?
        /// Only attempts of this submitter's tasks.
        package var submitter: String?

        /// Makes a query without a node or submitter filter.
        package init(period: ClosedRange<WallTime>, limit: Int) {
            self.period = period
            self.limit = limit
        }
    }

    /// One attempt on one node.
    package struct Attempt: Sendable {
        /// The record of the attempt's task; for a chunk, the record of its array.
        let record: TaskRecord
        /// The chunk's number; `nil` for other tasks.
        package let chunk: Int?
        /// The node that claimed the attempt.
        package let node: NodeID
        /// The attempt's number within its task or chunk, from 1.
        package let number: Int
        /// The attempt's state.
        package let state: TaskState
        /// When the attempt's program started, or else when the attempt was claimed.
        package let start: WallTime
        /// When the attempt ended; `nil` while it runs.
        package let end: WallTime?
        /// Whether `end` is an estimate, because the attempt's node never reported one.
        package let isEndEstimated: Bool
        /// Whether the attempt was preempted by another task.
        package var isPreempted = false
        /// The attempt's rank, if the task runs on several nodes.
        package var rank: Int?
        /// Whether the attempt is only claimed, or was canceled before its program started.
        package var isUnstarted = false

        /// The ID of the attempt's task; for a chunk, the ID of its array.
        package var task: TaskID { record.id }
        /// The task's or array's spec.
        package var spec: TaskSpec { record.spec }
        /// The sort key for trimming; attempts with the lowest values are omitted first.
        fileprivate var recency: Int64 { end?.milliseconds ?? .max }
    }

    /// The attempts in order of their starts.
    package private(set) var attempts: [Attempt] = []
    /// How many attempts in the period were omitted.
    package private(set) var omittedCount = 0
    /// Whether some result pages were not read; their chunks are neither shown nor counted in
    /// `omittedCount`.
    package private(set) var isIncomplete = false
    /// Each node's name.
    package let names: [NodeID: String]

    private let query: Query
    private let nodes: Set<NodeID>?
    /// The latest end time (`recency`) among the omitted attempts.
    private var cutoff: Int64?

    /// The maximum number of arrays' result pages to decode, newest first; that many pages hold
    /// about 250,000 chunks.
    static let pagesMax = 1_024

    /// Collects the attempts that match `query`.
    package init(_ query: Query, in table: TableSnapshot) {
        self.init(query, in: table, pagesMax: Timeline.pagesMax)
    }

    init(_ query: Query, in table: TableSnapshot, pagesMax: Int) {
        self.query = query
        names = table.names
        nodes = query.node.map(table.nodes(named:))
        var pages: [(array: TaskRecord, number: Int, page: ResultPage)] = []
        var chunkRows: [ChunkID: FencingToken] = [:]
        table.forEach { record in
            switch record.spec.arrayRole {
            case nil:
                guard let owner = record.kind.owner.map({ table[$0] }) ?? record else { return }
                addAttempts(of: record, owner: owner, chunk: nil)
            case .array: break
            case .chunk(let chunk):
                guard let array = table[chunk.array] else { return }
                addAttempts(of: record, owner: array, chunk: chunk.number)
                chunkRows[ChunkID(array: array.id, number: chunk.number)] =
                    record.latestAttempt?.token
            case .results(let id, let number):
                guard let array = table[id], admits(array),
                    overlaps(from: array.submitted, to: array.closed)
                else { return }
                pages.append((array, number, record.results))
            }
        }
        pages.sort {
            ($0.array.closed?.milliseconds ?? .max, $0.array.id, $0.number)
                > ($1.array.closed?.milliseconds ?? .max, $1.array.id, $1.number)
        }
        isIncomplete = pages.count > pagesMax
        for (array, number, page) in pages.prefix(pagesMax) {
            addResults(page, number: number, of: array, except: chunkRows)
        }
        trim()
        attempts.sort { $0.start < $1.start }
    }

    /// The time from which the timeline is complete, capped at the end of the period; `nil` if no
    /// attempt was omitted at all.
    package var completeSince: WallTime? {
        cutoff.map { min(WallTime(milliseconds: $0), query.period.upperBound) }
    }

    private mutating func addAttempts(of record: TaskRecord, owner: TaskRecord, chunk: Int?) {
        guard record.latestAttempt != nil, admits(owner) else { return }
        let rows = record.attempts
        let rank = record.rankNumber
        for (index, row) in rows.enumerated() {
            guard let start = row.started ?? row.claimed ?? row.ended else { continue }
            let isLast = index == rows.count - 1
            let hasEnded = row.phase.isTerminal || !isLast || record.outcome != nil
            // If no end was reported, use the next attempt's claim time, or the task's close time.
            let end = row.ended ?? (isLast ? nil : rows[index + 1].claimed) ?? record.closed
            var number = record.number(of: row)
            var state = hasEnded && !row.phase.isTerminal ? .lost : row.phase.state
            if !record.kind.standsForItself {
                number = row.reason.rankZero.flatMap(owner.row(_:)).map(owner.number) ?? 0
            }
            // A claim released before the ranks started counts as canceled, not lost.
            if rank != nil, state == .lost, row.started == nil, row.ended != nil {
                state = .canceled
            }
            add(
                Attempt(
                    record: owner, chunk: chunk, node: row.node, number: number, state: state,
                    start: start, end: hasEnded ? max(end ?? start, start) : nil,
                    isEndEstimated: hasEnded && row.ended == nil,
                    isPreempted: row.reason.preempted != nil, rank: rank,
                    isUnstarted: state == .claimed || state == .canceled && row.started == nil))
        }
    }

    /// Adds the last attempts of folded chunks from a result page.
    private mutating func addResults(
        _ page: ResultPage, number: Int, of array: TaskRecord, except rows: [ChunkID: FencingToken]
    ) {
        let chunkCount = array.spec.array?.chunkCount ?? 0
        guard number <= chunkCount / ResultPage.chunkCount else { return }
        for (position, result) in page.entries {
            let chunk = number * ResultPage.chunkCount + position
            guard chunk < chunkCount, let node = result.node,
                let start = result.started ?? result.ended
            else { continue }
            if let shown = rows[ChunkID(array: array.id, number: chunk)],
                shown >= result.token ?? .zero
            {
                continue
            }
            add(
                Attempt(
                    record: array, chunk: chunk, node: node, number: Int(result.count.used),
                    state: result.end.kind.phase.state, start: start,
                    end: max(result.ended ?? start, start), isEndEstimated: result.ended == nil))
        }
    }

    private mutating func add(_ attempt: Attempt) {
        guard overlaps(from: attempt.start, to: attempt.end), nodes?.contains(attempt.node) != false
        else { return }
        if let cutoff, attempt.recency <= cutoff { return omittedCount += 1 }
        attempts.append(attempt)
        if attempts.count >= 2 * query.limit { trim() }
    }

    private mutating func trim() {
        guard attempts.count > query.limit else { return }
        attempts.sort { $0.recency < $1.recency }
        let excess = attempts.count - query.limit
        cutoff = attempts[excess - 1].recency
        omittedCount += excess
        attempts.removeFirst(excess)
    }

    private func admits(_ record: TaskRecord) -> Bool {
        query.submitter.map { $0 == record.spec.submitter } ?? true
    }

    private func overlaps(from start: WallTime, to end: WallTime?) -> Bool {
        start <= query.period.upperBound && end.map { $0 >= query.period.lowerBound } ?? true
    }
}
