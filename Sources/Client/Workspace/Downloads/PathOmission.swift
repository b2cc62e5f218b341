import FileTrees

/// The entries of a tree that a download leaves out, because they are not that tree's to give.
struct PathOmission: Sendable {
    /// These, with all that is below them.
    var folders: [TreePath] = []
    var files: Set<TreePath> = []

    func contains(_ path: TreePath) -> Bool {
        files.contains(path) || folders.contains { $0.contains(path) }
    }
}
