import Glibc

/// Extends downloaded files in place, so that programs that have them open see them grow.
///
/// A file qualifies only if it has one hard link, its content is a prefix of the new version, and this
/// task has brought it. In a round of `--follow`, any file that the merge would replace qualifies.
package struct FileAppender {
    private var reader: ItemReader
    private let options: MergeOptions
    private let destination: MergeDestination
    private let history: LocalHistory

    /// The size limit for extending a file that this task has not brought.
    private static let foreignSizeBytesMax: UInt64 = 1 << 30

    /// Extends each local file of which the tree has a longer version, so that the following merge
    /// need not replace it.
    package static func extend(
        _ manifest: TreeManifest, from source: some BlobSource, in path: String,
        options: inout MergeOptions
    ) throws {
        var (grown, extents) = ([FileListing.Item](), [Extent]())
        var appender = FileAppender(
            reader: ItemReader(source), options: options,
            destination: MergeDestination(path, options.scope), history: LocalHistory(options))
        // The record of `--sync` knows only what the merge itself places.
        guard options.provenance.synced == nil else { return }
        defer { options.records.origins.save() }
        try manifest.forEachEntry(from: source) {
            extents.append($0)
        } entry: { entry in
            if appender.shorterVersion(of: entry) != nil {
                grown.append(FileListing.Item(entry: entry, extents: extents))
            }
            extents = []
        }
        let extended = try grown.filter { try appender.extend(to: $0) }.map(\.entry.path)
        guard var round = options.round, round.postpone != nil else { return }
        for path in extended { round.noteMerged(path) }
        round.narrow(&options, without: extended)
    }

    /// Appends the missing tail of `item` to its local file, and returns whether that succeeded.
    private mutating func extend(to item: FileListing.Item) throws -> Bool {
        guard var (status, standing) = shorterVersion(of: item.entry),
            let local = try? LocalFile(at: destination.localPath(ofFile: item.entry.path)),
            standing.origin.isThisTask
                || CompanionSet(around: local.name, in: local.folder.file) == nil,
            let file = local.folder.file.open(FileName(local.name), O_RDWR | O_NOFOLLOW),
            file.rawStatus?.st_nlink == 1, file.status == status
        else { return false }
        let isFromRound = options.records.journal.entry(leaving: status)?.round != nil
        let known =
            isFromRound ? options.round?.offer(at: item.entry.path)?.item?.extents ?? [] : []
        let knownCount = zip(known, item.extents).prefix { $0 == $1 }.count
        var offset: UInt64 = 0
        for (position, extent) in item.extents.enumerated() {
            defer { offset += UInt64(extent.length) }
            if options.observer.isCanceled() { throw FileTreeError.canceled }
            let presentCount = Int(min(status.sizeBytes - offset, UInt64(extent.length)))
            if presentCount == extent.length, position < knownCount || has(extent, file, at: offset)
            {
                continue
            }
            let bytes = try reader.content(of: .init(entry: item.entry, extents: [extent]))
            options.records.origins.ledger.add(extent, checksum: Checksum(bytes[...]).value)
            guard file.holds(bytes[..<presentCount], at: offset), file.status == status else {
                return false
            }
            guard presentCount < bytes.count else { continue }
            let change = try begin(local, being: status, standing, item.entry)
            status = try append(bytes[presentCount...], to: file, status, item.entry, change)
            standing = Standing(.thisAttempt)
        }
        return true
    }

    /// The local file's status if data may be appended to it; always `nil` for a database journal.
    private func shorterVersion(of entry: TreeEntry) -> (FileStatus, Standing)? {
        let path = entry.path
        guard entry.kind == .file, options.scope.subpath.contains(path),
            options.provenance.marks.isMade(path),
            !options.scope.isExcluded(path),
            let local = Descriptor.workingDirectory.status(
                of: FileName(destination.localPath(ofFile: path))),
            local.kind == .file, local.sizeBytes < entry.sizeBytes, !path.isJournal
        else { return nil }
        let standing = history.standing(of: local)
        if standing.origin.isThisTask {
            return options.records.origins.wasDownloaded(local) ? (local, standing) : nil
        }
        let folders = sequence(first: path.parent, next: \.parent).prefix {
            !$0.contains(options.scope.subpath)
        }
        guard options.round?.postpone != nil, local.sizeBytes <= Self.foreignSizeBytesMax,
            history.claim(on: standing).writes,
            folders.allSatisfy({
                LocalOnlyFolder(
                    at: destination.localPath(below: $0), origins: options.records.origins)
                    == nil
            })
        else { return nil }
        return (local, standing)
    }

    /// Keeps a file's length and checksum, or a copy if a merge would back the file up.
    private func begin(
        _ file: LocalFile, being local: FileStatus, _ standing: Standing, _ entry: TreeEntry
    ) throws -> JournalEntry {
        var change = options.records.journal.draft(file, being: local)
        if change.previous == nil
            || !standing.origin.isThisTask && history.claim(on: standing) == .replaceWithBackup
        {
            let folder = try options.records.journal.backUp(
                file, at: destination.backup(of: entry.path), copies: true, for: &change)
            options.observer.note(.replaced(file.path, Backup(folder: folder)))
        } else if change.version == .inPlace, change.checksum == nil {
            change.checksum = try file.checksum(sizeBytes: local.sizeBytes)
        }
        return change
    }

    private func has(_ extent: Extent, _ file: Descriptor, at offset: UInt64) -> Bool {
        guard let checksum = options.records.origins.ledger.checksum(of: extent),
            let bytes = file.read(count: extent.length, at: Int(offset))
        else { return false }
        return Checksum(bytes[...]).value == checksum
    }

    /// Appends bytes and records the file's new status, so that the file still counts as downloaded
    /// after an interruption.
    private func append(
        _ bytes: ArraySlice<UInt8>, to file: Descriptor, _ before: FileStatus, _ entry: TreeEntry,
        _ change: JournalEntry
    ) throws(FileTreeError) -> FileStatus {
        var planned = before
        planned.sizeBytes += UInt64(bytes.count)
        // Keep the mtime in the past: `DownloadLedger` rejects a file whose mtime equals its ctime.
        planned.modifiedNanoseconds = min(entry.modifiedNanoseconds, FileClock.now - 1)
        options.records.journal.record(
            change, leaving: planned, round: options.round?.mark(for: entry))
        var failure: FileTreeError?
        if lseek(file.number, off_t(before.sizeBytes), SEEK_SET) < 0
            || !file.writeSparsely(bytes, at: before.sizeBytes)
        {
            failure = .system("write", "/\(change.path)")
        }
        futimens(file.number, FileClock.times(modified: planned.modifiedNanoseconds))
        let after = file.status ?? before
        if !after.isSameFile(as: planned) {
            options.records.journal.record(
                change, leaving: after, round: options.round?.mark(for: entry))
        }
        options.records.origins.recordDownload(
            after, by: options.provenance.lineage, isFinal: false)
        if let failure { throw failure }
        return after
    }
}
