import Glibc

/// A local entry that a walk has found.
struct WalkItem {
    var path: TreePath
    var status: FileStatus
    var device: dev_t
    /// The folder against which `name` is resolved.
    var folder: OpenFile
    var name: FileName
    /// Whether `name` may be a link to the entry, which holds only for a source itself.
    var follows: Bool
    var source: PackSource

    /// The path by which the user knows it.
    var localPath: String {
        let below = path.bytes.dropFirst(source.destination.bytes.count).drop { $0 == .slash }
        if below.isEmpty { return source.path }
        let separator = source.path.utf8.last == .slash ? "" : "/"
        return source.path + separator + String(decoding: below, as: UTF8.self)
    }

    /// Handles a failed system call: returns if the entry was removed or replaced and that is tolerated.
    func tolerateChange(_ isTolerated: Bool) throws(FileTreeError) {
        guard [ENOENT, ELOOP, ENOTDIR, ENXIO, EINVAL].contains(errno) else {
            throw .system("read", localPath)
        }
        guard isTolerated else { throw .changed(localPath) }
    }
}

/// Walks one source in the order of `TreePath`.
///
/// Every step is relative to an open folder and follows no link, so the walk stays inside the source
/// whatever is renamed meanwhile.
final class SourceWalker {
    private struct Level {
        let item: WalkItem
        let folder: OpenFile
        var listing: FolderListing
        var rules: IgnoreRules?
    }

    /// The entry that the walk is at; `nil` at the end.
    private(set) var current: WalkItem?
    private var levels: [Level] = []
    private let isUntrusted: Bool

    init(_ source: PackSource, isUntrusted: Bool) throws(FileTreeError) {
        self.isUntrusted = isUntrusted
        let (folder, name) = (OpenFile.workingDirectory, FileName(source.path))
        guard let raw = folder.rawStatus(of: name, follows: !isUntrusted) else {
            throw .system("read", source.path)
        }
        let status = FileStatus(raw)
        guard status.kind == .folder || (status.kind != nil && !source.destination.isRoot) else {
            let wanted = status.kind == nil ? "a regular file or a folder" : "a folder"
            throw FileTreeError(
                .invalidPath, "\(FileTreeError.quoted(source.path)) is not \(wanted)")
        }
        current = WalkItem(
            path: source.destination, status: status, device: raw.st_dev, folder: folder,
            name: name, follows: !isUntrusted, source: source)
    }

    /// Moves to the next entry, which is inside the current one if `descends` and that is a folder.
    func advance(descends: Bool) throws(FileTreeError) {
        if descends, let current, current.status.kind == .folder { try enter(current) }
        current = nil
        while current == nil, !levels.isEmpty {
            if let name = levels[levels.count - 1].listing.next() {
                current = try item(named: name)
            } else {
                levels.removeLast()
            }
        }
    }

    private func enter(_ item: WalkItem) throws(FileTreeError) {
        let room = Int(TreeLimits.entryCountMax) - levels.reduce(0) { $0 + $1.listing.count }
        guard let folder = item.folder.openFolder(item.name, follows: item.follows),
            let listing = FolderListing(folder, countMax: room)
        else { return try item.tolerateChange(isUntrusted) }
        guard listing.count <= room else {
            throw .tooManyEntries(max: TreeLimits.entryCountMax, at: item.localPath)
        }
        var rules = levels.last?.rules
        rules?.enter(item.path.name[...])
        if levels.isEmpty, item.source.usesIgnoreRules {
            rules = try IgnoreRules(above: item.source.path)
        }
        try rules?.load(in: folder, path: item.localPath)
        levels.append(Level(item: item, folder: folder, listing: listing, rules: rules))
    }

    /// An entry of the innermost folder; `nil` if it is ignored or has vanished.
    private func item(named name: ArraySlice<UInt8>) throws(FileTreeError) -> WalkItem? {
        let last = levels.count - 1
        var item = levels[last].item
        item.path = item.path.appending(name)
        item.folder = levels[last].folder
        item.name = FileName(name)
        item.follows = false
        let raw = item.folder.rawStatus(of: item.name)
        let cause = errno
        if let raw { (item.status, item.device) = (FileStatus(raw), raw.st_dev) }
        let isFolder = raw != nil && item.status.kind == .folder
        if levels[last].rules?.ignores(name, isFolder: isFolder) == true { return nil }
        guard raw == nil else { return item }
        errno = cause
        try item.tolerateChange(isUntrusted)
        return nil
    }
}

extension FileTreeError {
    static func tooManyEntries(max: UInt64, at path: String) -> FileTreeError {
        FileTreeError(
            .limit,
            "too many files: the limit of \(max) files, folders and links is reached at "
                + "\(quoted(path)); leave some out or put them in an archive")
    }
}
