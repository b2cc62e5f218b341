import Glibc

/// A local entry that a walk has found.
struct WalkItem {
    var path: TreePath
    var status: FileStatus
    var device: dev_t
    /// The folder against which `name` is resolved.
    var folder: Descriptor
    var name: FileName
    /// Whether to follow `name` if it is a symlink; true only for a source's root, or for a link
    /// whose target is not otherwise uploaded.
    var follows: Bool
    fileprivate var shared: SharedSource
    /// Whether the entry is Git-ignored but sent with a project.
    var isIgnored = false
    /// Whether this is a folder that is sent without its content.
    var isEmptied = false
    /// The innermost Git folder above the entry; set only with `PackSource.omitsGitSecrets`.
    var repository: TreePath?

    var source: PackSource { shared.value }

    /// The entry's local path, for messages.
    var localPath: String { String(decoding: localBytes, as: UTF8.self) }

    var localBytes: [UInt8] {
        let below = path.bytes.dropFirst(source.destination.bytes.count).drop { $0 == .slash }
        let needsSlash = !below.isEmpty && source.path.utf8.last != .slash
        return Array(source.path.utf8) + (needsSlash ? [.slash] : []) + below
    }

    /// Whether a link must be dereferenced, because the receiver would lack its target.
    fileprivate var leadsElsewhere: Bool {
        guard let kept = source.keptLinkTargets, let end = GitFolder.resolved(localBytes)
        else { return false }
        let target = end.split(separator: .slash)
        let places = kept.lazy.map { Array($0.utf8).split(separator: .slash) }
        guard !places.contains(where: { target.starts(with: $0) || $0.starts(with: target) })
        else { return false }
        // A link to one of its own ancestors would loop.
        let own = GitFolder.resolved(Array(localBytes.dropLast(path.name.count))) ?? end
        return !own.split(separator: .slash).starts(with: target)
    }

    /// Removes the credentials from an entry of `repository`; returns whether the entry is packed.
    fileprivate mutating func removeGitSecrets() -> Bool {
        guard let repository else { return true }
        guard path.parent == repository else {
            return path != repository.appending(Array("annex/creds".utf8)[...])
        }
        if GitSecrets.configNames.contains(path.name), status.kind == .file {
            var source = source
            let content = GitSecrets.removed(from: GitFolder.text(at: localBytes) ?? [])
            (source.content, status.sizeBytes) = (content, UInt64(content.count))
            shared = SharedSource(source)
        }
        // `modules` and `worktrees` hold more Git folders, to which the same rule applies.
        let name = String(decoding: path.name, as: UTF8.self)
        return GitSecrets.isNeeded(name) || ["modules", "worktrees"].contains(name)
    }

    /// Handles a failed read of an entry: throws, unless the entry was removed or replaced and
    /// `isTolerated` is set.
    ///
    /// The removal of an entry that the user did not explicitly request is always tolerated.
    func tolerateChange(_ isTolerated: Bool) throws(FileTreeError) {
        guard [ENOENT, ELOOP, ENOTDIR, ENXIO, EINVAL].contains(errno) else {
            throw .system("read", localPath)
        }
        guard isTolerated || (errno == ENOENT && !follows) else { throw .changed(localPath) }
    }
}

/// Makes a `WalkItem` cheap to copy.
private final class SharedSource {
    let value: PackSource

    init(_ value: PackSource) {
        self.value = value
    }
}

/// Walks one source in the order of `TreePath`.
///
/// Every step is relative to an open folder and follows no link, so no concurrent rename can lead
/// out of the source. Links are followed only with `PackSource.keptLinkTargets`.
final class SourceWalker {
    private struct Level {
        let item: WalkItem
        let folder: Descriptor
        var listing: FolderListing
        var rules: IgnoreRules?
        /// Whether the walk has emitted this folder.
        ///
        /// A folder that is only searched for matches is emitted when the first match is found in
        /// it.
        var isYielded: Bool
        var ahead = StatusBatch()

