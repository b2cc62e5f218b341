import Glibc

/// Writes a tree on top of other trees, in a folder that nobody else uses yet.
///
/// Existing entries stay. Folders are merged, and equal files count as one. A database's journal
/// file is renamed or left out together with the database.
final class LayerWriter {
    private let folders: FolderStack
    private let owner: FileOwner?
    private let suffix: String?
    private let separate: Set<TreePath>
    private let order: ChangeOrder
    private let clashed: (TreePath) -> Void
    private var current: (new: NewEntry, isNameTaken: Bool)?
    /// The folder whose whole subtree is being skipped.
    private var skipped: TreePath?
    /// The new name of each file whose name was taken; empty if the file was left out.
    private var otherNames: [TreePath: [UInt8]] = [:]

    /// How many alternative names are tried per entry.
    private static let besideCountMax = 10_000

    /// Creates a writer that unpacks one tree into a folder that may already hold others.
    ///
    /// - Parameters:
    ///   - folder: The destination.
    ///   - owner: Who owns the entries.
    ///   - suffix: What is added to a name that is taken; without one, the entry is left out.
    ///   - separate: The folders that get the suffix too, instead of being merged.
    ///   - order: Notes the entries of all trees.
    ///   - clashed: Called with the new path of a renamed entry, or the path of one left out.
    /// - Throws: `FileTreeError` if the folder cannot be opened.
    init(
        folder: String, owner: FileOwner?, suffix: String?, separate: Set<TreePath> = [],
        order: ChangeOrder,
        clashed: @escaping (TreePath) -> Void
    ) throws(FileTreeError) {
        folders = FolderStack(try .destination(folder))
        self.owner = owner
        self.suffix = suffix
        self.separate = separate
        self.order = order
        self.clashed = clashed
    }

    func write(_ piece: TreeReader.Piece) throws(FileTreeError) {
        switch piece {
        case .entry(let entry): try begin(entry)
        case .content(let bytes, _): try current?.new.write(bytes)
        }
    }

    /// Writes a file with other content than its tree has.
    func write(_ entry: TreeEntry, content: [UInt8]) throws(FileTreeError) {
        try begin(entry)
        try current?.new.write(content[...])
    }

    func finish() throws(FileTreeError) {
        try placeCurrent()
        try folders.closeAll()
    }

    private func begin(_ entry: TreeEntry) throws(FileTreeError) {
        try placeCurrent()
        guard skipped?.contains(entry.path) != true else { return }
        let parent = try folders.parent(of: entry.path)
        guard entry.kind != .folder else { return try enter(entry, in: parent) }
        var name = FileName(entry.path.name)
        if let database = entry.path.database, let other = otherNames[database] {
            let following = other + entry.path.bytes.dropFirst(database.bytes.count)
            guard !other.isEmpty, following.count <= TreeLimits.nameSizeBytesMax,
                parent.file.status(of: FileName(following)) == nil
            else { return clashed(entry.path) }
            name = FileName(following)
            clashed(entry.path.parent.appending(following[...]))
        }
        let isTaken = parent.file.status(of: name) != nil
        current = (try NewEntry(entry, in: parent, named: isTaken ? .temporary() : name), isTaken)
    }

    private func enter(_ entry: TreeEntry, in parent: OutputFolder) throws(FileTreeError) {
        let name = entry.path.name
        if parent.file.status(of: FileName(name))?.kind == .folder, !separate.contains(entry.path) {
            return folders.push(try parent.open(entry, named: name))
        }
        for other in names(for: name) {
            guard let folder = try parent.create(entry, named: other, owner: owner) else {
                continue
            }
            order.note(entry, named: other, in: parent)
            if other != name { clashed(entry.path.parent.appending(other[...])) }
            return folders.push(folder)
        }
        try leaveOut(entry, in: parent)
    }

    private func placeCurrent() throws(FileTreeError) {
        guard let (new, isNameTaken) = current.take() else { return }
        guard isNameTaken else {
            try new.complete(owner: owner)
            order.note(new.entry, named: new.entry.path.name, in: new.folder)
            return new.keep()
        }
        let (path, parent) = (new.entry.path, new.folder)
        for other in names(for: path.name) {
            let name = FileName(other)
            if other != path.name { otherNames[path] = other }
            if let status = parent.file.status(of: name) {
                if try new.isIdentical(to: name, status: status) { return }
                continue
            }
            try new.complete(owner: owner)
            guard renameat(parent.descriptor, new.name.text, parent.descriptor, name.text) == 0
            else { throw .system("write", parent.localPath(of: other)) }
            new.keep()
            return clashed(path.parent.appending(other[...]))
        }
        otherNames[path] = []
        try leaveOut(new.entry, in: parent)
    }

    /// The names to try for an entry: its own, then suffixed ones, as in a merge.
    private func names(for name: [UInt8]) -> some Sequence<[UInt8]> {
        (0...(suffix == nil ? 0 : Self.besideCountMax)).lazy.map { [suffix] number -> [UInt8] in
            guard number > 0, let suffix else { return name }
            let ending = Array((number == 1 ? suffix : "\(suffix).\(number)").utf8)
            return Array(name.prefix(TreeLimits.nameSizeBytesMax - ending.count)) + ending
        }
    }

    private func leaveOut(_ entry: TreeEntry, in parent: OutputFolder) throws(FileTreeError) {
        guard suffix == nil else {
            throw FileTreeError(
                .limit,
                "\(FileTreeError.quoted(parent.localPath(of: entry.path.name))) has more than "
                    + "\(Self.besideCountMax) versions; give the files their own names")
        }
        skipped = entry.path
        clashed(entry.path)
    }
}
