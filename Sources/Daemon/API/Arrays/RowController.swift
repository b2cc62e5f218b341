import Cluster
import ControlAPI
import Hummingbird
import Model

/// Serves result rows for comparing runs: one for a task, or one for each array member.
struct RowController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder
    private let trees: ClusterTrees

    /// How many chunks' logs are read at once.
    private static let readsMax = 32
    /// How many trailing lines of a log are read; one is too few, since it may be blank.
    private static let lineCount: UInt32 = 4

    init(_ driver: NodeDriver, _ finder: TaskFinder, _ trees: ClusterTrees) {
        (self.driver, self.finder, self.trees) = (driver, finder, trees)
    }

    func list(_ context: APIContext) async throws -> Response {
        let subject = try await finder.subject(of: context)
        let isFramed = context.request.acceptsFrames
        let (id, member): (TaskID, ArrayMember?) =
            switch subject {
            case .task(let id), .array(let id): (id, nil)
            case .member(let member): (member.chunk.array, member)
            }
        guard let task = try await driver.read({ $0.task(id) }) else { throw Refusal.removed(id) }
        let count = task.spec.array?.indices.count ?? 1
        let from = try context.query.number("from", in: 0...count - 1) ?? 0
        let to = try context.query.number("to", in: from + 1...count) ?? count
        let own = member.flatMap { task.spec.array?.indices.position(of: $0.index) }
        let positions = own.map { $0..<$0 + 1 } ?? from..<to
        guard !isFramed else {
            return Response { write in
                try await forEachBatch(of: task, positions) { rows in
                    var lines = ByteBuffer()
                    for row in rows { try lines.write(json: row) }
                    try await write(lines)
                }
            }
        }
        var rows: [RowView] = []
        try await forEachBatch(of: task, positions.prefix(RowView.listedMax)) { rows += $0 }
        return try .json(rows)
    }

    private func forEachBatch(
        of task: TaskStatus, _ positions: Range<Int>, _ body: ([RowView]) async throws -> Void
    ) async throws {
        guard let array = task.spec.array else {
            return try await body([await row(of: task, LogSource(driver: driver, task: task.id))])
        }
        let grid = try? Grid(task.spec.grid)
        let indices = array.indices[positions.lowerBound]...array.indices[positions.upperBound - 1]
        let numbers =
            positions.lowerBound / array.chunkSize...(positions.upperBound - 1) / array.chunkSize
        var batches = ChunkBatches(numbers, of: task.id, driver)
        while let chunks = try await batches.next(atMost: Self.readsMax) {
            var rows = await withTaskGroup(of: [RowView].self) { group in
                for chunk in chunks { group.addTask { await self.rows(ofChunk: chunk) } }
                return await group.reduce(into: [RowView]()) { $0 += $1 }
            }
            rows.removeAll { !indices.contains($0.index ?? 0) }
            rows.sort { $0.index ?? 0 < $1.index ?? 0 }
            for (place, index) in rows.compactMap(\.index).enumerated() {
                rows[place].values = grid?.values(of: index).nonEmpty
                guard let entries = array.entries else { continue }
                rows[place].entry = await trees.entry(index, in: entries.digest)
            }
            try await body(rows)
        }
    }

    private func row(of task: TaskStatus, _ source: LogSource) async -> RowView {
        var (row, line) = (RowView(task), LastLine())
        guard task.started != nil, task.mayHaveOutput else { return row }
        do {
            try await source.scan(task.token, from: .lastLines(Self.lineCount, of: nil)) {
                entries in
                for entry in entries { line.add(entry) }
                return true
            }
        } catch {
            row.logError = Refusal(ending: error).message
        }
        row.lastLine = line.text
        return row
    }

    private func rows(ofChunk status: TaskStatus) async -> [RowView] {
        guard let chunk = status.spec.chunk else { return [] }
        let (id, count) = (ChunkID(array: chunk.array, number: chunk.number), chunk.indices.count)
        let source = LogSource(driver: driver, task: status.id, chunk: id)
        guard chunk.hasSeveralMembers else {
            var row = await row(of: status, source)
            row.index = chunk.indices[0]
            return [row]
        }
        var (log, lines) = (
            ChunkLog(memberCount: count), Array(repeating: LastLine(), count: count)
        )
        var (started, failure) = (WallTime?.none, String?.none)
        do {
            if status.started != nil {
                try await source.scan(status.token) { entries in
                    for event in log.read(entries) {
                        if case .output(let position, let entry) = event {
                            lines[position].add(entry)
                        }
                        if case .started(_, let time) = event { started = time }
                    }
                    return true
                }
            }
        } catch {
            failure = Refusal(ending: error).message
        }
        return (0..<count).map { position in
            let member = ArrayMember(
                chunk: id, index: chunk.indices[position], position: position, chunkSize: count)
            let trace = MemberTrace(of: position, in: log, started: started)
            var row = RowView(member.status(in: status, trace: trace))
            // If the log lacks this array member's times, omit the run time, which would be the
            // whole chunk's.
            if !trace.isCertain { row.seconds = nil }
            (row.index, row.lastLine, row.logError) = (member.index, lines[position].text, failure)
            return row
        }
    }
}

extension RowView {
    fileprivate init(_ task: TaskStatus) {
        self.init(state: RunState(task.state.rawValue))
        exitCode = task.exit?.code
        memoryPeak = task.usage.flatMap { $0.memoryPeakBytes > 0 ? $0.memoryPeakBytes : nil }
        let end =
            task.state == .running ? NodeDriver.wallTime : task.attempts.last?.ended ?? task.ended
        guard task.state == .running || task.state.isTerminal, let start = task.started, let end
        else { return }
        seconds = Double(max(end.milliseconds - start.milliseconds, 0)) / 1_000
    }
}
