import Glibc

/// Extends downloaded files in place, so that programs that have them open see them grow.
///
/// A file qualifies only if this run downloaded it, it is unchanged and has one hard link, and its
/// content is a prefix of the new version.
package struct FileAppender {
    private var reader: ItemReader
    private let options: MergeOptions

    init(_ source: any BlobSource, options: MergeOptions) {
        (reader, self.options) = (ItemReader(source), options)
    }

    /// Extends each local file of which the tree has a longer version, so that the following merge
    /// finds the two identical and need not replace the file.
    package static func extend(
        _ manifest: TreeManifest, from source: some BlobSource, in path: String,
        options: MergeOptions
    ) throws {
        let destination = MergeDestination(path, options: options)
        var (grown, extents) = ([FileListing.Item](), [Extent]())
        var appender = FileAppender(source, options: options)
        defer { options.origins.save() }
        try manifest.forEachEntry(from: source) {
            extents.append($0)
        } entry: { entry in
            defer { extents = [] }
            guard entry.kind == .file, options.subpath.contains(entry.path),
                options.marks.isMade(entry.path), !options.isExcluded(entry.path),
                appender.shorterVersion(of: entry, at: destination.localPath(ofFile: entry.path))
                    != nil
            else { return }
            grown.append(FileListing.Item(entry: entry, extents: extents))
        }
        for item in grown {
            _ = try appender.extend(destination.localPath(ofFile: item.entry.path), to: item)
        }
    }

    /// Appends the missing tail of `item` to the local file at `path`, and returns whether that
    /// succeeded.
    ///
    /// `known` lists the extents that the file is known to start with.
    mutating func extend(_ path: [UInt8], to item: FileListing.Item, known: [Extent] = []) throws
        -> Bool
    {
        guard var status = shorterVersion(of: item.entry, at: path),
            let file = Descriptor.workingDirectory.open(FileName(path), O_RDWR | O_NOFOLLOW),
            file.rawStatus?.st_nlink == 1, file.status == status
        else { return false }
        let knownCount = zip(known, item.extents).prefix { $0 == $1 }.count
        var offset: UInt64 = 0
        for (position, extent) in item.extents.enumerated() {
            defer { offset += UInt64(extent.length) }
            if options.isCanceled() { throw FileTreeError.canceled }
            let presentCount = Int(min(status.sizeBytes - offset, UInt64(extent.length)))
            if presentCount == extent.length, position < knownCount || has(extent, file, at: offset)
            {
                continue
            }
            let bytes = try reader.content(of: .init(entry: item.entry, extents: [extent]))
            options.origins.ledger.add(extent, checksum: Checksum(bytes[...]).value)
            guard file.holds(bytes[..<presentCount], at: offset), file.status == status else {
                return false
            }
            guard presentCount < bytes.count else { continue }
            status = try append(bytes[presentCount...], to: file, status, item.entry, path)
        }
        return true
    }

    /// The local file's status if data may be appended to it; always `nil` for a database journal.
    private func shorterVersion(of entry: TreeEntry, at path: [UInt8]) -> FileStatus? {
        guard let status = Descriptor.workingDirectory.status(of: FileName(path)),
            status.kind == .file, status.sizeBytes < entry.sizeBytes, !entry.path.isJournal,
            [options.author, options.group ?? options.author].contains(where: {
                options.origins.wasDownloaded(status, by: $0)
            })
        else { return nil }
        return status
    }

    private func has(_ extent: Extent, _ file: Descriptor, at offset: UInt64) -> Bool {
        guard let checksum = options.origins.ledger.checksum(of: extent),
            let bytes = file.read(count: extent.length, at: Int(offset))
        else { return false }
        return Checksum(bytes[...]).value == checksum
    }

    /// Appends bytes and records the file's new status, so that the file still counts as downloaded
    /// after an interruption.
    private func append(
        _ bytes: ArraySlice<UInt8>, to file: Descriptor, _ before: FileStatus, _ entry: TreeEntry,
        _ path: [UInt8]
    ) throws(FileTreeError) -> FileStatus {
        var failure: FileTreeError?
        if lseek(file.number, off_t(before.sizeBytes), SEEK_SET) < 0
            || !file.writeSparsely(bytes, at: before.sizeBytes)
        {
            failure = .system("write", String(decoding: path, as: UTF8.self))
        }
        // Keep the mtime in the past: `DownloadLedger` rejects a file whose mtime equals its ctime.
        futimens(
            file.number,
            FileClock.times(modified: min(entry.modifiedNanoseconds, FileClock.now - 1)))
        let after = file.status ?? before
        options.origins.recordDownload(after, by: options.author)
        if let failure { throw failure }
        return after
    }
}
