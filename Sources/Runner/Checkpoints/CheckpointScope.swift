import FileTrees
import Model

/// What a task's checkpoints cover of `/work`.
struct CheckpointScope: Sendable {
    /// The folders that the user named, which may include the root.
    let namedPaths: [TreePath]
    /// Whether the rest of `/work` is stored beside those.
    let isDesk: Bool
    /// The topmost named folders below the root, in order: each is stored and replaced as a whole.
    let wholePaths: [TreePath]

    init(_ spec: CheckpointSpec) throws {
        try self.init(folders: spec.folders, isDesk: spec.isDesk)
    }

    init(folders: [String], isDesk: Bool) throws {
        self.init(namedPaths: try folders.map { try TreePath($0) }, isDesk: isDesk)
    }

    private init(namedPaths: [TreePath], isDesk: Bool) {
        (self.namedPaths, self.isDesk) = (namedPaths, isDesk)
        wholePaths = namedPaths.sorted().reduce(into: []) { topmost, path in
            if !path.isRoot, topmost.last?.contains(path) != true { topmost.append(path) }
        }
    }

    /// Whether all changes to the inputs are stored.
    var coversWork: Bool { isDesk || namedPaths.contains(.root) }

    /// The topmost folders that are covered.
    var paths: [TreePath] { coversWork ? [.root] : wholePaths }

    /// Everything in those.
    var selection: PackSelection { coversWork ? .all : .matching(DownloadGlobs(paths: wholePaths)) }

    /// What is put back among the outputs when a final checkpoint is refused; `nil` for nothing.
    var refusedPart: CheckpointScope? {
        guard !wholePaths.isEmpty, !namedPaths.contains(.root) else { return nil }
        return CheckpointScope(namedPaths: namedPaths, isDesk: false)
    }

    func contains(_ path: TreePath) -> Bool {
        coversWork || wholePaths.contains { $0.contains(path) }
    }
}