        mutating func next(looksAhead: Bool) -> (name: ArraySlice<UInt8>, status: stat?)? {
            guard looksAhead else { return listing.next().map { ($0, nil) } }
            if let entry = ahead.next() { return entry }
            ahead = StatusBatch(from: &listing, in: folder)
            return ahead.next()
        }
    }

    /// The Python wheel's folder of binaries; not uploaded, since a task uses its node's `client`.
    private static let wheelPrograms = Array("magpie_cluster.programs".utf8)

    /// The entry that the walk is at; `nil` at the end.
    private(set) var current: WalkItem?
    private var levels: [Level] = []
    /// The next entry, held back until its parent folders have been yielded.
    private var found: WalkItem?
    private let isUntrusted: Bool
    private let changes: OverlayChanges?

    init(_ source: PackSource, isUntrusted: Bool, changes: OverlayChanges?) throws(FileTreeError) {
        self.changes = changes
        self.isUntrusted = isUntrusted
        let (folder, name) = (Descriptor.workingDirectory, FileName(source.path))
        let follows = !isUntrusted && source.linkTarget == nil
        guard let raw = folder.rawStatus(of: name, follows: follows) else {
            throw .system("read", source.path)
        }
        var status = FileStatus(raw)
        if let content = source.content {
            (status.kind, status.mode, status.sizeBytes) = (.file, 0o644, UInt64(content.count))
        }
        guard status.kind == .folder || (status.kind != nil && !source.destination.isRoot) else {
            let wanted = status.kind == nil ? "a regular file or a folder" : "a folder"
            throw FileTreeError(
                .invalidPath, "\(FileTreeError.quoted(source.path)) is not \(wanted)")
        }
        current = WalkItem(
            path: source.destination, status: status, device: raw.st_dev, folder: folder,
            name: name, follows: follows, shared: SharedSource(source),
            isIgnored: source.isIgnored)
    }

    /// Moves to the next entry; enters the current one if it is a folder and `descends` is set.
    func advance(descends: Bool) throws(FileTreeError) {
        if let current, current.status.kind == .folder {
            if found == nil {
                if descends, !current.isEmptied { try enter(current, isYielded: true) }
            } else if !descends, let index = levels.lastIndex(where: \.isYielded) {
                levels.removeSubrange(index...)
                found = nil
            }
        }
        while found == nil, !levels.isEmpty {
            if let (name, status) = levels[levels.count - 1].next(looksAhead: !isUntrusted) {
                try visit(name, status: status)
            } else {
                levels.removeLast()
            }
        }
        if levels.last?.isYielded == false, let index = levels.firstIndex(where: { !$0.isYielded })
        {
            levels[index].isYielded = true
            current = levels[index].item
        } else {
            current = found.take()
        }
    }

    private func enter(_ item: WalkItem, isYielded: Bool) throws(FileTreeError) {
        let room = Int(item.source.entryCountMax) - levels.reduce(0) { $0 + $1.listing.count }
        guard let folder = item.folder.openFolder(item.name, follows: item.follows),
            let listing = FolderListing(changes?.listing(of: item.path) ?? folder, countMax: room)
        else {
            guard !isYielded, errno == EACCES else { return try item.tolerateChange(isUntrusted) }
            item.source.ignoreContext?.warn(
                "cannot search \(FileTreeError.quoted(item.localPath)) for what a ! rule includes: "
                    + "permission denied; if nothing in it is needed, add it to .magpieignore")
            return
        }
        guard listing.count <= room else {
            throw .tooManyEntries(max: item.source.entryCountMax, at: item.localPath)
        }
        var item = item
        if item.source.omitsGitSecrets, GitSecrets.isRepository(folder, named: item.path.name) {
            item.repository = item.path
        }
        var rules = levels.last?.rules
        try rules?.enter(item.path.name[...])
        if levels.isEmpty, item.source.usesIgnoreRules {
            rules = try IgnoreRules(in: item.source.path, context: item.source.ignoreContext)
            rules?.keep(item.source.keptFolders)
            rules?.modules = PythonModules(onPath: item.source.moduleFolders)
        }
        levels.append(
            Level(item: item, folder: folder, listing: listing, rules: rules, isYielded: isYielded))
    }

