package import Model

/// A result to fetch: a task's outputs, a kept folder, or an incomplete task's last checkpoint.
package struct KeptResult: Hashable, Sendable {
    /// The result's file tree.
    package let tree: FileTree
    /// Whether the result is a checkpoint.
    package let isCheckpoint: Bool
    /// Whether the result was fetched, discarded or removed.
    package let fate: ResultFate
    let place: ResultMarks.Place
}

/// The count and size of results, for each `ResultFate`.
package struct ResultTally: Hashable, Sendable {
    /// Totals indexed by the raw value of `ResultFate`; empty while all are zero.
    private var parts: [SIMD4<UInt64>] = []

    /// Totals over a set of results.
    package struct Sum: Hashable, Sendable {
        /// The number of results.
        package let count: Int
        /// How many of the results are checkpoints.
        package let checkpointCount: Int
        /// The total size of the results' files.
        package let sizeBytes: UInt64
        /// The number of files, folders and links in the results.
        package let entryCount: UInt64
    }

    init() {}

    init(_ results: some Sequence<KeptResult>) {
        for result in results {
            let tree = result.tree
            if parts.isEmpty { parts = ResultTally.zeros }
            parts[Int(result.fate.rawValue)] &+= [
                1, result.isCheckpoint ? 1 : 0, tree.sizeBytes, tree.entryCount,
            ]
        }
    }

    private static let zeros = ResultFate.allCases.map { _ in SIMD4<UInt64>() }

    /// The totals of the results whose fate satisfies `isWanted`.
    package func sum(where isWanted: (ResultFate) -> Bool = { _ in true }) -> Sum {
        let sum = zip(ResultFate.allCases, parts).filter { isWanted($0.0) }
            .reduce(SIMD4<UInt64>()) { $0 &+ $1.1 }
        return Sum(
            count: Int(clamping: sum[0]), checkpointCount: Int(clamping: sum[1]), sizeBytes: sum[2],
            entryCount: sum[3])
    }

    /// The lowest-precedence status (`unfetched` first) among the results; `nil` without results.
    package var fate: ResultFate? { zip(ResultFate.allCases, parts).first { $1[0] > 0 }?.0 }

    /// Whether the owner may still want to fetch any of the results.
    package var isAwaited: Bool { fate?.isAwaited == true }

    static func += (left: inout ResultTally, right: ResultTally) { left.combine(right, &+) }

    static func -= (left: inout ResultTally, right: ResultTally) { left.combine(right, &-) }

    private mutating func combine(
        _ other: ResultTally, _ operation: (SIMD4<UInt64>, SIMD4<UInt64>) -> SIMD4<UInt64>
    ) {
        guard !other.parts.isEmpty else { return }
        parts = zip(parts.isEmpty ? ResultTally.zeros : parts, other.parts).map(operation)
        if parts == ResultTally.zeros { parts = [] }
    }
}

extension TaskRecord {
    var marks: ResultMarks { content.marks?.content ?? ResultMarks() }

    /// Whether the task can have output files; assumed for ranks, whose specs omit dependencies.
    var mayLeaveFiles: Bool {
        spec.mayHaveOutputs || spec.dependencies.contains { $0.upload != nil }
            || !kind.standsForItself
    }

    /// Whether an ended task has left a log and no file; an array's record does not list its members' logs.
    var hasOnlyPrinted: Bool {
        guard spec.isStrict, isListed, spec.submittingTask == nil, let outcome else { return false }
        let outputs = outcome.reason.outputs
        return spec.array != nil || outputs.files == nil && outputs.log != nil
    }

    /// The results of a task or rank, even before its close is committed.
    var ownResults: [KeptResult] {
        guard mayLeaveFiles, spec.arrayRole == nil else { return [] }
        let row = attempts.last { $0.started != nil }
        let outputs = kind.standsForItself ? outcomeWithOutputs?.reason.outputs : nil
        let checkpoint = state == .complete ? nil : knownCheckpoints.checkpoints.first
        return results(files: (outputs ?? row?.outputs)?.files, checkpoint) { tree, _ in
            ResultMarks.Place(tree.digest)
        }
    }

    /// The results of one chunk, each with the fetch status that this result page records.
    package func keptResults(of chunk: ChunkResult, at position: Int) -> [KeptResult] {
        guard chunk.hasResults else { return [] }
        let outputs = chunk.outputs
        return results(files: outputs.files, chunk.end == .complete ? nil : outputs.checkpoint) {
            ResultMarks.Place(position: position, isCheckpoint: $1)
        }
    }

    /// The results of all chunks on this result page.
    var pagedResults: [[KeptResult]] {
        results.hasResults ? results.entries.map { keptResults(of: $1, at: $0) } : []
    }

    private func results(
        files: FileTree?, _ checkpoint: Checkpoint?, place: (FileTree, Bool) -> ResultMarks.Place
    ) -> [KeptResult] {
        [(files, false), (checkpoint?.tree, true)].compactMap { tree, isCheckpoint in
            guard let tree, !isCheckpoint || tree.entryCount > 0 else { return nil }
            let place = place(tree, isCheckpoint)
            return KeptResult(
                tree: tree, isCheckpoint: isCheckpoint, fate: marks.fate(of: place), place: place)
        }
    }
}
