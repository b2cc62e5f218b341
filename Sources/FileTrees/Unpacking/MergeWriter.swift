import CShims
import Glibc

/// Writes a tree into a folder that holds a user's files, and loses none of them.
///
/// A file is written under a temporary name. Only when it is complete is the local one looked at, so an
/// edit during a long download is noticed.
final class MergeWriter {
    private let options: MergeOptions
    private var destination: MergeDestination
    private let cache: CacheUpdate?
    private var folders: FolderStack?
    private var current: NewEntry?
    private var result = MergeResult()

    /// How many names beside a local entry are tried.
    private static let besideCountMax = 10_000

    init(destination: String, options: MergeOptions) {
        self.options = options
        self.destination = MergeDestination(destination, subpath: options.subpath)
        cache = options.subpath.isRoot ? options.cache.map(CacheUpdate.init) : nil
    }

    func write(_ piece: TreeReader.Piece) throws(FileTreeError) {
        switch piece {
        case .entry(let entry):
            if options.takesContent, entry.kind == .folder, entry.path == options.subpath {
                destination = MergeDestination(destination.path, subpath: .root)
                return
            }
            try placeCurrent()
            cache?.begin(entry)
            let folders = try openFolders()
            let parent = try folders.parent(of: entry.path)
            if entry.kind == .folder {
                folders.push(try folder(for: entry, in: parent))
            } else {
                current = try NewEntry(entry, in: parent, named: .temporary())
            }
        case .content(let bytes, let extent):
            try current?.write(bytes)
            cache?.add(extent)
        }
    }

    func finish() throws(FileTreeError) -> MergeResult {
        try placeCurrent()
        try openFolders().closeAll()
        cache?.commit()
        return result
    }

    private func openFolders() throws(FileTreeError) -> FolderStack {
        if let folders { return folders }
        let opened = FolderStack(try destination.open())
        folders = opened
        return opened
    }

    private func localName(of entry: TreeEntry) -> [UInt8] {
        entry.path == options.subpath ? destination.name : entry.path.name
    }

    // MARK: Folders

    private func folder(
        for entry: TreeEntry, in parent: OutputFolder
    ) throws(FileTreeError) -> OutputFolder {
        let name = localName(of: entry)
        if let created = try parent.create(entry, named: name) { return created }
        if parent.file.status(of: FileName(name))?.kind == .folder {
            return try parent.open(entry, named: name)
        }
        for other in namesBeside(name) {
            guard let created = try parent.create(entry, named: other) else { continue }
            report(.differentKind, name, savedAs: other, in: parent)
            return created
        }
        throw noFreeName(beside: name, in: parent)
    }

    // MARK: Files and links

    private func placeCurrent() throws(FileTreeError) {
        guard let new = current.take() else { return }
        let name = localName(of: new.entry)
        let target = FileName(name)
        let local = new.folder.file.status(of: target)
        if let local, local.kind != new.entry.kind {
            return try placeBeside(new, name, .differentKind)
        }
        if let local, !mayReplace(local) {
            guard new.isIdentical(to: target, status: local) else {
                return try placeBeside(new, name, .changedLocally)
            }
            result.identicalCount += 1
            return
        }
        try new.complete()
        // Closing can take long on a network file system, so look again.
        let isAsSeen = local == nil || options.force || new.folder.file.status(of: target) == local
        guard isAsSeen, try rename(new, to: name, replaces: local != nil) else {
            return try renameBeside(new, name, .changedLocally)
        }
        if let cache, let status = new.folder.file.status(of: target) {
            cache.replace(with: status)
        }
    }

    private func mayReplace(_ local: FileStatus) -> Bool {
        if options.force { return true }
        guard let since = options.unchangedSinceNanoseconds else { return false }
        // A coarse timestamp is rounded down, so the change may have been later than it says.
        return local.changedNanoseconds <= since
            - FileClock.resolution(of: local.changedNanoseconds)
            && cache?.recorded?.status ?? local == local
    }

