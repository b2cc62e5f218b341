import Glibc

/// The local paths to which a merge writes, chosen by the same rules as `cp`.
struct MergeDestination {
    /// The local folder into which the requested file or folder is written.
    private(set) var folder: String
    private let path: String
    private let subpath: TreePath
    /// The local name of the file or folder being downloaded; empty if a folder's contents are
    /// written directly into `folder`.
    private var name: [UInt8]
    /// The local folder into which the downloaded folder's contents are written.
    private let contentPath: [UInt8]
    private let separateFolders: [TreePath: String]
    private let backups: (folder: String, names: [String])?

    init(_ path: String, _ scope: MergeScope) {
        (self.path, subpath) = (path, scope.subpath)
        (separateFolders, backups) = (scope.separateFolders, scope.backups)
        let bytes = Array(path.utf8)
        let start = bytes.lastIndex(of: .slash).map { $0 + 1 } ?? 0
        let kind = Descriptor.workingDirectory.status(of: FileName(path), follows: true)?.kind
        if subpath.isRoot || kind == .folder || !TreePath.isValid(Array(bytes[start...])) {
            (folder, name) = (path, scope.name ?? subpath.name)
        } else {
            folder = start == 0 ? "." : String(decoding: bytes[..<start], as: UTF8.self)
            name = Array(bytes[start...])
        }
        let isDirect = subpath.isRoot || scope.takesContent || folder != path
        contentPath = isDirect ? bytes : Self.joined(bytes, name[...])
    }

    /// Writes only the selected folder's content, not the folder itself.
    mutating func takeContent() {
        (folder, name) = (path, [])
    }

    /// The local name of an entry.
    func name(of entry: TreePath) -> [UInt8] {
        guard !isTop(entry) else { return name + entry.bytes.dropFirst(subpath.bytes.count) }
        return separateFolders[entry].map { entry.name + $0.utf8 } ?? entry.name
    }

    /// An entry's path components relative to `folder`.
    func names(of entry: TreePath) -> [ArraySlice<UInt8>] {
        guard !isTop(entry) else { return [name(of: entry)[...]] }
        return (name.isEmpty ? [] : [name[...]]) + names(below: entry)
    }

    /// The local path of an entry inside the folder that is being downloaded.
    func localPath(below entry: TreePath) -> [UInt8] {
        names(below: entry).reduce(contentPath, Self.joined)
    }

    /// The local path of a file.
    func localPath(ofFile entry: TreePath) -> [UInt8] {
        isTop(entry)
            ? Self.joined(Array(folder.utf8), name(of: entry)[...]) : localPath(below: entry)
    }

    /// Where the old version of an entry's local file is backed up.
    func backup(of entry: TreePath) -> ReplacedFiles.Place {
        let above = backups?.names.map { ArraySlice($0.utf8) } ?? []
        return ReplacedFiles.Place(
            folder: backups?.folder ?? folder, names: above + names(of: entry))
    }

    /// Opens the folder, creating it and its parents if needed.
    func open(_ journal: ChangeJournal) throws(FileTreeError) -> OutputFolder {
        let bytes = Array(folder.utf8) + [.slash]
        for end in bytes.indices.dropFirst() where bytes[end] == .slash {
            let path = FileName(bytes[..<end])
            guard access(path.text, F_OK) != 0 else { continue }
            if mkdir(path.text, 0o777) == 0 {
                journal.noteCreated(try LocalFile(at: Array(bytes[..<end])), round: nil)
            } else if errno != EEXIST {
                throw .system("create", String(decoding: bytes[..<end], as: UTF8.self))
            }
        }
        return try .destination(folder)
    }

    /// An entry's local path components, relative to the folder that is being downloaded.
    private func names(below entry: TreePath) -> ArraySlice<ArraySlice<UInt8>> {
        var names = entry.names
        for (folder, suffix) in separateFolders where folder.contains(entry) {
            names[folder.names.count - 1] += suffix.utf8
        }
        return names.dropFirst(subpath.names.count)
    }

    /// Whether an entry is the requested `subpath` itself, or a database journal beside it.
    private func isTop(_ entry: TreePath) -> Bool { entry == subpath || !subpath.contains(entry) }

    private static func joined(_ path: [UInt8], _ name: ArraySlice<UInt8>) -> [UInt8] {
        path.last == .slash ? path + name : path + [.slash] + name
    }
}

extension MergeScope {
    /// Whether the entries get their own paths below the folder `top`; both paths are real ones.
    package func isInPlace(in destination: String, below top: String) -> Bool {
        localPath(of: subpath, in: destination).split(separator: .slash) == Array(top.utf8).split(
            separator: .slash) + subpath.names
    }

    /// The local path that an entry below `subpath` gets in a destination.
    package func localPath(of entry: TreePath, in destination: String) -> [UInt8] {
        MergeDestination(destination, self).localPath(below: entry)
    }
}
