/// Rewrites an upload cache during a merge, with new stamps for the merged files.
final class CacheUpdate {
    /// The current entry's old stamp.
    private(set) var recorded: Stamp?
    private var written: Stamp?
    private let reader: StampReader
    private let writer: StampWriter

    init(_ cache: UploadCache) {
        reader = StampReader(path: cache.path)
        writer = StampWriter(path: cache.path)
    }

    func begin(_ entry: TreeEntry) {
        if let recorded { writer.append(recorded) }
        recorded = reader.stamp(of: entry.path, passing: writer.append)
        let status = FileStatus(
            kind: entry.kind, mode: entry.mode, sizeBytes: 0,
            modifiedNanoseconds: entry.modifiedNanoseconds, changedNanoseconds: 0, inode: 0)
        written = Stamp(path: entry.path, status: status)
    }

    func add(_ extent: Extent) {
        written?.add(extent)
    }

    /// Records the current file's new status, after the merge wrote it in place rather than as a
    /// conflict copy.
    func replace(with status: FileStatus) {
        guard var stamp = written.take() else { return }
        // Trust the stamp only if mtime and ctime differ; otherwise an edit within the same clock
        // tick would go unseen.
        let distance = status.modifiedNanoseconds.subtractingReportingOverflow(
            status.changedNanoseconds)
        let isDistinct =
            distance.partialValue.magnitude >= FileClock.resolution(of: status.changedNanoseconds)
        if !isDistinct || status.modifiedNanoseconds != stamp.status.modifiedNanoseconds {
            stamp.extents = []
        }
        stamp.status = status
        recorded = stamp
    }

    func commit(after touches: [ChangeOrder.Touch]) {
        if let recorded { writer.append(recorded) }
        while let stamp = reader.next() { writer.append(stamp) }
        try? writer.commit(after: touches)
    }
}
