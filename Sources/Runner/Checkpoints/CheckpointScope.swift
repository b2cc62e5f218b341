import FileTrees
import Model

/// The parts of `/work` that a task's checkpoints cover.
struct CheckpointScope: Sendable {
    /// The `--checkpoint` folders, which may include `/work` itself.
    let namedPaths: [TreePath]
    /// Whether live sync stores the files of `/work` outside the checkpoint folders.
    let hasLiveSync: Bool
    /// The outermost `--checkpoint` folders below `/work`, sorted; each is stored and replaced
    /// whole.
    let wholePaths: [TreePath]

    /// What a checkpoint restores; its outputs are laid over `/work` as those of live sync are.
    init(_ spec: CheckpointSpec, hasOutputs: Bool) throws {
        try self.init(folders: spec.folders, hasLiveSync: spec.hasLiveSync || hasOutputs)
    }

    init(folders: [String], hasLiveSync: Bool) throws {
        self.init(namedPaths: try folders.map { try TreePath($0) }, hasLiveSync: hasLiveSync)
    }

    private init(namedPaths: [TreePath], hasLiveSync: Bool) {
        (self.namedPaths, self.hasLiveSync) = (namedPaths, hasLiveSync)
        wholePaths = namedPaths.sorted().reduce(into: []) { topmost, path in
            if !path.isRoot, topmost.last?.contains(path) != true { topmost.append(path) }
        }
    }

    /// Whether checkpoints cover every change in `/work`, not just some folders.
    var coversWork: Bool { hasLiveSync || namedPaths.contains(.root) }

    /// The top-level folders that checkpoints cover.
    var paths: [TreePath] { coversWork ? [.root] : wholePaths }

    /// Selects everything under `paths`.
    var selection: PackSelection { coversWork ? .all : .matching(DownloadGlobs(paths: wholePaths)) }

    /// The folders to roll back if the final checkpoint may be half-written; `nil` for none.
    var refusedPart: CheckpointScope? {
        guard !wholePaths.isEmpty, !namedPaths.contains(.root) else { return nil }
        return CheckpointScope(namedPaths: namedPaths, hasLiveSync: false)
    }

    var withLiveSync: CheckpointScope { CheckpointScope(namedPaths: namedPaths, hasLiveSync: true) }

    func contains(_ path: TreePath) -> Bool {
        coversWork || wholePaths.contains { $0.contains(path) }
    }
}
