/// A file or link that a task wrote, in each version that its chunks or ranks left.
package struct StepFile: Sendable {
    /// How a local file relates to the task's.
    package enum Standing: Sendable {
        /// The local file is one of the task's versions.
        case same
        /// There is no local file, or it has not changed since before the task.
        case missing
        /// The download of a later run has written the local file.
        case replaced
        /// The file of an earlier run was downloaded or put back since.
        case reverted
        /// The user has changed or restored the local file since.
        case edited
    }

    private var versions: [(item: FileListing.Item, author: String)] = []

    package init() {}

    /// Adds a version; `author` is the name under which downloads record it.
    package mutating func add(_ item: FileListing.Item, by author: String) {
        versions.append((item, author))
    }

    /// Judges the local file at `path`, for a task that was submitted at a Unix time.
    package func standing(at path: [UInt8], since nanoseconds: Int64, _ origins: FileOrigins)
        -> Standing
    {
        let (name, follows) = (FileName(path), versions.first?.item.entry.kind == .file)
        guard let local = Descriptor.workingDirectory.status(of: name, follows: follows) else {
            return .missing
        }
        let isSame = versions.contains { item, author in
            Self.matches(
                item, name, local, isOwn: origins.wasDownloaded(local, by: author), origins)
        }
        if isSame { return .same }
        // Judge by the ctime, since `mv`, `cp -p` and `client undo` keep an old mtime.
        guard local.changedNanoseconds > nanoseconds else { return .missing }
        guard origins.wasDownloaded(local) else { return .edited }
        return local.modifiedNanoseconds > nanoseconds ? .replaced : .reverted
    }

    /// Whether a local entry has the item's content; `isOwn` if the item's task downloaded it.
    private static func matches(
        _ item: FileListing.Item, _ name: FileName, _ local: FileStatus, isOwn: Bool,
        _ origins: FileOrigins
    ) -> Bool {
        let (entry, folder) = (item.entry, Descriptor.workingDirectory)
        guard local.kind == entry.kind else { return false }
        if entry.kind == .link { return isOwn || folder.linkTarget(of: name) == entry.linkTarget }
        guard local.sizeBytes == entry.sizeBytes else { return false }
        if isOwn, local.modifiedNanoseconds == entry.modifiedNanoseconds { return true }
        guard let file = folder.openFile(name, follows: true) else { return false }
        var offset = 0
        for extent in item.extents {
            guard let checksum = origins.ledger.checksum(of: extent) else { return isOwn }
            guard let bytes = file.read(count: extent.length, at: offset),
                Checksum(bytes[...]).value == checksum
            else { return false }
            offset += extent.length
        }
        return true
    }
}
