import Glibc
import Model

/// A link that no task made, which a merge follows within its `LinkBounds` unless the task had it too.
///
/// A link that a task made is never followed: it could lead a later download to any file of the user's.
/// Its mtime marks it, which outlasts a rename, a copy and the loss of the download ledger.
struct LocalLink {
    /// The place to which a link leads.
    struct End {
        let folder: OutputFolder
        let name: [UInt8]
        /// What is there, if anything.
        let status: FileStatus?

        /// Whether a regular file can be put there.
        var takesFile: Bool {
            (status == nil || status?.kind == .file)
                && faccessat(folder.descriptor, ".", W_OK, 0) == 0
        }

        /// Opens the folder that is there, under the link's path.
        func open(_ entry: TreeEntry, shownAs path: String) throws(FileTreeError) -> OutputFolder {
            var opened = try folder.open(entry, named: name)
            opened.localPath = path
            return opened
        }
    }

    /// Whether the task got it as a link.
    let wasSent: Bool
    private let name: [UInt8]
    private let folder: OutputFolder
    private let origins: FileOrigins

    /// The nanoseconds past the millisecond in the mtime of a task's link; a multiple of NTFS's step.
    private static let mark: Int64 = 794_600

    /// `nil` unless the entry with this status is such a link.
    init?(
        named name: [UInt8], in folder: OutputFolder, _ status: FileStatus, _ origins: FileOrigins
    ) {
        guard status.kind == .link, !Self.isFromTask(status, origins) else { return nil }
        (self.name, self.folder, self.origins) = (name, folder, origins)
        wasSent = origins.wasSent(status)
    }

    /// Marks a task's link, and makes a target in `/work` relative, so that it leads to the local copy.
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

    /// Whether its target is relative, and lies in the folder from which these names lead to the link.
    func staysInside(at names: [ArraySlice<UInt8>]) -> Bool {
        guard let target = folder.file.linkTarget(of: FileName(name)), target.first != .slash
        else { return false }
        let path = TreePath(unchecked: Array(names.joined(separator: [.slash])))
        return LinkResolver { $0 == path ? target : nil }.resolve(path) != nil
    }

    /// Follows the link; `nil` if the way is blocked, or takes a link of a task.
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
    /// Whether the link at an absolute path was not sent, and no task made it or another on its way.
    package func isUsersLink(at path: String) -> Bool {
        let path = TreePath(unchecked: Array(path.utf8))
        guard let folder = try? OutputFolder.destination("/\(path.parent)"),
            let status = folder.file.status(of: FileName(path.name)),
            let link = LocalLink(named: path.name, in: folder, status, self)
        else { return false }
        return !link.wasSent && link.end() != nil
    }
}
