import Model

/// Which file trees the task table names, and what for; kept up with every change of a record.
struct TreeIndex: Sendable {
    /// What a tree is to a task.
    private enum Role: Sendable {
        /// The inputs of a task that has not ended, or outputs whose close is pending.
        case pinned
        /// The inputs of a task that has ended.
        case inputs
        /// Any other outputs or log.
        case outputs
    }

    private struct Reference: Equatable, Sendable {
        let tree: BlobDigest
        let role: Role
    }

    /// What all tasks together need a tree for.
    struct Use: Sendable {
        fileprivate var count: Int32 = 0
        fileprivate var pinCount: Int32 = 0
        fileprivate var outputCount: Int32 = 0
        /// When the newest of those tasks ended, or else was submitted.
        fileprivate(set) var time: WallTime
        /// The node that last made or used the tree, and so is likely to have it.
        fileprivate(set) var likelyHolder: NodeID?

        /// Whether the tree must not be evicted.
        var isPinned: Bool { pinCount > 0 }
        /// Whether it is the outputs or the log of some task, and not only inputs.
        var isOutput: Bool { outputCount > 0 }
    }

    private var references: [TaskID: [Reference]] = [:]
    private var tasksWithFiles: Set<TaskID> = []
    private(set) var uses: [BlobDigest: Use] = [:]

    /// The level that a node needs to understand every task in the table.
    var requiredFeatures: FeatureLevel { tasksWithFiles.isEmpty ? .initial : .files }

    subscript(tree: BlobDigest) -> Use? { uses[tree] }

    /// Takes a task's current record; `nil` when it was collected.
    ///
    /// - Returns: The trees that the table has begun or ceased to name.
    mutating func update(_ task: TaskID, _ record: TaskRecord?) -> [BlobDigest] {
        if record?.spec.files != nil {
            tasksWithFiles.insert(task)
        } else if record == nil {
            tasksWithFiles.remove(task)
        }
        let found = record.map(TreeIndex.references) ?? []
        let (old, new) = (references[task] ?? [], found.map(\.reference))
        guard old != new else { return [] }
        references[task] = new.isEmpty ? nil : new
        var changed: [BlobDigest] = []
        if let record {
            let time = record.closed ?? record.submitted
            for (reference, node) in found {
                if uses[reference.tree] == nil { changed.append(reference.tree) }
                var use = uses[reference.tree] ?? Use(time: time)
                use.time = max(use.time, time)
                use.likelyHolder = node ?? use.likelyHolder
                uses[reference.tree] = use
                count(reference, by: 1)
            }
        }
        for reference in old {
            count(reference, by: -1)
            if uses[reference.tree] == nil { changed.append(reference.tree) }
        }
        return changed
    }

    private mutating func count(_ reference: Reference, by step: Int32) {
        guard var use = uses[reference.tree] else { return }
        use.count += step
        if reference.role == .pinned { use.pinCount += step }
        if reference.role == .outputs { use.outputCount += step }
        uses[reference.tree] = use.count == 0 ? nil : use
    }

    private static func references(of record: TaskRecord) -> [(reference: Reference, node: NodeID?)]
    {
        var found: [(reference: Reference, node: NodeID?)] = []
        let (outcome, attempts) = (record.outcome, record.attempts)
        if let inputs = record.spec.files?.inputs {
            let reference = Reference(tree: inputs.digest, role: outcome == nil ? .pinned : .inputs)
            found.append((reference, attempts.last { $0.started != nil }?.node))
        }
        func add(_ reason: String, _ role: Role, _ node: NodeID?) {
            for tree in AttemptOutputs.split(reason).outputs.trees {
                found.append((Reference(tree: tree.digest, role: role), node))
            }
        }
        for row in attempts where row.phase.isTerminal {
            let isPending = outcome == nil && row.token == attempts.last?.token
            add(row.reason, isPending ? .pinned : .outputs, row.node)
        }
        if let outcome, outcome.reason != attempts.last?.reason {
            add(outcome.reason, .outputs, nil)
        }
        return found
    }
}
