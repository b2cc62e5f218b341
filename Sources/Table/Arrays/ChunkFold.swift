import Model

/// The results of closed chunks that are not yet in their array's summary and result pages.
struct ChunkFold {
    /// The outcomes of the chunks that the array's summary still lacks.
    private(set) var summary = ArraySummary()
    /// The chunk results that the result pages lack, by page number and position on the page.
    private(set) var pages: [Int: [Int: ChunkResult]] = [:]
    /// The chunks whose results are already fully in summary and pages.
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
            // Only a faulty peer creates a chunk number past the array's end; ignore its result.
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
