package import Model
import Table

/// Indexes which file trees the task table and the data sets reference, and why; updated on every change.
package struct TreeIndex: Sendable {
    /// The combined references of all tasks to one tree.
    package struct Use: Sendable {
        fileprivate var count: Int32 = 0
        fileprivate var pinCount: Int32 = 0
        fileprivate var outputCount: Int32 = 0
        fileprivate var unfetchedCount: Int32 = 0
        fileprivate var fetchedCount: Int32 = 0
        /// The most recent task or array to reference the tree as an unfetched result.
        fileprivate(set) var owner: TaskID?
        /// The latest end time (or submission time, if unfinished) of the tasks that reference the
        /// tree.
        fileprivate(set) var time: WallTime
        /// The node that last made or used the tree, and so is likely to have it.
        package fileprivate(set) var likelyHolder: NodeID?
        /// The tree's sketch, if a task supplied one.
        package fileprivate(set) var sketch: TreeSketch?
        /// The node that received the upload, if the tree is a retained version of a data set.
        fileprivate(set) var origin: NodeID?
        /// Whether a task has named the tree as a data set, which may have been removed since.
        fileprivate(set) var isTaskData = false

        /// Whether the tree is a kept version of a data set.
        package var isDataSet: Bool { origin != nil }
        /// Whether an unfinished task needs the tree.
        var isNeeded: Bool { pinCount > 0 }
        /// Whether the tree must not be evicted.
        package var isPinned: Bool { isNeeded || isDataSet }
        /// Whether the tree is some task's output or log, not only an input.
        var isOutput: Bool { outputCount > 0 }
        /// Whether some task's owner may still fetch the tree.
        package var isUnfetched: Bool { unfetchedCount > 0 }
        /// Whether the tree is exempt from the default budget: an unfetched result or a data set.
        package var isLasting: Bool { isUnfetched || isDataSet }
        /// Whether the tree is an output that every owner has fetched or discarded.
        var isFetched: Bool { isOutput && fetchedCount == outputCount }
    }

    /// The trees that one task record references.
    private struct Entry: Sendable {
        /// The task or array that the trees belong to.
        let owner: TaskID
        /// The chunk number, if the record is a chunk.
        let chunk: Int?
        /// For a result page, its number; for a chunk, the number of the page with its result.
        let page: Int?
        let references: [TreeReference]
        /// The submitter of the owning task.
        var submitter: String?
    }

    private struct Claim: Hashable, Sendable {
        let tree: BlobDigest
        let submitter: String
    }

    private let mutation: NodeMutation?
    private var entries = ShardedDictionary<TaskID, Entry>()
    /// The indexed chunks and result pages of each array.
    private var parts: [TaskID: Set<TaskID>] = [:]
    /// The chunks that were garbage-collected but stay indexed until their result page arrives,
    /// keyed by array and chunk number.
    private var unpaged: [TaskID: [Int: TaskID]] = [:]
    /// The tasks and arrays whose outputs an open task needs.
    private var needed: Set<TaskID> = []
    /// The trees of the kept versions of data sets.
    private var dataSets: Set<BlobDigest> = []
    /// How many times each submitter's records reference each tree.
    private var claims: [Claim: Int32] = [:]
    /// The arrays whose submitter is not yet known, because their result pages arrived before their
    /// record.
    private var unclaimed: Set<TaskID> = []
    private(set) var uses: [BlobDigest: Use] = [:]
    /// The trees whose unfetched status changed since `takeRerated`.
    private var rerated: [BlobDigest] = []

    init(mutation: NodeMutation?) {
        self.mutation = mutation
    }

    /// How a tree is referenced; `nil` if nothing references it.
    package subscript(tree: BlobDigest) -> Use? { uses[tree] }

    /// Whether a task of this submitter references the tree.
    package func isNamed(_ tree: BlobDigest, by submitter: String) -> Bool {
        claims[Claim(tree: tree, submitter: submitter)] != nil
    }

    /// A scan of all records for the tasks and arrays with unfetched files, by tree.
    package var awaitedFiles: @Sendable () -> [BlobDigest: [TaskID]] {
        { [entries] in
            var owners: [BlobDigest: [TaskID]] = [:]
            for entry in entries.values {
                for reference in entry.references
                where reference.demand == .unfetched && reference.role == .files {
                    owners[reference.tree, default: []].append(entry.owner)
                }
            }
            return owners
        }
    }

    /// The trees that a record names as its checkpoints.
    func checkpoints(of task: TaskID) -> [BlobDigest] {
        entries[task]?.references.filter(\.isCheckpoint).map(\.tree) ?? []
    }

    /// The record updates that mark these unfetched trees as removed; scans all records.
    func markings(ofRemoving trees: Set<BlobDigest>, because cause: ResultRemoval.Cause)
        -> [ResultMarking]
    {
        var markings: [TaskID: ResultMarking] = [:]
        for entry in entries.values {
            for reference in entry.references
            where reference.demand == .unfetched && trees.contains(reference.tree) {
                let blank = ResultMarking(
                    .removed, of: entry.owner, trees: [], pages: [], cause: cause)
                markings[entry.owner, default: blank].trees?.insert(reference.tree)
                if let page = entry.page { markings[entry.owner]?.pages?.insert(page) }
            }
        }
        return markings.values.sorted { $0.task < $1.task }
    }

    // MARK: Events

    /// The trees whose unfetched status changed since the last call.
    mutating func takeRerated() -> [BlobDigest] {
        defer { rerated = [] }
        return rerated
    }

    /// Indexes a changed record.
    ///
    /// - Returns: The trees that became referenced or unreferenced.
    mutating func update(_ record: TaskRecord, _ table: TaskTable) -> [BlobDigest] {
        let (task, spec) = (record.id, record.spec)
        if unclaimed.remove(task) != nil { claimParts(of: task, for: spec.submitter) }
        var changed = name(in: record, table)
        for sketch in spec.sketches { uses[sketch.tree]?.sketch = sketch }
        for tree in spec.dataTrees { uses[tree.digest]?.isTaskData = true }
        guard case .results(let array, let page) = spec.arrayRole else { return changed }
        // Reindex the chunks on this result page, which says whether their results were fetched.
        for row in table.chunkRows(withResultsOn: record, page: page, of: array) {
            changed += name(in: row, table)
        }
        guard let chunks = unpaged[array] else { return changed }
        let paged = chunks.filter { table.isPaged(ChunkID(array: array, number: $0.key)) }
        for (number, chunk) in paged.sorted(by: { $0.key < $1.key }) {
            unpaged[array]?[number] = nil
            changed += release(chunk)
        }
        return changed
    }

    /// Removes a collected record; returns the trees that are no longer referenced.
    ///
    /// A chunk stays indexed until its result page arrives, which anti-entropy may send later.
    mutating func remove(_ task: TaskID, _ table: TaskTable) -> [BlobDigest] {
        if let entry = entries[task], let number = entry.chunk, table.record(entry.owner) != nil,
            entry.references.contains(where: { $0.role != .inputs }),
            !table.isPaged(ChunkID(array: entry.owner, number: number)),
            !mutation.isOn(.forgetsTreesOfUnpagedChunks)
        {
            unpaged[entry.owner, default: [:]][number] = task
            return []
        }
        let chunks = unpaged.removeValue(forKey: task)?.values.sorted() ?? []
        return ([task] + chunks).flatMap { release($0) }
    }

    /// Pins or unpins the outputs of a task, or of all chunks of an array; returns the pinned trees.
    mutating func pinOutputs(of owner: TaskID, _ isNeeded: Bool) -> [BlobDigest] {
        guard isNeeded != needed.contains(owner), !mutation.isOn(.evictsNeededOutputs) else {
            return []
        }
        if isNeeded { needed.insert(owner) } else { needed.remove(owner) }
        let trees = ([owner] + (parts[owner] ?? []).sorted()).flatMap { task in
            (entries[task]?.references ?? []).filter { $0.role == .files }.map(\.tree)
        }
        for tree in trees { uses[tree]?.pinCount += isNeeded ? 1 : -1 }
        return isNeeded ? trees : []
    }

    /// Pins exactly these data set versions; returns the trees that were added or removed.
    mutating func setDataSets(_ versions: [DataVersion]) -> [BlobDigest] {
        let former = dataSets
        dataSets = []
        for version in versions where dataSets.insert(version.tree.digest).inserted {
            let tree = version.tree.digest
            var use = uses[tree] ?? Use(time: version.created)
            if !use.isDataSet { use.count += 1 }
            (use.origin, use.likelyHolder) = (version.node, use.likelyHolder ?? version.node)
            if !version.samples.isEmpty {
                use.sketch = TreeSketch(tree: tree, samples: version.samples)
            }
            uses[tree] = use
        }
        for tree in former.subtracting(dataSets) {
            uses[tree]?.origin = nil
            uses[tree]?.count -= 1
            if uses[tree]?.count == 0 { uses[tree] = nil }
        }
        return former.symmetricDifference(dataSets).sorted()
    }

    // MARK: Counting

    private mutating func name(in record: TaskRecord, _ table: TaskTable) -> [BlobDigest] {
        let found = TreeReference.all(in: record, table)
        let (task, references) = (record.id, found.map(\.reference))
        guard references != entries[task]?.references ?? [] else { return [] }
        let owner = record.listedID
        var changed: [BlobDigest] = []
        for (reference, node, end) in found {
            let time = end ?? record.closed ?? record.submitted
            if uses[reference.tree] == nil { changed.append(reference.tree) }
            var use = uses[reference.tree] ?? Use(time: time)
            use.time = max(use.time, time)
            use.likelyHolder = node ?? use.likelyHolder
            uses[reference.tree] = use
            count(reference, of: owner, by: 1)
        }
        changed += release(task)
        guard !references.isEmpty else { return changed }
        let source = record.isResultPage ? table.record(owner) : record
        if source == nil { unclaimed.insert(owner) }
        let chunk = record.spec.chunk?.number
        var page = chunk.map { $0 / ResultPage.chunkCount }
        if case .results(_, let number) = record.spec.arrayRole { page = number }
        let entry = Entry(
            owner: owner, chunk: chunk, page: page, references: references,
            submitter: source?.spec.submitter)
        entries[task] = entry
        countClaims(of: entry, by: 1)
        if owner != task { parts[owner, default: []].insert(task) }
        return changed
    }

    private mutating func release(_ task: TaskID) -> [BlobDigest] {
        guard let entry = entries.removeValue(forKey: task) else { return [] }
        parts[entry.owner]?.remove(task)
        if parts[entry.owner]?.isEmpty == true {
            parts[entry.owner] = nil
            unclaimed.remove(entry.owner)
        }
        countClaims(of: entry, by: -1)
        return entry.references.compactMap { reference in
            count(reference, of: entry.owner, by: -1)
            return uses[reference.tree] == nil ? reference.tree : nil
        }
    }

    private mutating func claimParts(of array: TaskID, for submitter: String?) {
        for part in parts[array] ?? [] {
            guard var entry = entries[part], entry.submitter == nil else { continue }
            entry.submitter = submitter
            entries[part] = entry
            countClaims(of: entry, by: 1)
        }
    }

    private mutating func countClaims(of entry: Entry, by step: Int32) {
        guard let submitter = entry.submitter else { return }
        for reference in entry.references {
            let claim = Claim(tree: reference.tree, submitter: submitter)
            let count = claims[claim, default: 0] + step
            claims[claim] = count == 0 ? nil : count
        }
    }

    private mutating func count(_ reference: TreeReference, of owner: TaskID, by step: Int32) {
        guard var use = uses[reference.tree] else { return }
        let role = reference.role
        use.count += step
        if role == .pinned || role == .files && needed.contains(owner) { use.pinCount += step }
        if role == .files || role == .log { use.outputCount += step }
        let demand = mutation.isOn(.evictsUnfetchedResults) ? .over : reference.demand
        if demand == .over, role == .files { use.fetchedCount += step }
        if demand == .unfetched {
            use.unfetchedCount += step
            if step > 0 { use.owner = owner }
            if use.unfetchedCount == max(step, 0) { rerated.append(reference.tree) }
        }
        uses[reference.tree] = use.count == 0 ? nil : use
    }
}

extension TaskSpec {
    /// The tree with the `--each-line` entries of an array, or of a chunk's array.
    package var entries: FileTree? { array?.entries ?? chunk?.entries }

    /// The trees uploaded with the task's submission.
    package var uploads: [FileTree] {
        [files?.inputs, entries].compactMap { $0 } + (software?.folders.map(\.tree) ?? [])
            + (checkpoint?.startTrees ?? [])
    }

    /// The digests of the trees uploaded with the task's submission.
    package var submittedTrees: [BlobDigest] { uploads.map(\.digest) }

    /// The trees that the task's record names as its inputs: its uploads and its data sets.
    package var namedTrees: [BlobDigest] { submittedTrees + dataTrees.map(\.digest) }

    /// All trees that the task's container is made from.
    package var inputTrees: [BlobDigest] {
        namedTrees + (files?.imports.flatMap(\.trees) ?? [])
            + (files?.carried?.trees.map(\.digest) ?? [])
    }
}
