package import Model

/// Lists the paths that an attempt deleted, left unchanged, or output without writing them.
///
/// The marks are a separate tree, since older releases accept no new entry kind. Each marked path
/// is an empty file below a folder for its kind of mark. The releases 0.7.0 and 0.8.0 also stored
/// files of the task's home in it, in `TreePath.taskHome`; only those have a size.
package struct OutputMarks: Hashable, Sendable {
    /// The deleted input paths, topmost only.
    package var deleted: Set<TreePath> = []
    /// The files, links and empty folders among the outputs that are unchanged from the inputs.
    package var unchanged: Set<TreePath> = []
    /// Outputs that the task did not write: a parent task's files, or inputs with a new mode or
    /// time.
    ///
    /// They count as results, but a version that another chunk or rank wrote takes precedence.
    package var carried: Set<TreePath> = []
    /// The input files among the outputs (`carried`) that the task rewrote with identical content;
    /// empty if there are more than `rewrittenMax`.
    package var rewritten: Set<TreePath> = []
    /// The files that hold Git's `HEAD`, a branch or the stash, if the task or a parent has changed them.
    ///
    /// They are listed even if `--download` keeps them out of the outputs.
    package var git: Set<TreePath> = []
    /// The names that the task asked for in its home and did not find, relative to that home.
    ///
    /// `FOLDER/*` stands for a listing of the folder.
    package var looked: Set<TreePath> = []
    /// Whether the outputs also have all that the earlier members or runs of a sequence have left.
    package var isOfSequence = false
    /// The non-empty files of the task's home that the marks' tree holds.
    package private(set) var unnamed: [TreePath] = []

    /// The cause of the API's remark on `unnamed` files; the remark is derived, and never stored.
    package static let unnamedCause = "home_waiting"
    /// The most paths that are marked as `rewritten`.
    package static let rewrittenMax = 10_000
    private static let deletedFolder = TreePath(unchecked: Array("deleted".utf8))
    private static let unchangedFolder = TreePath(unchecked: Array("unchanged".utf8))
    private static let carriedFolder = TreePath(unchecked: Array("carried".utf8))
    private static let rewrittenFolder = TreePath(unchecked: Array("rewritten".utf8))
    private static let gitFolder = TreePath(unchecked: Array("git".utf8))
    private static let lookedFolder = TreePath(unchecked: Array("looked".utf8))
    private static let sequenceFile = TreePath(unchecked: Array("sequence".utf8))

    package init() {}

    /// Reads stored marks, skipping kinds of mark that a later release added.
    package init(_ tree: BlobDigest, from source: some BlobSource) throws {
        try TreeManifest(root: tree, from: source).forEachEntry(from: source) { entry in
            guard entry.kind == .file else { return }
            if entry.sizeBytes > 0, TreePath.taskHome.contains(entry.path) {
                unnamed.append(entry.path)
            }
            if entry.path == Self.sequenceFile { isOfSequence = true }
            if let path = entry.path.relative(to: Self.deletedFolder) { deleted.insert(path) }
            if let path = entry.path.relative(to: Self.unchangedFolder) { unchanged.insert(path) }
            if let path = entry.path.relative(to: Self.carriedFolder) { carried.insert(path) }
            if let path = entry.path.relative(to: Self.rewrittenFolder) { rewritten.insert(path) }
            if let path = entry.path.relative(to: Self.gitFolder) { git.insert(path) }
            if let path = entry.path.relative(to: Self.lookedFolder) { looked.insert(path) }
        }
    }

    /// Whether no path is marked, so that no marks need to be stored.
    package var isEmpty: Bool {
        deleted.isEmpty && unchanged.isEmpty && carried.isEmpty && looked.isEmpty && git.isEmpty
            && !isOfSequence
    }

    /// Whether the task itself wrote this output's content.
    package func isMade(_ path: TreePath) -> Bool {
        !unchanged.contains(path) && !carried.contains(path)
    }

    /// The unchanged entries and all their parent folders.
    var unchangedWithFolders: Set<TreePath> {
        var paths: Set<TreePath> = []
        for var path in unchanged {
            while !path.isRoot, paths.insert(path).inserted { path = path.parent }
        }
        return paths
    }

    /// Stores the marks as a tree; equal marks give the same tree on every node.
    package func write(into sink: some BlobSink) throws -> FileTree {
        var listing = FileListing()
        let kinds = [
            (Self.deletedFolder, deleted), (Self.unchangedFolder, unchanged),
            (Self.carriedFolder, carried), (Self.rewrittenFolder, rewritten),
            (Self.lookedFolder, looked), (Self.gitFolder, git),
        ]
        let files = kinds.flatMap { folder, paths in paths.map { folder.appending($0.bytes[...]) } }
        for path in files + (isOfSequence ? [Self.sequenceFile] : [])
        where TreePath.isValid(path.bytes) {
            listing.items[path] = FileListing.Item(
                entry: TreeEntry(path: path, kind: .file, mode: 0o644, modifiedNanoseconds: 0))
        }
        return try listing.write(into: sink)
    }
}

extension TreePath {
    /// This path relative to a non-root folder; `nil` unless it is below that folder.
    func relative(to folder: TreePath) -> TreePath? {
        guard folder.contains(self) else { return nil }
        return TreePath(valid: Array(bytes.dropFirst(folder.bytes.count + 1)))
    }
}