    /// Puts the entry beside the local one, unless an earlier merge has already done so.
    private func placeBeside(
        _ new: NewEntry, _ name: [UInt8], _ reason: MergeConflict.Reason
    ) throws(FileTreeError) {
        for other in namesBeside(name) {
            guard let status = new.folder.file.status(of: FileName(other)) else { break }
            if new.isIdentical(to: FileName(other), status: status) {
                return report(reason, name, savedAs: other, in: new.folder)
            }
        }
        try new.complete()
        try renameBeside(new, name, reason)
    }

    private func renameBeside(
        _ new: NewEntry, _ name: [UInt8], _ reason: MergeConflict.Reason
    ) throws(FileTreeError) {
        for other in namesBeside(name) where try rename(new, to: other, replaces: false) {
            return report(reason, name, savedAs: other, in: new.folder)
        }
        throw noFreeName(beside: name, in: new.folder)
    }

    /// Gives the entry its name; `false` if that is taken and may not be replaced.
    private func rename(
        _ new: NewEntry, to name: [UInt8], replaces: Bool
    ) throws(FileTreeError) -> Bool {
        let (folder, target) = (new.folder.descriptor, FileName(name))
        let outcome =
            replaces
            ? renameat(folder, new.name.text, folder, target.text)
            : magpie_rename_new(folder, new.name.text, target.text)
        guard outcome == 0 else {
            if errno == EEXIST { return false }
            throw .system("write", new.folder.localPath(of: name))
        }
        new.keep()
        result.writtenCount += 1
        return true
    }

    // MARK: Conflicts

    private func namesBeside(_ name: [UInt8]) -> some Sequence<[UInt8]> {
        let suffix = options.conflictSuffix.utf8.prefix(128).filter { $0 != .slash && $0 != 0 }
        return (1...Self.besideCountMax).lazy.map { number in
            let ending = suffix + (number == 1 && !suffix.isEmpty ? "" : ".\(number)").utf8
            return name.prefix(TreeLimits.nameSizeBytesMax - ending.count) + ending
        }
    }

    private func report(
        _ reason: MergeConflict.Reason, _ name: [UInt8], savedAs other: [UInt8],
        in folder: OutputFolder
    ) {
        result.conflictCount += 1
        options.conflict(
            MergeConflict(
                path: folder.localPath(of: name), savedAs: folder.localPath(of: other),
                reason: reason))
    }

    private func noFreeName(beside name: [UInt8], in folder: OutputFolder) -> FileTreeError {
        FileTreeError(
            .limit,
            "\(FileTreeError.quoted(folder.localPath(of: name))) already has "
                + "\(Self.besideCountMax) other versions beside it; remove some")
    }
}

/// Where a merge writes, by the rules of `cp`.
private struct MergeDestination {
    let path: String
    private let folder: String
    /// The local name of the selected entry.
    let name: [UInt8]

    init(_ path: String, subpath: TreePath) {
        self.path = path
        let bytes = Array(path.utf8)
        let start = bytes.lastIndex(of: .slash).map { $0 + 1 } ?? 0
        let kind = OpenFile.workingDirectory.status(of: FileName(path), follows: true)?.kind
        if subpath.isRoot || kind == .folder || !TreePath.isValid(Array(bytes[start...])) {
            (folder, name) = (path, subpath.name)
        } else {
            folder = start == 0 ? "." : String(decoding: bytes[..<start], as: UTF8.self)
            name = Array(bytes[start...])
        }
    }

    /// Opens the folder, creating it and its parents if needed.
    func open() throws(FileTreeError) -> OutputFolder {
        let bytes = Array(folder.utf8) + [.slash]
        for end in bytes.indices.dropFirst() where bytes[end] == .slash {
            let path = FileName(bytes[..<end])
            guard access(path.text, F_OK) == 0 || mkdir(path.text, 0o777) == 0 || errno == EEXIST
            else { throw .system("create", String(decoding: bytes[..<end], as: UTF8.self)) }
        }
        return try .destination(folder)
    }
}
