import Glibc

/// Compares the local folder with a run's final files, after the results were merged.
///
/// It optionally removes the files that the task deleted, and never follows symbolic links.
package final class FolderComparison {
    /// The differences between the local folder and the run's files; each list is sorted by path.
    package struct Findings: Hashable, Sendable {
        /// Paths that the task deleted but that still exist locally.
        package var staying: [TreePath] = []
        /// Local files that were moved to the backup folder, `place`, because the task deleted
        /// them.
        package var moved: [TreePath] = []
        /// The backup folder, in `.magpie/replaced`.
        package var place = ""
        /// The topmost local paths that were not uploaded, yet had a file overwritten by an output.
        package var unsent: [TreePath] = []
        /// Local files that remain from older downloads, inside folders that were not uploaded and
        /// that the task created again.
        package var leftovers: [TreePath] = []
        /// Local files from the task that this one resumes with `--checkpoint .`, which its results lack.
        package var unresumed: [TreePath] = []

        /// No differences.
        package init() {}
    }

    /// The most entries examined in the search for files left by older downloads.
    private static let searchedCountMax = 200_000

    private let folder: String
    private let origins: FileOrigins
    private let journal: ChangeJournal
    private let downloads: DownloadGlobs?
    /// Whether the whole folder was sent (except ignored files), and the upload is on record.
    private let isWhole: Bool
    private let deletes: Bool
    private let lineage: Lineage
    private var startNanoseconds: Int64 { lineage.submittedNanoseconds ?? .min }
    private var writers = LocalWriters()
    private lazy var sentFolders = origins.sentFolders
    private var deleted: Set<TreePath> = []
    private var isSequence = false
    private lazy var laterDeletions = LaterDeletions(in: folder, origins, for: lineage)
    /// The results that a later step has deleted, and that this download has brought back.
    private var revived: Set<TreePath> = []
    /// The hashes of the paths that the task has made or changed, and of the folders above them.
    private var written: Set<UInt64> = []
    /// The topmost folders that the task wrote and the upload lacked.
    private var remade: Set<TreePath> = []
    private var unsent: Set<TreePath> = []
    /// The moved files by inode; a move changes the ctime of their other hard links.
    private var movedFiles: [UInt64: FileStatus] = [:]
    private var searchedCount = 0
    private var findings = Findings()
    /// What the folder has exchanged with the task, if that has `--sync`.
    package var synced: SyncedTree?
    /// The folder that gets `.magpie/replaced`, and this folder's path below it; by default this folder.
    package var backups: (folder: String, names: [String])?

    /// Creates a comparison of a local folder with the results of one run.
    ///
    /// - Parameters:
    ///   - folder: The local folder that stands for `/work`.
    ///   - origins: What the run was sent.
    ///   - journal: The download's journal.
    ///   - downloads: Its patterns, if it has any; what they do not match is not compared.
    ///   - isWhole: Whether all of the folder was sent, but for what is ignored.
    ///   - deletes: Whether deleted files move to `.magpie/replaced`, if they are as they were sent.
    ///   - lineage: The run, and its parents.
    package init(
        of folder: String, _ origins: FileOrigins, _ journal: ChangeJournal,
        downloads: DownloadGlobs?, isWhole: Bool,
        deletes: Bool, lineage: Lineage
    ) {
        (self.deletes, self.journal, self.lineage) = (deletes, journal, lineage)
        (self.folder, self.origins, self.downloads) = (folder, origins, downloads)
        self.isWhole = isWhole && origins.knowsUpload
    }

    /// Notes what the task, or one of its chunks or ranks, has deleted.
    package func add(_ marks: OutputMarks) {
        // Each member of a sequence has the whole state, and may have deleted an earlier one's file.
        if marks.isOfSequence { (deleted, written, isSequence) = ([], [], true) }
        deleted.formUnion(marks.deleted)
    }

    /// Whether the task has deleted anything.
    package var hasDeletions: Bool { !deleted.isEmpty }

    /// Whether some of the deletions are those of a later step.
    package var hasLaterDeletions: Bool { !revived.isEmpty }

    /// Runs the comparison, once all files are downloaded.
    ///
    /// - Returns: The differences, and the files that were moved.
    /// - Throws: If a file could not be backed up, and so was left in place.
    package func finish() throws(FileTreeError) -> Findings {
        var last: TreePath?
        var gone: [TreePath] = []
        findDeletedCheckpoints()
        for path in deleted.union(revived).sorted() where last?.contains(path) != true {
            last = path
            guard !liesInUncopiedRepository(path) else { continue }
            if let parent = OutputFolder.parent(of: path, in: folder) {
                findings.staying += try remove(path, in: parent)
            } else if path.exists(in: folder), isCovered(path, isFolder: true) {
                findings.staying.append(path)
            }
            if deletes, !path.exists(in: folder) { gone.append(path) }
        }
        laterDeletions.add(gone)
        for path in remade.sorted() where !isCache(path) {
            guard let parent = OutputFolder.parent(of: path, in: folder) else { continue }
            findLeftovers(at: path, in: parent.file)
        }
        findings.unsent = unsent.filter { !isCache($0) }.sorted()
        return findings
    }

    // MARK: During a merge

    /// Records that the task made or changed an entry.
    func note(_ entry: TreeEntry) {
        if deletes, laterDeletions.contains(entry.path), !entry.path.exists(in: folder) {
            revived.insert(entry.path)
        }
        guard !revived.contains(entry.path) else { return }
        var path = entry.path
        while !path.isRoot, written.insert(path.stableHash).inserted { path = path.parent }
        guard isWhole, entry.kind == .folder, sentFolders.contains(entry.path.parent),
            !sentFolders.contains(entry.path)
        else { return }
        remade.insert(entry.path)
    }

    /// Records that an output replaced a local file that was not among the task's inputs.
    func noteUnsent(_ path: TreePath) {
        guard isWhole else { return }
        var top = path
        while !sentFolders.contains(top.parent) { top = top.parent }
        unsent.insert(top)
    }

    /// Removes a local input folder that the task replaced with a file or link, if deletion is
    /// allowed.
    func clearFolder(at path: TreePath, for parent: OutputFolder) throws(FileTreeError) {
        let name = FileName(path.name)
        guard deletes, parent.file.status(of: name)?.kind == .folder,
            path.name != LocalOnlyFolder.gitName,
            let outer = OutputFolder.parent(of: path, in: folder),
            let file = outer.file.openFolder(name)
        else { return }
        let inner = OutputFolder(file: file, path: path, localPath: outer.localPath(of: path.name))
        // If a child can't be removed, the merge reports a conflict.
        for child in Self.content(of: file, at: path).sorted() { _ = try remove(child, in: inner) }
        journal.removeFolder(LocalFile(path.name, in: outer))
    }

    // MARK: Deletions

    /// Removes a local path that the task deleted; returns the topmost paths that had to stay.
    private func remove(_ path: TreePath, in parent: OutputFolder)
        throws(FileTreeError) -> [TreePath]
    {
        let name = FileName(path.name)
        guard let status = parent.file.status(of: name),
            [path, path.database ?? path].contains(where: {
                downloads?.decision(on: $0, isFolder: status.kind == .folder) != .skip
            })
        else { return [] }
        let isWritten = written.contains(path.stableHash)
        guard status.kind == .folder else {
            guard !isWritten, !origins.isFromStep(after: lineage.task, status),
                !belongsToStayingFile(path, in: parent)
            else { return [] }
            let isKnown =
                wasSent(status) || synced?.wasSent(status, at: path) == true
                || revived.contains(path) && origins.wasDownloaded(status)
            guard deletes, isKnown, !isSetNeeded(around: path, in: parent),
                !writers.hold(LocalFile(path.name, in: parent)),
                let place = try journal.remove(
                    LocalFile(path.name, in: parent), being: status,
                    to: backupPlace(of: path), because: .history
                ).backup?.folder
            else { return [path] }
            (findings.place, movedFiles[status.inode]) = (place, status)
            findings.moved.append(path)
            return []
        }
        let isGone = !isWritten && isCovered(path, isFolder: true)
        guard deletes || !isGone, path.name != LocalOnlyFolder.gitName,
            let file = parent.file.openFolder(name)
        else { return [path] }
        let inner = OutputFolder(file: file, path: path, localPath: parent.localPath(of: path.name))
        var staying: [TreePath] = []
        for child in Self.content(of: file, at: path).sorted() {
            staying += try remove(child, in: inner)
        }
        guard isGone else { return staying }
        return journal.removeFolder(LocalFile(path.name, in: parent)) ? [] : [path]
    }

    private func backupPlace(of path: TreePath) -> ReplacedFiles.Place {
        let above = backups?.names.map { ArraySlice($0.utf8) } ?? []
        return ReplacedFiles.Place(folder: backups?.folder ?? folder, names: above + path.names)
    }

    /// Whether a path must be kept because it lies in a `.git` that was not downloaded.
    ///
    /// In a downloaded `.git`, the task's deletions apply, to remove stale refs.
    private func liesInUncopiedRepository(_ path: TreePath) -> Bool {
        sequence(first: path) { $0.isRoot ? nil : $0.parent }.contains {
            $0.name == LocalOnlyFolder.gitName && !written.contains($0.stableHash)
        }
    }

    /// Whether `path` is a companion file, such as a journal, whose main file still exists.
    ///
    /// Such a companion may hold the user's local changes. If the merge replaced the main file, it
    /// has already moved the old companions away.
    private func belongsToStayingFile(_ path: TreePath, in parent: OutputFolder) -> Bool {
        guard let main = path.mainFile, path.isJournal || written.contains(main.stableHash)
        else { return false }
        return parent.file.status(of: FileName(main.name)) != nil
    }

    /// Whether the file and its companion files, such as journals, must stay: one of them is in
    /// use, or a journal holds data that was not uploaded.
    private func isSetNeeded(around path: TreePath, in parent: OutputFolder) -> Bool {
        guard let set = CompanionSet(around: path.name, in: parent.file) else { return false }
        return set.isInUse { wasSent($0) || $0.changedNanoseconds < startNanoseconds }
            || set.companions.contains {
                TreePath(unchecked: $0.name).holdsRows(sizeBytes: $0.status.sizeBytes)
                    && !wasSent($0.status)
            }
    }

    private func wasSent(_ status: FileStatus) -> Bool {
        var movedLink = movedFiles[status.inode]
        movedLink?.changedNanoseconds = status.changedNanoseconds
        return movedLink == status || origins.wasSent(status)
            || origins.wasDownloaded(status, from: lineage.ancestors + [FileOrigins.uploadAuthor])
            || isSequence && origins.wasDownloaded(status, from: [lineage.task])
    }

    private func isCovered(_ path: TreePath, isFolder: Bool) -> Bool {
        downloads?.matches(path, isFolder: isFolder) ?? true
    }

    // MARK: Leftovers

    /// Counts what a retry's checkpoint folders no longer have as deleted; no mark names that.
    private func findDeletedCheckpoints() {
        for top in lineage.resumed?.folders ?? []
        where top.isRoot ? !written.isEmpty : written.contains(top.stableHash) {
            guard let parent = OutputFolder.parent(of: top, in: folder),
                let opened = top.isRoot ? parent.file : parent.file.openFolder(FileName(top.name))
            else { continue }
            let paths = Self.content(of: opened, at: top).flatMap { unresumed(at: $0, in: opened) }
            // A checkpoint of the whole folder lacks ignored files, which the retry has never seen.
            if top.isRoot { findings.unresumed += paths.sorted() } else { deleted.formUnion(paths) }
        }
    }

    /// The topmost paths that came from the task that this one resumes, and that its results lack.
    private func unresumed(at path: TreePath, in parent: Descriptor) -> [TreePath] {
        searchedCount += 1
        guard searchedCount <= Self.searchedCountMax, let tasks = lineage.resumed?.tasks,
            let status = parent.status(of: FileName(path.name))
        else { return [] }
        let isLacking = !written.contains(path.stableHash)
        guard status.kind == .folder, let inner = parent.openFolder(FileName(path.name)) else {
            return isLacking && isCovered(path, isFolder: false) && !origins.wasSent(status)
                && origins.wasDownloaded(status, from: tasks) ? [path] : []
        }
        let content = Self.content(of: inner, at: path)
        let paths = content.flatMap { unresumed(at: $0, in: inner) }
        return isLacking && !paths.isEmpty && paths == content ? [path] : paths
    }

    private func findLeftovers(at path: TreePath, in parent: Descriptor) {
        searchedCount += 1
        guard searchedCount <= Self.searchedCountMax, !path.isBytecode,
            let status = parent.status(of: FileName(path.name))
        else { return }
        if status.kind == .folder, let inner = parent.openFolder(FileName(path.name)) {
            for child in Self.content(of: inner, at: path) {
                findLeftovers(at: child, in: inner)
            }
        } else if status.changedNanoseconds < startNanoseconds, !written.contains(path.stableHash),
            isCovered(path, isFolder: false), origins.wasDownloaded(status)
        {
            findings.leftovers.append(path)
        }
    }

    /// Whether a folder has a `CACHEDIR.TAG`; caches do not affect a program's results.
    private func isCache(_ path: TreePath) -> Bool {
        path.appending(ArraySlice("CACHEDIR.TAG".utf8)).exists(in: folder)
    }

    private static func content(of folder: Descriptor, at path: TreePath) -> [TreePath] {
        var listing = FolderListing(folder, countMax: Int(TreeLimits.entryCountMax))
        var paths: [TreePath] = []
        while let name = listing?.next() { paths.append(path.appending(name)) }
        return paths.filter { TreePath.isValid($0.bytes) }
    }
}
