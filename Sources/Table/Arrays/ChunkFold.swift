import Model

/// What an array's summary and pages lack of the results of some closed chunks.
struct ChunkFold {
    /// The ends that the summary lacks.
    private(set) var summary = ArraySummary()
    /// The results that each page lacks, by position.
    private(set) var pages: [Int: [Int: ChunkResult]] = [:]
    /// The chunks of which nothing is lacking.
    private(set) var held: [Int] = []

    /// Compares chunks with what is folded already.
    ///
    /// - Parameters:
    ///   - chunks: Chunks of the array, best in rising order: each page is then decoded once.
    ///   - array: The array's record.
    ///   - page: Gives a result page; `nil` for one that was collected and takes no results.
    init(of chunks: [TaskRecord], into array: TaskRecord, page: (Int) -> ResultPage?) {
        let (folded, count) = (array.summary, array.spec.array?.chunkCount ?? 0)
        var current: (number: Int, results: [Int: ChunkResult]?)?
        for chunk in chunks {
            guard let number = chunk.spec.chunk?.number, let outcome = chunk.outcome else {
                continue
            }
            // Only a faulty peer makes a chunk beyond the end; there is nothing to keep of it.
            guard number < count else {
                held.append(number)
                continue
            }
            let end = ChunkEnd(outcome.kind)
            var isHeld = folded[number].map { $0 >= end } ?? false
            if !isHeld { summary.insert(number, end) }
            if let result = ChunkResult(of: chunk) {
                let (index, position) = number.quotientAndRemainder(
                    dividingBy: ResultPage.chunkCount)
                if current?.number != index { current = (index, page(index)?.byPosition) }
                if let results = current?.results, results[position].map(result.outranks) ?? true {
                    pages[index, default: [:]][position] = result
                    isHeld = false
                }
            }
            if isHeld { held.append(number) }
        }
    }
}
