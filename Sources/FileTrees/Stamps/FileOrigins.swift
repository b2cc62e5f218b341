/// Tells whether a local file was uploaded to a task, downloaded from one, or neither.
///
/// A file is recognised by its `stat` data, so only until it changes.
package final class FileOrigins {
    /// A local file that is newer than the copy that was sent.
    package struct Edit: Hashable, Sendable {
        /// The edited file's path in the task's inputs.
        package let path: TreePath
        /// The file's modification time, in nanoseconds since 1970.
        package let nanoseconds: Int64
    }

    private struct SentFile {
        /// Whether Git ignores it.
        let isIgnored: Bool
        /// The hash of its path in the task; `nil` if it has several names.
        let pathHash: UInt64?
    }

    /// The placeholder recorded instead of a task as the author of a downloaded file that is an
    /// unchanged input.
    ///
    /// Any task's result may replace such a file; in the home or under `--apart`, only that task's.
    static let uploadAuthor = "unchanged upload"

    /// The placeholder for the author of a file to which several tasks or members have appended.
    private static let sumAuthor = "several appends"

    /// How often a sent file may be replaced and put back, and still count as sent.
    private static let returnCountMax = 16

    private let upload: UploadCache?
    let ledger: DownloadLedger
    /// The sent files by their fingerprints.
    private lazy var sent: [UInt64: SentFile] = {
        var files: [UInt64: SentFile] = [:]
        forEachSent {
            let key = $0.status.fingerprint
            files[key] = SentFile(
                isIgnored: $0.isIgnored, pathHash: files[key] == nil ? $0.path.stableHash : nil)
        }
        return files
    }()

    /// Creates the lookup; the cache and the ledger are read on first use.
    ///
    /// - Parameters:
    ///   - upload: The cache as the task's upload left it.
    ///   - ledgerFolder: An existing folder in which downloads are recorded.
    package init(upload: UploadCache? = nil, ledgerFolder: String? = nil) {
        self.upload = upload
        ledger = DownloadLedger(folder: ledgerFolder)
    }

    /// The earliest local edit made to a file after its upload; `path` is the uploaded folder.
    ///
    /// Git-ignored files do not count: they are data or results, which other runs write all the
    /// time.
    package func firstEdit(in path: String) -> Edit? {
        var first: Edit?
        forEachEdit(in: path, includesIgnored: false) { stamp, nanoseconds in
            guard nanoseconds > stamp.status.modifiedNanoseconds,
                nanoseconds < first?.nanoseconds ?? .max
            else { return }
            first = Edit(path: stamp.path, nanoseconds: nanoseconds)
        }
        return first
    }

    /// All sent files that the user has since edited in the local folder.
    package func edits(in path: String) -> PathTally {
        var files = PathTally()
        forEachEdit(in: path, includesIgnored: true) { stamp, _ in
            if !stamp.path.names.contains([UInt8].git[...]) { files.add(stamp.path) }
        }
        return files
    }

    /// Whether a folder has a sent file at its path in the task, as the sent folder has after a move.
    package func hasSentFile(in path: String) -> Bool {
        let folder = Descriptor.workingDirectory.openFolder(FileName(path), follows: true)
        var isFound = false
        forEachSent {
            isFound =
                isFound
                || $0.status.kind == .file
                    && folder?.status(of: FileName($0.path.bytes)) == $0.status
        }
        return isFound
    }

    /// Whether a file in this folder of the task was sent.
    package func hasSentFile(below folder: TreePath) -> Bool {
        var isFound = false
        forEachSent { isFound = isFound || $0.status.kind == .file && folder.contains($0.path) }
        return isFound
    }

    /// Whether there is a record of what was sent.
    package var knowsUpload: Bool {
        upload.flatMap { Descriptor.workingDirectory.status(of: FileName($0.path)) } != nil
    }

    /// Records `value` under the key `fact`, unless the key already has a value; returns whether
    /// the recorded value equals `value`.
    @discardableResult
    package func claim(_ fact: String, as value: String = "") -> Bool {
        if let known = ledger.value(ofFact: Self.hash(fact)) { return known == Self.hash(value) }
        ledger.add(fact: Self.hash(fact), Self.hash(value))
        return true
    }

    /// Whether the download ledger has a value for the key `fact`.
    package func knows(_ fact: String) -> Bool { ledger.value(ofFact: Self.hash(fact)) != nil }

    /// Records that `task` started from the output files of `ancestors`.
    package func noteAncestors(_ ancestors: [String], of task: String) {
        for ancestor in ancestors { claim("\(Self.hash(task)) follows \(ancestor)") }
    }

    /// Whether `task` started from the output files of `ancestor`.
    func follows(_ task: String, after ancestor: String) -> Bool {
        knows("\(Self.hash(task)) follows \(ancestor)")
    }

    /// Whether a local file was downloaded from a task that had the files of task `ancestor` as
    /// inputs.
    func isFromStep(after ancestor: String, _ status: FileStatus) -> Bool {
        task(of: status).map { knows("\($0) follows \(ancestor)") } ?? false
    }

    /// Records when a task ran, if a schedule has started it.
    package func noteRun(_ lineage: Lineage) {
        guard let (id, nanoseconds) = lineage.schedule else { return }
        let fact = Self.hash("\(Self.hash(lineage.task)) ran for \(id)")
        if ledger.value(ofFact: fact) == nil {
            ledger.add(fact: fact, UInt64(clamping: nanoseconds))
        }
    }

    /// Whether a local file was downloaded from an earlier run of the same schedule.
    func isFromEarlierRun(than lineage: Lineage, _ status: FileStatus) -> Bool {
        runTimes(of: status, and: lineage).map { $0.local < $0.own } ?? false
    }

    /// Whether a local file was downloaded from a later run of the same schedule.
    func isFromLaterRun(than lineage: Lineage, _ status: FileStatus) -> Bool {
        runTimes(of: status, and: lineage).map { $0.local > $0.own } ?? false
    }

    private func runTimes(of status: FileStatus, and lineage: Lineage) -> (
        local: UInt64, own: Int64
    )? {
        guard let (id, nanoseconds) = lineage.schedule, let task = task(of: status) else {
            return nil
        }
        return ledger.value(ofFact: Self.hash("\(task) ran for \(id)")).map { ($0, nanoseconds) }
    }

    /// The root, and the folders from which files were sent.
    var sentFolders: Set<TreePath> {
        var folders: Set<TreePath> = [.root]
        forEachSent { stamp in
            var path = stamp.path.parent
            while folders.insert(path).inserted { path = path.parent }
        }
        return folders
    }

    func wasSent(_ status: FileStatus) -> Bool { sentFile(status) != nil }

    /// Whether a file was sent under another name than `path`, as when its folder was renamed since.
    func wasSent(_ status: FileStatus, apartFrom path: TreePath) -> Bool {
        sentFile(status)?.pathHash.map { $0 != path.stableHash } ?? false
    }

    /// Whether a file was sent, and Git does not ignore it.
    func isTracked(_ status: FileStatus) -> Bool { sentFile(status)?.isIgnored == false }

    /// Whether a download from one of these tasks, or from their chunks or ranks, wrote the file.
    func wasDownloaded(_ status: FileStatus, from tasks: [String]) -> Bool {
        guard !tasks.isEmpty, let author = ledger.author(of: status) else { return false }
        return tasks.map(Self.hash).contains { $0 == author || $0 == task(of: status) }
    }

    /// Whether two files were downloaded from one task, or from its chunks or ranks.
    func areFromOneTask(_ status: FileStatus, _ other: FileStatus) -> Bool {
        task(of: status).map { $0 == task(of: other) } ?? false
    }

    /// The number of the attempt from which a file was downloaded.
    func attempt(of status: FileStatus) -> Int {
        Int(clamping: ledger.value(of: .attempt, for: status) ?? 1)
    }

    /// Whether a download wrote the file; with `author`, only a download from that task or chunk.
    func wasDownloaded(_ status: FileStatus, by author: String? = nil) -> Bool {
        guard let recorded = ledger.author(of: status) else { return false }
        return author.map { Self.hash($0) == recorded } ?? true
    }

    /// Whether the file is unchanged since it was sent or downloaded.
    func isKnown(_ status: FileStatus) -> Bool { wasDownloaded(status) || wasSent(status) }

    func recordDownload(_ status: FileStatus, by lineage: Lineage, isFinal: Bool = true) {
        // Skip a file whose mtime equals its ctime: an edit in that tick would go unnoticed.
        guard status.kind == .link || status.modifiedNanoseconds != status.changedNanoseconds
        else { return }
        ledger.add(status, author: Self.hash(lineage.author))
        if lineage.task != lineage.author {
            ledger.add(.group, Self.hash(lineage.task), for: status)
        }
        if !isFinal || ledger.value(of: .unfinished, for: status) == 1 {
            ledger.add(.unfinished, isFinal ? 0 : 1, for: status)
        }
        if let number = lineage.attempt, number != attempt(of: status) {
            ledger.add(.attempt, UInt64(clamping: number), for: status)
        }
    }

    /// Whether a download wrote the file, from a task that had ended.
    func isFinal(_ status: FileStatus) -> Bool {
        wasDownloaded(status) && ledger.value(of: .unfinished, for: status) != 1
    }

    /// Records that a local file has got what a task, and the steps before it, have appended at `path`.
    func recordLines(of lineage: Lineage, at path: TreePath) {
        for author in lineage.appenders { ledger.add(mark: Self.mark(Self.hash(author), path)) }
    }

    /// Whether an earlier download may have brought what a task has appended at `path`.
    func mayHaveLines(of lineage: Lineage, at path: TreePath) -> Bool {
        (lineage.appenders + [lineage.task]).contains {
            ledger.has(mark: Self.mark(Self.hash($0), path))
        }
    }

    /// Records a file that has the lines of `earlier` and those of a task; neither author may replace it.
    func recordSum(
        _ status: FileStatus, of earlier: FileStatus, and lineage: Lineage, at path: TreePath
    ) {
        if let author = ledger.author(of: earlier) { ledger.add(mark: Self.mark(author, path)) }
        recordLines(of: lineage, at: path)
        guard wasDownloaded(status) else { return }
        for (detail, value) in [
            (DownloadLedger.Detail.group, Self.hash(Self.sumAuthor)), (.attempt, 1),
        ] {
            ledger.add(detail, value, for: status)
        }
        ledger.add(status, author: Self.hash(Self.sumAuthor))
    }

    private static func mark(_ author: UInt64, _ path: TreePath) -> UInt64 {
        FileStatus.mixed(author) ^ path.stableHash
    }

    /// Gives a file that was put back, or touched, the records that it had before.
    func recordReturn(of former: FileStatus, as status: FileStatus) {
        guard former != status else { return }
        ledger.add(.formerSelf, former.fingerprint, for: status)
        if let author = ledger.author(of: former) { ledger.add(status, author: author) }
        for detail in [DownloadLedger.Detail.group, .attempt, .unfinished] {
            if let value = ledger.value(of: detail, for: former) {
                ledger.add(detail, value, for: status)
            }
        }
    }

    /// Writes the records of downloads to the disk.
    func save() { ledger.save() }

    /// The hash of the task from which a file was downloaded.
    private func task(of status: FileStatus) -> UInt64? {
        ledger.value(of: .group, for: status) ?? ledger.author(of: status)
    }

    private func sentFile(_ status: FileStatus) -> SentFile? {
        var fingerprint = status.fingerprint
        for _ in 0...Self.returnCountMax {
            if let file = sent[fingerprint] { return file }
            guard let former = ledger.value(of: .formerSelf, for: status, former: fingerprint)
            else { break }
            fingerprint = former
        }
        return nil
    }

    private func forEachEdit(in path: String, includesIgnored: Bool, _ body: (Stamp, Int64) -> Void)
    {
        let folder = Descriptor.workingDirectory.openFolder(FileName(path), follows: true)
        forEachSent { stamp in
            guard stamp.status.kind == .file, includesIgnored || !stamp.isIgnored,
                !Self.isLog(stamp.path),
                let status = folder?.status(of: FileName(stamp.path.bytes), follows: true),
                status.kind == .file,
                (status.modifiedNanoseconds, status.sizeBytes) != (
                    stamp.status.modifiedNanoseconds, stamp.status.sizeBytes
                ),
                !wasDownloaded(status)
            else { return }
            body(stamp, status.modifiedNanoseconds)
        }
    }

    private func forEachSent(_ body: (Stamp) -> Void) {
        guard let upload else { return }
        let reader = StampReader(path: upload.path)
        while let stamp = reader.next() { body(stamp) }
    }

    /// Whether a file is a log: logs grow while a task runs, and nothing is built from them.
    package static func isLog(_ path: TreePath) -> Bool {
        [".log", ".out", ".err"].contains { path.bytes.suffix(4).elementsEqual($0.utf8) }
    }

    private static func hash(_ author: String) -> UInt64 {
        TreePath(unchecked: Array(author.utf8)).stableHash
    }
}
