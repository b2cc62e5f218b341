import Model

/// The outputs of its parents that a task takes as inputs.
struct ParentOutputs {
    /// Why a task can't get all of them.
    enum Failure: Error {
        /// This node does not know a parent's result at the moment.
        case unknown(String)
        /// A parent could not store its outputs, so no node will ever have them.
        case unstored(String)
    }

    /// What the runner unpacks, in the order of the dependencies.
    private(set) var imports: [ImportedFiles] = []
    /// How long unpacking it may take.
    private(set) var unpackTime = Duration.zero

    /// Finds the trees in the parents' committed outcomes.
    init(for spec: TaskSpec, _ table: TableReplica, mutation: NodeMutation?) throws(Failure) {
        for dependency in spec.dependencies {
            guard let path = dependency.upload else { continue }
            guard let parent = table.record(dependency.parent), let outcome = parent.outcome,
                ParentOutputs.areKnown(of: parent, table) || mutation.isOn(.importsPartOfOutputs)
            else {
                throw .unknown("the results of task \(dependency.parent) are not on its node")
            }
            let results =
                parent.spec.array == nil
                ? [AttemptOutputs.split(outcome.reason).outputs]
                : ParentOutputs.outputs(ofArray: parent.id, table)
            var trees: [BlobDigest] = []
            for outputs in results {
                if let failure = outputs.failure {
                    throw .unstored(
                        "task \(dependency.parent) could not store the files that this task "
                            + "needs (\(failure)); run both tasks again")
                }
                guard let files = outputs.files else { continue }
                trees.append(files.digest)
                unpackTime += files.unpackTime
            }
            imports.append(ImportedFiles(parent: dependency.parent, trees: trees, path: path))
        }
    }

    /// Whether this node knows what an ended parent has left: for an array, every chunk's result.
    ///
    /// An array's close may arrive before its summary and its pages.
    static func areKnown(of parent: TaskRecord, _ table: TableReplica) -> Bool {
        guard let array = parent.spec.array else { return true }
        let pagedCount = table.resultPages(of: parent.id).reduce(0) { $0 + $1.page.count }
        return pagedCount + unpagedRows(of: parent.id, table).count >= array.chunkCount
    }

    /// What the chunks of an array have left, in order.
    private static func outputs(ofArray parent: TaskID, _ table: TableReplica) -> [AttemptOutputs] {
        var chunks = unpagedRows(of: parent, table).map {
            (number: $0.number, outputs: AttemptOutputs.split($0.outcome.reason).outputs)
        }
        for (number, page) in table.resultPages(of: parent) {
            for (position, result) in page.entries {
                let outputs = result.outputs
                guard outputs.files != nil || outputs.failure != nil else { continue }
                chunks.append((number * ResultPage.chunkCount + position, outputs))
            }
        }
        return chunks.sorted { $0.number < $1.number }.map(\.outputs)
    }

    /// The closed chunks whose result is only in their rows.
    private static func unpagedRows(
        of array: TaskID, _ table: TableReplica
    ) -> [(number: Int, outcome: TaskOutcome)] {
        table.chunkRows(of: array).compactMap { row in
            guard let number = row.spec.chunk?.number, let outcome = row.outcome,
                !table.isPaged(ChunkID(array: array, number: number))
            else { return nil }
            return (number, outcome)
        }
    }
}

extension TableReplica {
    /// Whether a result page on this node has a chunk's result.
    func isPaged(_ chunk: ChunkID) -> Bool {
        let (page, position) = chunk.number.quotientAndRemainder(dividingBy: ResultPage.chunkCount)
        return resultPage(page, of: chunk.array)?.contains(position) == true
    }
}
