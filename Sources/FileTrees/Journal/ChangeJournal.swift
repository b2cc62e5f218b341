import Glibc

/// Records each change that one download makes to the user's files, and keeps what it replaces.
///
/// A change is recorded before it is made. All rounds of a running task and its final results are one
/// download, which keeps each path's version from before the first of them. Source: decision 121.
package final class ChangeJournal {
    /// Called with each notice for the user.
    package var note: (MergeNote) -> Void = { _ in }
    /// What each rank or chunk had at its last round; forgetting it only costs a comparison.
    var offers: [Int: [TreePath: MergeRound.Offer]] = [:]
    /// The databases from rounds that a local reader has changed, and that later rounds may back up.
    var reclaimed: Set<FileStatus> = []
    /// The fingerprints of the files that a rank or chunk has found in place, and so left untouched.
    var confirmed: Set<UInt64> = []
    let backups = ReplacedFiles()

    private let folder: JournalFolder?
    private let header: JournalHeader
    private let versions: KeptVersions?
    private var log: JournalLog
    /// Why the journal could not be written, and whether the user has been told.
    private var failure: (error: FileTreeError?, isTold: Bool) = (nil, false)
    /// The folder of the latest change, and its real path.
    private var latest: (folder: Descriptor, path: TreePath)?

    /// The folder in which the Python package gets its results, which are no files of the user's.
    private static let callsFolder = ArraySlice(".magpie-calls".utf8)

    /// Begins a download's journal; without a `folder`, nothing is kept for `undo`.
    ///
    /// With `resumes`, it continues the journal of a client that died while it followed the same files.
    package init(
        in folder: JournalFolder? = nil, _ header: JournalHeader = JournalHeader(),
        resumes: Bool = false
    ) {
        let unfinished = (resumes ? folder?.files(of: header.task) : nil)?.first { file in
            guard let other = file.header, (other.task, other.top) == (header.task, header.top),
                header.path.isEmpty || header.path == other.path,
                file.concerns(header.machine, as: other)
            else { return false }
            return file.entries.values.contains { $0.round != nil }
        }
        let file = unfinished ?? folder?.newFile(of: header.task)
        (self.folder, self.header, log) = (folder, header, JournalLog(file, header))
        versions = folder.flatMap { all in file.map { .init(in: all, of: $0, root: header.root) } }
        _ = log.begin()
    }

    // MARK: Batches

    /// Runs `body` while no other client changes the destination; calls `wait` until then.
    package func locked<Value>(
        wait: (LockPlace) throws -> Void = { _ in }, _ body: () throws -> Value
    ) throws -> Value {
        let lock = try folder?.lock(header.root, wait: wait)
        if log.begin() { offers = [:] }
        defer {
            failure.error = failure.error ?? log.failure
            log.end()
            versions?.close()
            latest = nil
            withExtendedLifetime(lock) {}
        }
        return try body()
    }

    /// Flushes the journal to the disk, and removes old versions if that is due.
    package func sync() {
        if let error = failure.error, !failure.isTold, folder?.files().isEmpty == false {
            failure.isTold = true
            note(.unrecorded(cause: "\(error)"))
        }
        if log.sync() { versions?.survey().forEach(note) }
    }

    /// Removes kept versions from a full disk; `false` if it has none.
    func makeRoom(in destination: String) -> Bool {
        guard let notes = versions?.makeRoom(in: destination) else { return false }
        notes.forEach(note)
        return true
    }

    /// The files whose content the download has replaced, by their absolute paths, with their mtimes.
    package var replacedFiles: [(path: String, nanoseconds: Int64)] {
        log.entries.values.filter {
            $0.before?.kind == .file && $0.after?.kind == .file && $0.changesContent
        }.map { ("/\($0.path)", $0.after?.modifiedNanoseconds ?? 0) }
    }

    // MARK: Changes

    /// Begins a change that loses nothing; `record` completes it.
    func draft(_ file: LocalFile, being local: FileStatus?) -> JournalEntry {
        if latest?.folder !== file.folder.file {
            let path = file.folder.realPath ?? TreePath(real: Files.realPath(file.folder.localPath))
            latest = (file.folder.file, path)
        }
        let path = (latest?.path ?? .root).appending(file.name[...])
        if var entry = log.entry(at: path, having: local), !entry.isTakenBack {
            let isOurs = local.map(entry.leaves) == true
            if isOurs || entry.version != .inPlace && entry.before != nil {
                entry.previous = isOurs ? local : nil
                return entry
            }
        }
        return JournalEntry(
            path: path, before: local, version: local == nil ? .nowhere : .inPlace, previous: local)
    }

    /// Begins a change that replaces or removes a file or link, by keeping that.
    ///
    /// What cannot be kept for `undo` becomes a backup.
    ///
    /// - Parameters:
    ///   - file: The file or link.
    ///   - local: Its status.
    ///   - place: Where a backup goes in `.magpie/replaced`.
    ///   - cause: Why it needs one; with `nil`, it is only kept for `undo`.
    ///   - isRound: Whether a later round may have to put it back.
    /// - Returns: The entry for `record`, and any backup; `nil` if it can be kept nowhere, and must stay.
    /// - Throws: If a backup that has a `cause` has failed.
    func keep(
        _ file: LocalFile, being local: FileStatus,
        at place: @autoclosure () -> ReplacedFiles.Place,
        because cause: BackupCause?, isRound: Bool = false
    ) throws(FileTreeError) -> (entry: JournalEntry, backup: Backup?)? {
        var entry = draft(file, being: local)
        if cause == nil, entry.version == .inPlace, let versions {
            do throws(KeepingObstacle) {
                guard log.prepare() else { throw .failure(log.failure.map { "\($0)" } ?? "") }
                entry.version = .kept(try versions.keep(file, being: local))
                return (entry, nil)
            } catch {
                guard let folder = try? backUp(file, at: place(), for: &entry) else { return nil }
                return (entry, Backup(folder: folder, cause: .unkept(error)))
            }
        }
        if cause == nil, entry.version == .inPlace ? !isRound : entry.previous != nil {
            // There is no `undo` inside a task; or this download has brought that version itself.
            if entry.version == .inPlace { entry.version = .nowhere }
            return (entry, nil)
        }
        let folder = try backUp(file, at: place(), for: &entry)
        return (entry, Backup(folder: folder, cause: cause ?? .history))
    }

    /// Puts a file into `.magpie/replaced`, and returns the folder; `copies` lets it grow in place.
    func backUp(
        _ file: LocalFile, at place: ReplacedFiles.Place, copies: Bool = false,
        for entry: inout JournalEntry
    ) throws(FileTreeError) -> String {
        let (backup, folder) = try backups.keep(file, at: place, copies: copies)
        if entry.version == .inPlace {
            entry.version =
                backup.folder.realPath.map { .kept($0.appending(backup.name[...])) } ?? .nowhere
            if log.prepare() { entry.spare = versions?.addSpare(of: backup, from: file) }
        }
        return folder
    }

    /// Records what a change is about to leave.
    func record(
        _ draft: JournalEntry, leaving after: FileStatus?, round: JournalEntry.Round?,
        checksum: UInt64? = nil
    ) {
        guard round != nil || !draft.path.names.contains(Self.callsFolder) else { return }
        var entry = draft
        (entry.after, entry.afterChecksum, entry.round) = (after, checksum, round)
        if entry.version == .inPlace, entry.before?.kind != .folder { entry.isAltered = true }
        log.add(entry)
    }

    /// Removes a file or link that has not changed since `local`, after keeping it as `keep` does.
    func remove(
        _ file: LocalFile, being local: FileStatus, to place: ReplacedFiles.Place,
        because cause: BackupCause?
    ) throws(FileTreeError) -> (isRemoved: Bool, backup: Backup?) {
        guard let (entry, backup) = try keep(file, being: local, at: place, because: cause),
            file.isStill(local)
        else { return (false, nil) }
        record(entry, leaving: nil, round: nil)
        try file.remove()
        return (true, backup)
    }

    /// Removes a folder if it is empty.
    @discardableResult
    func removeFolder(_ folder: LocalFile) -> Bool {
        var entry = draft(folder, being: folder.status)
        guard entry.previous?.kind == .folder, (try? folder.remove()) != nil else { return false }
        if entry.version == .inPlace { entry.version = .nowhere }
        record(entry, leaving: nil, round: nil)
        return true
    }

    func noteCreated(_ folder: LocalFile, round: JournalEntry.Round?) {
        record(draft(folder, being: nil), leaving: folder.status, round: round)
    }

    /// The entry whose change has left this very file.
    func entry(leaving local: FileStatus) -> JournalEntry? { log.entry(leaving: local) }

    // MARK: Rounds

    /// The ranks or chunks whose rounds have brought entries that are not final yet.
    package var openWriters: [Int] { log.open.filter { !$1.isEmpty }.map(\.key) }

    /// The entries from the rounds of a rank or chunk; a folder comes after its content.
    func openEntries(of writer: Int) -> [JournalEntry] {
        (log.open[writer] ?? []).sorted(by: >).compactMap { log.entries[$0] }
    }

    /// Declares the files from the rounds of a rank or chunk final.
    package func release(_ writer: Int) {
        offers[writer] = nil
        openEntries(of: writer).forEach(release)
    }

    /// Takes back what rounds have done to a path, unless the user has changed it since.
    func takeBack(_ entry: JournalEntry, keeps: Bool, _ origins: FileOrigins) throws(FileTreeError)
    {
        guard let reversal = Reversal(entry), let local = reversal.file.status,
            local.isSameFile(as: entry.after) || local.isSameFile(as: entry.previous)
                || reclaimed.contains(local)
        else { return release(entry) }
        guard entry.hasOldVersion else {
            note(.expired(reversal.file.path))
            return release(entry)
        }
        if local.kind == .folder {
            guard (try? reversal.file.remove()) != nil else { return release(entry) }
        } else if keeps || !origins.wasDownloaded(local), entry.changesContent {
            let folder = try backups.keep(reversal.file, at: header.backup(of: entry.path)).folder
            let path = reversal.file.path
            note(
                entry.before == nil
                    ? .withdrawn(path, keptIn: folder) : .replaced(path, Backup(folder: folder)))
        }
        try reversal.run(origins)
        log.add(
            JournalEntry(
                path: entry.path, before: entry.before, version: .inPlace,
                after: reversal.file.status))
    }

    private func release(_ entry: JournalEntry) {
        var entry = entry
        entry.round = nil
        log.add(entry)
    }
}
