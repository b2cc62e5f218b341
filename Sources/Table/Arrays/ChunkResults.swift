package import Model

/// The results of an array's closed chunks at one moment; cheap to take, and readable on any thread.
package struct ChunkResults: Sendable {
    /// How one chunk ended, and its outputs.
    package struct Chunk: Sendable {
        /// The chunk's number in the array.
        package let number: Int
        /// How the chunk ended.
        package let kind: TaskOutcome.Kind
        /// The chunk's outputs.
        package let outputs: AttemptOutputs
        /// The node of the last attempt, if known.
        package let node: NodeID?
        /// The GPUs of the last attempt.
        package let gpus: GPUUsage?
    }

    private let pages: [(number: Int, page: ResultPage)]
    /// The chunks whose results are in their table rows, but not yet on a result page.
    private let unpaged: [Chunk]

    /// Takes an array's results from its pages and rows.
    package init(of array: TaskID, _ table: TaskTable) {
        pages = table.resultPages(of: array)
        unpaged = table.chunkRows(of: array).compactMap { row in
            guard let number = row.spec.chunk?.number, let outcome = row.outcome,
                !table.isPaged(ChunkID(array: array, number: number))
            else { return nil }
            return Chunk(
                number: number, kind: outcome.kind, outputs: outcome.reason.outputs,
                node: row.latestAttempt?.node, gpus: outcome.reason.gpus)
        }
    }

    /// How many results there are.
    package var count: Int { pages.reduce(unpaged.count) { $0 + $1.page.count } }

    /// Visits the chunks with numbers below a limit, in rising order.
    package func forEach(below limit: Int = .max, _ body: (Chunk) -> Void) {
        var rows = unpaged[...]
        for (number, page) in pages where number * ResultPage.chunkCount < limit {
            for (position, result) in page.entries {
                let chunk = number * ResultPage.chunkCount + position
                guard chunk < limit else { break }
                while let row = rows.first, row.number < chunk { body(rows.removeFirst()) }
                body(
                    Chunk(
                        number: chunk, kind: result.end.kind, outputs: result.outputs,
                        node: result.node, gpus: result.gpus))
            }
        }
        for row in rows where row.number < limit { body(row) }
    }
}

extension TaskTable {
    /// Whether a result page on this node has a chunk's result.
    package func isPaged(_ chunk: ChunkID) -> Bool {
        let (page, position) = chunk.number.quotientAndRemainder(dividingBy: ResultPage.chunkCount)
        return resultPage(page, of: chunk.array)?.contains(position) == true
    }
}
