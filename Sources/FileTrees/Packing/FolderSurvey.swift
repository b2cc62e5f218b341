package import Model

/// A metadata-only snapshot of folders that a running task may be changing.
package struct FolderSurvey: Sendable {
    /// What a survey found at the surveyed path.
    package enum Finding: Sendable {
        /// The path does not exist.
        case missing
        /// The path, or one of its parents, is a file or a link.
        case notFolder
        /// The surveyed path is a folder, which may be empty.
        case folder
    }

    /// The survey's result: `notFolder` if any path is not a folder, `missing` if none exists.
    package private(set) var finding = Finding.missing
    /// Whether the folder has a file or a link, at any depth.
    package private(set) var hasFiles = false
    /// A hash of all entries' metadata.
    package private(set) var version = BlobDigest(hashing: [])
    /// A hash of the metadata of all entries except those in `setAside`.
    package private(set) var fingerprint = BlobDigest(hashing: [])
    /// The most recently changed entry outside `setAside`, and its ctime since 1970.
    package private(set) var latestChange: (path: TreePath, nanoseconds: Int64)?
    /// The status of each existing file that the caller excluded from `fingerprint`.
    package private(set) var setAside: [TreePath: FileStatus] = [:]
    /// The most recently changed files, excluding those in `setAside`.
    ///
    /// Older files are dropped, but never so many that fewer than `recentFilesMin` remain.
    package private(set) var recentFiles: [TreePath: FileStatus] = [:]

    /// The size to which `recentFiles` is trimmed whenever it reaches twice this size.
    package static let recentFilesMin = 128

    /// The timestamp that the kernel would give a file changed now, in nanoseconds since 1970.
    package static var nowNanoseconds: Int64 { FileClock.now }

    /// Surveys the folders at `paths` below `top`, without following any symlinks.
    ///
    /// - Parameters:
    ///   - paths: The folders, of which none lies in another.
    ///   - top: What they are relative to.
    ///   - aside: The files that go into `setAside`.
    ///   - rules: Leave entries out, if the only path is the root.
    /// - Throws: `FileTreeError` if a folder cannot be read, or exceeds the limits of a tree.
    package init(
        of paths: [TreePath], in top: String, settingAside aside: Set<TreePath> = [],
        rules: WorkRules? = nil
    ) throws {
        var hashers = (all: BlobHasher(), rest: BlobHasher())
        for path in paths {
            guard let folder = try open(path, in: top, isOneOfSeveral: paths.count > 1) else {
                continue
            }
            if finding == .missing { finding = .folder }
            // The walk omits the top folder, so add it here: its mtime changes when a child is
            // removed.
            if path.isRoot, let status = folder.status { add(path, status, &hashers) }
            try Self.walk(folder, at: path) { item in
                guard rules?.decide(item.path, item.status) != .skip else { return false }
                // When surveying the root, count special files too: they may be overlay whiteouts.
                guard item.status.kind != nil || path.isRoot else { return true }
                hasFiles = hasFiles || item.status.kind != .folder
                if item.status.kind == .file, aside.contains(item.path) {
                    setAside[item.path] = item.status
                }
                add(item.path, item.status, &hashers)
                return true
            }
        }
        (version, fingerprint) = (hashers.all.digest(), hashers.rest.digest())
    }

    private mutating func open(_ path: TreePath, in top: String, isOneOfSeveral: Bool) throws
        -> Descriptor?
    {
        var parent = try OutputFolder.destination(top).file
        for name in path.names {
            guard let kind = parent.status(of: FileName(name))?.kind else {
                // The folder may be missing because a program is replacing it, so count its
                // parent's ctime as a change.
                if isOneOfSeveral, let status = parent.status { noteChange(of: path, status) }
                return nil
            }
            guard kind == .folder, let inner = parent.enterFolder(FileName(name)) else {
                finding = .notFolder
                return nil
            }
            parent = inner
        }
        return parent
    }

    private static func walk(_ folder: Descriptor, at path: TreePath, visit: (WalkItem) -> Bool)
        throws
    {
        let source = PackSource(path: "/proc/self/fd/\(folder.number)/.", destination: path)
        defer { withExtendedLifetime(folder) {} }
        do {
            try MergedWalk([source], isUntrusted: true).run { item in
                guard path.contains(item.path) else { return true }
                guard item.status.kind == nil || TreePath.isValid(item.path.bytes) else {
                    throw FileTreeError(.limit, "a path is too long or too deep")
                }
                return visit(item)
            }
        } catch let error as FileTreeError {
            throw FileTreeError(error.code, "\(error)".replacing(source.path, with: "\(path)"))
        }
    }

    private mutating func add(
        _ path: TreePath, _ status: FileStatus, _ hashers: inout (all: BlobHasher, rest: BlobHasher)
    ) {
        var stamp = ByteWriter()
        stamp.blob(path.bytes)
        stamp.varint(status.sizeBytes)
        stamp.varint(status.inode)
        stamp.signed(status.modifiedNanoseconds)
        stamp.signed(status.changedNanoseconds)
        hashers.all.update(stamp.bytes)
        guard setAside[path] == nil else { return }
        hashers.rest.update(stamp.bytes)
        if status.kind == .file { addRecent(path, status) }
        noteChange(of: path, status)
    }

    private mutating func addRecent(_ path: TreePath, _ status: FileStatus) {
        if recentFiles.count == 2 * Self.recentFilesMin {
            let times = recentFiles.sorted {
                $0.value.changedNanoseconds < $1.value.changedNanoseconds
            }
            for (path, _) in times.dropLast(Self.recentFilesMin) { recentFiles[path] = nil }
        }
        recentFiles[path] = status
    }

    private mutating func noteChange(of path: TreePath, _ status: FileStatus) {
        if status.changedNanoseconds >= latestChange?.nanoseconds ?? .min {
            latestChange = (path, status.changedNanoseconds)
        }
    }
}
