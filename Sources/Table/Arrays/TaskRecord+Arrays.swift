import Model

/// Array-specific state, and the chunk and page records derived from an array's record.
extension TaskRecord {
    /// Folded chunk results; an array's record uses only `summary`, a result page's only `page`.
    struct Folded: Hashable, Sendable {
        var summary = ArraySummary()
        var page = ResultPage()

        var isEmpty: Bool { summary.isEmpty && page.isEmpty }

        @discardableResult
        mutating func join(_ other: Folded) -> Bool {
            let hasSummaryGrown = summary.join(other.summary)
            return page.join(other.page) || hasSummaryGrown
        }

        /// Trims the results to what a record with this spec can hold, whatever a peer has sent.
        func fitted(to spec: TaskSpec) -> Folded {
            switch spec.arrayRole {
            case .array(let array): Folded(summary: summary.prefix(array.chunkCount))
            case .results: Folded(page: page)
            case .chunk, nil: Folded()
            }
        }
    }

    /// The most bytes by which a chunk's spec is longer than its array's.
    static let chunkSpecGrowthBytesMax = 64

    /// How the chunks ended, as far as recorded here; empty unless this is an array.
    package var summary: ArraySummary { content.folded.summary }
    /// The results of chunks; empty unless this is a result page.
    package var results: ResultPage { content.folded.page }

    /// Whether this is a result page.
    package var isResultPage: Bool {
        if case .results = spec.arrayRole { true } else { false }
    }

    /// Whether chunk results are merged into this record, so that it may change continuously.
    var takesResults: Bool { isResultPage || spec.array != nil }

    /// A new, queued record for one of this array's chunks; `nil` if out of range.
    package func queuedChunk(_ number: Int) -> TaskRecord? {
        var spec = submittedSpec
        guard let array = spec.array, (0..<array.chunkCount).contains(number) else { return nil }
        let chunk = ChunkSpec(
            array: id, number: number, indices: array.indices(ofChunks: number...number),
            entries: array.entries)
        spec.arrayRole = .chunk(chunk)
        spec.setMemberTimeout(spec.timeout)
        spec.checkpoint = spec.checkpoint?.ofMember(chunk.indices[0])
        let names = PartNames(array: id)
        var record = part(names.id(ofChunk: number), names.birth(ofChunk: number), spec)
        if let inheritance {
            record.content.inherited = inheritance
            record.content.applyUpdates()
        }
        return record
    }

    /// One of this array's result pages, empty.
    func emptyPage(_ number: Int) -> TaskRecord {
        // A dummy command: the decoder rejects a spec without one.
        var spec = TaskSpec(command: ["results"])
        spec.arrayRole = .results(array: id, page: number)
        let names = PartNames(array: id)
        return part(names.id(ofPage: number), names.birth(ofPage: number), spec)
    }

    private func part(_ id: TaskID, _ birth: BirthDot, _ spec: TaskSpec) -> TaskRecord {
        TaskRecord(
            id: id, submission: Box(Submission(birth: birth, spec: spec, submitted: submitted)))
    }

    /// A copy of this queued chunk's record in its ended state, with the outcome and last attempt
    /// rebuilt from `result`.
    func ended(with result: ChunkResult) -> TaskRecord {
        let outcome = result.outcome
        var delta = TaskDelta(id: id, dots: [])
        let time = result.ended ?? result.started ?? submitted
        delta.close = Close(outcome: outcome, token: result.token, time: time)
        if let token = result.token {
            var row = AttemptRow(
                token: token, session: .none, node: result.node ?? .none, phase: outcome.kind.phase)
            (row.count, row.exit, row.reason) = (result.count, outcome.exit, outcome.reason)
            (row.claimed, row.started, row.ended) = (result.started, result.started, result.ended)
            row.usage = result.usage
            delta.rows = [row]
        }
        var record = self
        _ = record.join(delta)
        return record
    }
}

extension TaskKind {
    /// The kind of an array, a chunk or a result page.
    init(_ role: ArrayRole) {
        self =
            switch role {
            case .array: TaskKind(runs: false)
            case .chunk(let chunk): TaskKind(owner: chunk.array, isFolded: true)
            case .results(let array, _):
                TaskKind(
                    owner: array, hasState: false, runs: false, isQueued: false, isFolded: true)
            }
    }
}
