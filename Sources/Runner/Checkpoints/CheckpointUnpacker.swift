import FileTrees
import Glibc
import Model

/// Unpacks a checkpoint into a `/work` that no program is using, without following symlinks.
///
/// `--checkpoint` folders are replaced whole. Other files are laid over the existing ones.
struct CheckpointUnpacker {
    private let scope: CheckpointScope
    private let work: WorkFolder
    private let options: UnpackOptions

    init(_ scope: CheckpointScope, into work: WorkFolder, options: UnpackOptions = UnpackOptions())
    {
        (self.scope, self.work, self.options) = (scope, work, options)
    }

    /// Unpacks the checkpoint that an attempt starts from; returns notes for the user.
    func restore(_ tree: BlobDigest, from blobs: BlobStore, admit: (TreeProgress) throws -> Void)
        throws -> [String]
    {
        try admit(TreeProgress(try TreeManifest(root: tree, from: blobs.reader(of: tree)).tree))
        let clauses = try unpack(tree, from: blobs)
        guard
            try scope.coversWork || FolderSurvey(of: scope.paths, in: work.root).finding == .folder
        else { throw FileTreeError(.damaged, "the checkpoint has no folder \(scope.paths[0])") }
        return clauses
    }

    /// Unpacks a checkpoint; returns notes on replaced inputs and missing ignored files.
    @discardableResult
    func unpack(_ tree: BlobDigest, from blobs: BlobStore) throws -> [String] {
        let reader = try blobs.reader(of: tree)
        let manifest = try TreeManifest(root: tree, from: reader)
        var replaced = PathTally()
        var marks = CheckpointMarks()
        try work.edit { top in
            let unpacker = LayeredUnpacker(into: top, options: options)
            defer { unpacker.orderTimes() }
            guard scope.coversWork else {
                for path in scope.wholePaths {
                    try clear(path, in: top, &replaced)
                    try unpacker.add(manifest, below: path, suffix: nil, from: ReadAhead(reader))
                }
                return
            }
            marks = try CheckpointMarks(in: manifest, from: reader)
            try Self.remove(marks.deleted, in: top)
            try manifest.forEachEntry(from: reader) { try makeRoom(for: $0, in: top, &replaced) }
            try unpacker.add(
                manifest, omitting: [CheckpointMarks.folder], suffix: nil, from: ReadAhead(reader))
            if let kept = unpacker.displaced.text {
                throw FileTreeError(.limit, "the checkpoint cannot replace \(kept)")
            }
        }
        return [
            replaced.text.map { "the checkpoint replaced \($0) of the inputs" },
            marks.ignoredText.map {
                "the checkpoint lacks the ignored \($0); to keep such files, add a ! rule to "
                    + ".magpieignore"
            },
        ].compactMap { $0 }
    }

    /// Removes paths below `top`, without following symlinks.
    static func remove(_ paths: [TreePath], in top: String) throws {
        for path in paths where end(of: path, in: top).isReached {
            try Tree.remove(place(of: path, in: top))
        }
    }

    /// Removes a `--checkpoint` folder, or a file or symlink that blocks its path.
    private func clear(_ path: TreePath, in top: String, _ replaced: inout PathTally) throws {
        let before = try FolderSurvey(of: [path], in: top)
        if before.hasFiles || before.finding == .notFolder { replaced.add(path) }
        try Tree.remove(Self.end(of: path, in: top).place)
    }

    /// Removes whatever exists at the path where `entry` will be unpacked.
    ///
    /// Entries are sorted, so any symlink among the path's ancestors has already been removed.
    private func makeRoom(for entry: TreeEntry, in top: String, _ replaced: inout PathTally) throws
    {
        guard !CheckpointMarks.folder.contains(entry.path) else { return }
        if scope.wholePaths.contains(entry.path) {
            return try clear(entry.path, in: top, &replaced)
        }
        let place = Self.place(of: entry.path, in: top)
        guard let mode = Self.mode(of: place) else { return }
        guard entry.kind == .folder, mode & S_IFMT == S_IFDIR else { return try Tree.remove(place) }
        guard mode & 0o1777 == entry.mode || chmod(FileName(place).text, entry.mode) == 0
        else { throw Files.failure("set the mode of", "\(entry.path)") }
    }

    /// Resolves `path` under `top`, stopping at the first ancestor that is not a directory.
    private static func end(of path: TreePath, in top: String) -> (place: [UInt8], isReached: Bool)
    {
        let whole = place(of: path, in: top)
        for index in whole.indices.suffix(path.bytes.count) where whole[index] == slash {
            let above = Array(whole[..<index])
            guard mode(of: above).map({ $0 & S_IFMT }) == S_IFDIR else { return (above, false) }
        }
        return (whole, true)
    }

    private static let slash = UInt8(ascii: "/")

    /// The path under `top`, as bytes, since a name need not be valid UTF-8.
    private static func place(of path: TreePath, in top: String) -> [UInt8] {
        Array(top.utf8) + [slash] + path.bytes
    }

    private static func mode(of place: [UInt8]) -> mode_t? {
        Descriptor.workingDirectory.rawStatus(of: FileName(place))?.st_mode
    }

}
