import Glibc
import Model

/// A symlink that the user made in a merge's destination.
///
/// A merge follows it within `LinkBounds`, unless it was uploaded as a link. Links made by tasks
/// are never followed: they could redirect a download to any of the user's files. A task's link is
/// marked by a special mtime, which survives a rename, a copy and loss of the download ledger.
struct LocalLink {
    /// The place to which a link leads.
    struct End {
        let folder: OutputFolder
        let name: [UInt8]
        /// The target's status; `nil` if it does not exist.
        let status: FileStatus?

        /// Whether a regular file can be written at the target.
        var takesFile: Bool {
            (status == nil || status?.kind == .file)
                && faccessat(folder.descriptor, ".", W_OK, 0) == 0
        }

        /// Opens the link's target folder; messages show it as `path`.
        func open(_ entry: TreeEntry, shownAs path: String) throws(FileTreeError) -> OutputFolder {
            var opened = try folder.open(entry, named: name)
            opened.localPath = path
            return opened
        }
    }

    /// Whether this symlink was uploaded to the task as a link, not dereferenced.
    let wasSent: Bool
    private let name: [UInt8]
    private let folder: OutputFolder
    private let origins: FileOrigins

    /// The sub-millisecond part of the mtime that marks a symlink as made by a task, in
    /// nanoseconds; a multiple of 100, for NTFS.
    private static let mark: Int64 = 794_600

    /// Describes a symlink that the user made; `nil` for other entries, including a task's links.
    init?(
        named name: [UInt8], in folder: OutputFolder, _ status: FileStatus, _ origins: FileOrigins
    ) {
        guard status.kind == .link, !Self.isFromTask(status, origins) else { return nil }
        (self.name, self.folder, self.origins) = (name, folder, origins)
        wasSent = origins.wasSent(status)
    }

    /// Marks a symlink as made by a task; if it points into `/work`, makes it relative, so that it
    /// points to the downloaded copy.
    static func prepare(_ link: inout TreeEntry) {
        link.modifiedNanoseconds = max(link.modifiedNanoseconds, 0) / 1_000_000 * 1_000_000 + mark
        guard link.linkTarget.first == .slash,
            let target = LinkResolver.names(inWork: link.linkTarget)
        else { return }
        let parents = link.path.parent.names
        let shared = zip(parents, target).prefix { $0 == $1 }.count
        let up = [ArraySlice<UInt8>](repeating: [.dot, .dot], count: parents.count - shared)
        let relative = Array((up + target[shared...]).joined(separator: [.slash]))
        if relative.count <= TreeLimits.pathSizeBytesMax {
            link.linkTarget = relative.isEmpty ? [.dot] : relative
        }
    }

    /// Whether a link at the path `names` is relative and stays within the top folder.
    func staysInside(at names: [ArraySlice<UInt8>]) -> Bool {
        guard let target = folder.file.linkTarget(of: FileName(name)), target.first != .slash
        else { return false }
        let path = TreePath(unchecked: Array(names.joined(separator: [.slash])))
        return LinkResolver { $0 == path ? target : nil }.resolve(path) != nil
    }

    /// Follows the link; `nil` if that fails, or passes through a link that a task made.
    func end() -> End? {
        var (place, rest, linkCount) = (folder, [name[...]], 0)
        func enter(_ name: [UInt8], shownAs path: String) -> Bool {
            guard let file = place.file.enterFolder(FileName(name)) else { return false }
            place = OutputFolder(file: file, path: place.path, localPath: path)
            return true
        }
        while let next = rest.popLast().map(Array.init) {
            let status = place.file.status(of: FileName(next))
            guard let status, status.kind == .link else {
                if rest.isEmpty { return End(folder: place, name: next, status: status) }
                guard enter(next, shownAs: place.localPath(of: next)) else { return nil }
                continue
            }
            linkCount += 1
            guard linkCount <= LinkResolver.linkCountMax, !Self.isFromTask(status, origins),
                let target = place.file.linkTarget(of: FileName(next)),
                target.first != .slash || enter([.slash], shownAs: "/")
            else { return nil }
            rest += target.split(separator: .slash).reversed()
        }
        return nil
    }

    private static func isFromTask(_ status: FileStatus, _ origins: FileOrigins) -> Bool {
        status.modifiedNanoseconds % 1_000_000 == mark || origins.wasDownloaded(status)
    }
}

extension FileOrigins {
    /// Whether the link at an absolute path is the user's own: it was not uploaded, and resolving
    /// it crosses no link that a task made.
    package func isUsersLink(at path: String) -> Bool {
        let path = TreePath(unchecked: Array(path.utf8))
        guard let folder = try? OutputFolder.destination("/\(path.parent)"),
            let status = folder.file.status(of: FileName(path.name)),
            let link = LocalLink(named: path.name, in: folder, status, self)
        else { return false }
        return !link.wasSent && link.end() != nil
    }
}