    /// Emits one item of the current folder as the next tree entry, descends into it, or skips it.
    private func visit(_ name: ArraySlice<UInt8>, status: stat?) throws(FileTreeError) {
        let last = levels.count - 1
        var item = levels[last].item
        if item.source.omitsBytecode, name.elementsEqual(LocalOnlyFolder.bytecodeName) { return }
        if !isUntrusted, DownloadNames.isOurs(name, in: item) { return }
        if !isUntrusted, name.elementsEqual(Self.wheelPrograms) { return }
        item.path = item.path.appending(name)
        if item.source.omittedPaths.contains(item.path) { return }
        item.folder = levels[last].folder
        item.name = FileName(name)
        item.follows = false
        var raw = status ?? item.folder.rawStatus(of: item.name)
        if raw.map({ FileStatus($0).kind }) == .link, item.leadsElsewhere {
            item.follows = true
            raw = item.folder.rawStatus(of: item.name, follows: true)
        }
        let cause = errno
        // Keep a vanished file for the packer to retry: an editor may be saving it.
        item.status = raw.map { FileStatus($0) } ?? .vanished
        item.device = raw?.st_dev ?? 0
        guard item.removeGitSecrets() else { return }
        let verdict = levels[last].rules?.verdict(on: name, kind: item.status.kind) ?? .send
        if verdict == .skip { return }
        item.isIgnored = verdict == .sendIgnored || item.source.isIgnored
        if case .exclude(let cause) = verdict {
            let context = item.source.ignoreContext
            context?.note(item.path, cause)
            guard context?.isProject == true, cause.leavesFolder, item.status.kind == .folder,
                item.path.name != .git
            else { return }
            item.isEmptied = true
            return found = item
        }
        if raw == nil {
            errno = cause
            try item.tolerateChange(isUntrusted)
            if isUntrusted { return }
        }
        // Yield a folder beyond the depth limit without entering it, so that packing rejects it.
        let isSearched = verdict == .search || (!isUntrusted && DownloadNames.holdsOurs(item))
        guard isSearched, levels.count <= TreeLimits.depthMax else { return found = item }
        try enter(item, isYielded: false)
    }
}

/// The names of the backup folders and temporary files that downloads create in a user's folder.
private enum DownloadNames {
    private static let folder = Array(".magpie".utf8)
    private static let backups = ["replaced", "undo"].map { ArraySlice($0.utf8) }
    private static let temporaryPrefix = Array(".magpie-".utf8)
    private static let temporarySuffix = Array(".tmp".utf8)

    /// Whether an entry is a by-product of downloads: a backup folder in `.magpie`, or a temporary file.
    static func isOurs(_ name: ArraySlice<UInt8>, in parent: WalkItem) -> Bool {
        if backups.contains(name) {
            return GitFolder.resolved(parent.localBytes)?.split(separator: .slash).last
                == folder[...]
        }
        guard name.starts(with: temporaryPrefix), name.suffix(4).elementsEqual(temporarySuffix)
        else { return false }
        let number = name.dropFirst(temporaryPrefix.count).dropLast(temporarySuffix.count)
        return number.count > 7 && UInt64(String(decoding: number, as: UTF8.self), radix: 36) != nil
    }

    /// Whether the item is a `.magpie` folder that contains a backup folder.
    static func holdsOurs(_ item: WalkItem) -> Bool {
        item.status.kind == .folder && item.path.name == folder
            && backups.contains {
                item.folder.rawStatus(of: FileName(folder + [.slash] + $0)) != nil
            }
    }
}

extension FileStatus {
    /// A placeholder for an entry that vanished after it was listed.
    fileprivate static let vanished = FileStatus(
        kind: .file, mode: 0, sizeBytes: 0, modifiedNanoseconds: 0, changedNanoseconds: 0, inode: 0)
}

extension FileTreeError {
    static func tooManyEntries(max: UInt64, at path: String) -> FileTreeError {
        FileTreeError(
            .limit,
            "too many files: the limit of \(max) files, folders and links is reached at "
                + "\(quoted(path)); leave some out or put them in an archive")
    }
}
