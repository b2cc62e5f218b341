import ControlAPI
import FileTrees
import Model

/// The paths that a task's checkpoints carry from one attempt to the next.
///
/// `--checkpoint .` covers every path that is not ignored, but the task's ignore rules are unknown
/// here. So a path missing from the checkpoint is assumed to be covered, and deleted by the task.
/// The exception is a path whose folder has ignored files, or may itself be ignored.
struct CheckpointCoverage {
    private let folders: [TreePath]
    private var saved: Set<TreePath> = []
    /// The folders that contain ignored output files, which the checkpoint leaves out.
    private var ignoring: Set<ArraySlice<UInt8>> = []

    /// Finds which paths a checkpoint covers.
    ///
    /// For `--checkpoint .`, this reads the trees and blocks the calling thread.
    init(
        of checkpoint: CheckpointView, outputs: [BlobDigest],
        sourceOf: (BlobDigest) -> any BlobSource
    ) throws {
        folders = checkpoint.paths
        guard checkpoint.coversWork else { return }
        func paths(in tree: BlobDigest, withFolders: Bool) throws -> [TreePath] {
            let source = sourceOf(tree)
            var paths: [TreePath] = []
            try TreeManifest(root: tree, from: source).forEachEntry(from: source) {
                if withFolders || $0.kind != .folder { paths.append($0.path) }
            }
            return paths
        }
        saved = Set(try paths(in: checkpoint.files.tree().digest, withFolders: true))
        for tree in outputs {
            for path in try paths(in: tree, withFolders: false) where !saved.contains(path) {
                ignoring.insert(Self.folder(of: path))
            }
        }
    }

    func contains(_ path: TreePath) -> Bool {
        guard folders.contains(.root) else { return folders.contains { $0.contains(path) } }
        if saved.contains(path) { return true }
        let top = TreePath(valid: Array(path.bytes.prefix { $0 != UInt8(ascii: "/") })) ?? path
        return !ignoring.contains(Self.folder(of: path)) && (top == path || saved.contains(top))
    }

    private static func folder(of path: TreePath) -> ArraySlice<UInt8> {
        path.bytes.dropLast(path.name.count)
    }
}
