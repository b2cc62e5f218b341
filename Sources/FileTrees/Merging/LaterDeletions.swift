/// Remembers what steps have deleted in a folder, for parents that are downloaded after them.
struct LaterDeletions {
    /// The most records that one download adds to the ledger.
    private static let countMax = 10_000

    private let folder: String
    private let origins: FileOrigins
    private let lineage: Lineage
    private let hasAny: Bool

    init(in folder: String, _ origins: FileOrigins, for lineage: Lineage) {
        (self.folder, self.origins, self.lineage) = (Files.realPath(folder), origins, lineage)
        hasAny = origins.knows(Self.fact(.root, in: self.folder, after: lineage.task))
    }

    /// Whether a step that started from this task's files has deleted the path.
    func contains(_ path: TreePath) -> Bool {
        hasAny
            && sequence(first: path) { $0.parent.isRoot ? nil : $0.parent }.contains {
                origins.knows(Self.fact($0, in: folder, after: lineage.task))
            }
    }

    /// Records for each of this task's parent steps that the task has deleted these paths.
    func add(_ paths: [TreePath]) {
        let parents = lineage.ancestors.filter { origins.follows(lineage.task, after: $0) }
        for parent in parents where !paths.isEmpty {
            for path in [.root] + paths.prefix(Self.countMax / parents.count) {
                origins.claim(Self.fact(path, in: folder, after: parent))
            }
        }
    }

    private static func fact(_ path: TreePath, in folder: String, after task: String) -> String {
        "deleted after \(task) in \(folder): \(path.stableHash)"
    }
}
