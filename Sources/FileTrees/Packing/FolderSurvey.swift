import Glibc
package import Model

/// What one walk tells about a folder that a running task may be changing; it reads no file.
package struct FolderSurvey: Sendable {
    /// What is at the path.
    package enum Finding: Sendable {
        /// Nothing.
        case missing
        /// A file or a link is at the path, or on the way to it.
        case notFolder
        /// A folder, with or without content.
        case folder
    }

    /// What is at the path.
    package private(set) var finding = Finding.missing
    /// Whether the folder has a file or a link, at any depth.
    package private(set) var hasFiles = false
    /// Changes with every entry.
    package private(set) var version = BlobDigest(hashing: [])
    /// Changes with every entry but those of `setAside`.
    package private(set) var fingerprint = BlobDigest(hashing: [])
    /// Which of those entries changed last, and its ctime since 1970.
    package private(set) var latestChange: (path: TreePath, nanoseconds: Int64)?
    /// Those that exist of the files that were to be set aside.
    package private(set) var setAside: [TreePath: FileStatus] = [:]

    /// The time with which the kernel would stamp a change now, since 1970.
    package static var nowNanoseconds: Int64 { FileClock.now }

    /// Walks what is at `path` below `top`, and follows no link on the way there or inside.
    ///
    /// - Throws: `FileTreeError` if the folder cannot be read, or exceeds the limits of a tree.
    package init(of path: TreePath, in top: String, settingAside aside: Set<TreePath> = []) throws {
        var parent = try OutputFolder.destination(top).file
        for name in path.names {
            guard let kind = parent.status(of: FileName(name))?.kind else { return }
            guard kind == .folder, let inner = parent.enterFolder(FileName(name)) else {
                finding = .notFolder
                return
            }
            parent = inner
        }
        finding = .folder
        var (all, rest) = (BlobHasher(), BlobHasher())
        let source = PackSource(path: "/proc/self/fd/\(parent.descriptor)/.", destination: path)
        do {
            try MergedWalk([source], isUntrusted: true).run { item in
                guard path.contains(item.path), item.status.kind != nil else { return true }
                guard TreePath.isValid(item.path.bytes) else {
                    throw FileTreeError(.limit, "a path is too long or too deep")
                }
                hasFiles = hasFiles || item.status.kind != .folder
                let stamp = Self.stamp(of: item)
                all.update(stamp)
                guard item.status.kind != .file || !aside.contains(item.path) else {
                    setAside[item.path] = item.status
                    return true
                }
                rest.update(stamp)
                if item.status.changedNanoseconds >= latestChange?.nanoseconds ?? .min {
                    latestChange = (item.path, item.status.changedNanoseconds)
                }
                return true
            }
        } catch let error as FileTreeError {
            throw FileTreeError(error.code, "\(error)".replacing(source.path, with: "\(path)"))
        }
        withExtendedLifetime(parent) { (version, fingerprint) = (all.digest(), rest.digest()) }
    }

    private static func stamp(of item: WalkItem) -> [UInt8] {
        var writer = ByteWriter()
        writer.blob(item.path.bytes)
        writer.varint(item.status.sizeBytes)
        writer.varint(item.status.inode)
        writer.signed(item.status.modifiedNanoseconds)
        writer.signed(item.status.changedNanoseconds)
        return writer.bytes
    }
}
