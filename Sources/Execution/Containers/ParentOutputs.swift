package import Model
package import Table

/// The parent tasks' outputs that a task takes as inputs.
package struct ParentOutputs {
    /// Why a task can't get all of its parents' outputs.
    package enum Failure: Error {
        /// A parent's result is not currently known to this node.
        case unknown(String)
        /// A parent's outputs were not stored or are not kept, so no node will ever have them.
        case unstored(String)
    }

    /// The parents' outputs that the runner unpacks, in the order of the dependencies.
    package private(set) var imports: [ImportedFiles] = []
    /// How long unpacking the parent tasks' outputs may take.
    private(set) var unpackTime = Duration.zero
    /// A warning that lists the parent's ranks whose outputs are omitted; empty if none are.
    private(set) var notice = ""
    /// Whether the current parent's members that have failed pass their files on too.
    private var takesFailed = false

    /// Finds the trees in the parents' committed outcomes.
    package init(for spec: TaskSpec, _ table: TaskTable, mutation: NodeMutation?) throws(Failure) {
        for dependency in spec.dependencies {
            guard let path = dependency.upload else { continue }
            guard let parent = table.record(dependency.parent), let outcome = parent.outcome,
                ParentOutputs.areKnown(of: parent, table) || mutation.isOn(.importsPartOfOutputs)
            else {
                throw .unknown("the results of task \(dependency.parent) are not on its node")
            }
            var imported = ImportedFiles(parent: parent.id, parts: [], path: path)
            if spec.livesAtHome {
                imported.ancestors = parent.spec.dependencies.filter { $0.upload != nil }.map(
                    \.parent)
            }
            imported.hasRanks = !parent.otherRanks.isEmpty
            imported.refusesClashes = spec.isStrict && spec.livesAtHome && path.isEmpty
            // A Slurm job always inherits a parent job's file deletions, since jobs expect to share
            // one folder.
            if parent.spec.deletesLocally || parent.spec.isSupervisedJob && spec.isSupervisedJob {
                imported.deletions = ImportedDeletions(patterns: parent.spec.files?.downloads ?? [])
                imported.deletions?.isSubmitter = spec.submittingTask == parent.id
            }
            if let array = parent.spec.array {
                var chunks: [ChunkFiles] = []
                takesFailed = dependency.condition != .success
                for earlier in parent.spec.retried {
                    chunks += try files(of: earlier, table, for: &imported)
                }
                chunks += try files(of: parent.id, array, table, for: &imported).chunks
                imported.parts = ChunkFiles.parts(of: chunks)
                imported.omittedMemberCount = parent.spec.omittedMemberCount
            } else {
                // A complete task's outputs already include its final checkpoint folder.
                if outcome.kind != .complete {
                    imported.checkpoint = take(checkpointOf: parent, for: path)
                }
                if imported.checkpoint?.folders.contains(where: path.isAtOrBelow) != true {
                    imported.parts = try parts(of: parent, outcome, table, for: &imported)
                }
            }
            imports.append(imported)
        }
    }

    /// The output trees that a task imports from its parents; arrays are skipped, since their
    /// outputs are spread over many nodes.
    package static func ofSingleTasks(for spec: TaskSpec, _ table: TaskTable) -> [FileTree] {
        spec.dependencies.filter { $0.upload != nil }.compactMap {
            table.record($0.parent)?.outcome?.reason.outputs.files
        }
    }

    /// Whether this node knows an ended parent's outputs: for an array, those of all chunks that ran.
    ///
    /// A node may learn that an array has ended before it has the array's summary and result pages.
    package static func areKnown(of parent: TaskRecord, _ table: TaskTable) -> Bool {
        guard let array = parent.spec.array else { return table.hasRankResults(of: parent) }
        guard ChunkResults(of: parent.id, table).count < array.chunkCount else { return true }
        guard parent.outcome?.kind != .complete else { return false }
        let ran = parent.summary.runs.filter { $0.end == .complete || $0.end == .failed }
        return ran.flatMap(\.chunks).allSatisfy {
            table.outputs(of: ChunkID(array: parent.id, number: $0)) != nil
                || parent.outcome?.reason.cancels?.start ?? .max <= $0
        }
    }

    /// The output trees of a non-array task, for all of its ranks.
    private mutating func parts(
        of parent: TaskRecord, _ outcome: TaskOutcome, _ table: TaskTable,
        for imported: inout ImportedFiles
    )
        throws(Failure) -> [OutputPart]
    {
        var all = [outcome.reason.outputs]
        if let attempt = outcome.reason.rankZero {
            all += parent.otherRanks.map {
                table.rank($0, of: parent.id)?.row(serving: attempt)?.outputs
                    ?? AttemptOutputs(failure: "rank \($0) was removed from the history")
            }
        } else if !parent.otherRanks.isEmpty, parent.hasStarted {
            notice = "took only rank 0's files from task \(parent.id), which lost a rank"
        }
        imported.deletions?.marks.formUnion(all.compactMap(\.marks?.digest))
        var parts: [OutputPart] = []
        for (number, outputs) in all.enumerated() {
            guard let tree = try take(outputs, parent.id) else { continue }
            let index = all.count > 1 ? UInt32(number) : nil
            parts.append(OutputPart(tree: tree, marks: outputs.marks?.digest, firstIndex: index))
        }
        return parts
    }

    /// The output files of `earlier`, an array that the parent task retries; throws if any are
    /// missing.
    private mutating func files(
        of earlier: RetriedArray, _ table: TaskTable, for imported: inout ImportedFiles
    ) throws(Failure) -> [ChunkFiles] {
        if let array = table.record(earlier.id)?.spec.array {
            let found = try files(of: earlier.id, array, table, for: &imported)
            if found.completeCount >= earlier.completeCount { return found.chunks }
        }
        guard table.isCollected(array: earlier.id) else {
            throw .unknown("the results of task \(earlier.id) are not on its node")
        }
        throw .unstored(
            "task \(imported.parent) is a retry of task \(earlier.id), which was removed from the "
                + "history with the files of its members; run the whole array again")
    }

    /// The output trees of the chunks in which some array member completed, or with `takesFailed` of all.
    private mutating func files(
        of id: TaskID, _ array: ArraySpec, _ table: TaskTable, for imported: inout ImportedFiles
    ) throws(Failure) -> (chunks: [ChunkFiles], completeCount: Int) {
        var completeCount = 0
        var found: [(outputs: AttemptOutputs, indices: MemberIndices, failed: MemberIndices)] = []
        ChunkResults(of: id, table).forEach(below: array.chunkCount) { chunk in
            let indices = array.indices(ofChunks: chunk.number...chunk.number)
            let failed = chunk.incompleteMembers(among: indices)
            completeCount += indices.count - failed.count
            let isTaken = failed != indices || takesFailed
            if isTaken, let marks = chunk.outputs.marks {
                imported.deletions?.marks.insert(marks.digest)
            }
            let hasFiles = chunk.outputs.files != nil || chunk.outputs.failure != nil
            if hasFiles, isTaken { found.append((chunk.outputs, indices, failed)) }
        }
        var chunks: [ChunkFiles] = []
        for (outputs, indices, failed) in found {
            guard let tree = try take(outputs, id) else { continue }
            imported.overwritten = imported.overwritten ?? outputs.overwritten
            chunks.append(
                ChunkFiles(
                    tree: tree, marks: outputs.marks?.digest, indices: indices, failed: failed))
        }
        return (chunks, completeCount)
    }

    /// A parent's newest checkpoint, if one of its folders overlaps `path`; adds the time for
    /// unpacking it to `unpackTime`.
    private mutating func take(checkpointOf parent: TaskRecord, for path: String)
        -> ImportedCheckpoint?
    {
        let named = parent.spec.checkpoint?.folders ?? []
        let folders = named.filter { folder in
            (path.isAtOrBelow(folder) || folder.isAtOrBelow(path))
                && !named.contains { $0 != folder && folder.isAtOrBelow($0) }
        }
        guard !folders.isEmpty, let tree = parent.checkpoints.first?.tree else { return nil }
        unpackTime += tree.unpackTime
        return ImportedCheckpoint(folders: folders, tree: tree.digest)
    }

    /// The output tree of a task or chunk; adds to `unpackTime`.
    private mutating func take(_ outputs: AttemptOutputs, _ task: TaskID) throws(Failure)
        -> BlobDigest?
    {
        if let failure = outputs.failure {
            throw .unstored(
                "task \(task) could not store the files that this task needs (\(failure)); run "
                    + "both tasks again")
        }
        unpackTime += outputs.files?.unpackTime ?? .zero
        return outputs.files?.digest
    }
}

extension String {
    /// Whether this relative path equals `other`, or lies below it.
    fileprivate func isAtOrBelow(_ other: String) -> Bool {
        other == CheckpointSpec.wholeWork
            || split(separator: "/").starts(with: other.split(separator: "/"))
    }
}

extension ChunkResults.Chunk {
    /// The array members that a retry runs again.
    fileprivate func incompleteMembers(among indices: MemberIndices) -> MemberIndices {
        guard kind != .complete else { return MemberIndices() }
        guard kind == .failed, let failed = outputs.failedMembers, failed.count > 0 else {
            return indices
        }
        return MemberIndices(rising: indices.indices.filter(failed.contains).map { indices[$0] })
    }
}
