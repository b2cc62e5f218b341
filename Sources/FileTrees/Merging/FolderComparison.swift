import Glibc

/// Finds where the folder that was sent differs, after all merges of a run, from what a local run would
/// have left, and removes what the task has deleted if that is wanted.
///
/// It follows no link.
package final class FolderComparison {
    /// The differences, each in the order of paths.
    package struct Findings: Hashable, Sendable {
        /// What the task has deleted, and is still here.
        package var staying: [TreePath] = []
        /// The files that it has deleted, and that were moved to `place`.
        package var moved: [TreePath] = []
        /// A folder in `.magpie/replaced`.
        package var place = ""
        /// The topmost paths that were not sent, at or below which the task has replaced a file.
        package var unsent: [TreePath] = []
        /// Earlier downloads in folders that were not sent, and that the task has created again.
        package var leftovers: [TreePath] = []
    }

    /// Takes the old versions of all merges, and the deleted files.
    package let replaced = ReplacedFiles()
    /// Whether an input was sent from the same path in the folder.
    package var wasSentInPlace: (TreePath) -> Bool = { _ in false }

    /// How many entries are looked at in the search for leftovers.
    private static let searchedCountMax = 200_000
    /// How programs, objects and their archives begin.
    private static let compiledMarks = ["\u{7F}ELF", "!<ar"].map { Array($0.utf8) }

    private let folder: String
    private let origins: FileOrigins
    private let downloads: DownloadGlobs?
    /// Whether all of the folder was sent but what is ignored, and it is known what that was.
    private let isWhole: Bool
    private let deletes: Bool
    private let startNanoseconds: Int64
    private lazy var sentFolders = origins.sentFolders
    private var deleted: Set<TreePath> = []
    /// The hashes of the paths that the task has made or changed, and of the folders above them.
    private var written: Set<UInt64> = []
    /// The topmost folders among them that were not sent.
    private var remade: Set<TreePath> = []
    private var unsent: Set<TreePath> = []
    /// The files that were moved, by their inodes; that has changed the ctime of their other names.
    private var movedFiles: [UInt64: FileStatus] = [:]
    private var searchedCount = 0
    private var findings = Findings()

    /// Describes a run.
    ///
    /// - Parameters:
    ///   - folder: The local folder that stands for `/work`.
    ///   - origins: What the run was sent.
    ///   - downloads: Its patterns, if it has any; what they do not match is not compared.
    ///   - isWhole: Whether all of the folder was sent, but for what is ignored.
    ///   - deletes: Whether deleted files move to `replaced`, if they are as they were sent.
    ///   - nanoseconds: When the run began, since 1970.
    package init(
        of folder: String, _ origins: FileOrigins, downloads: DownloadGlobs?, isWhole: Bool,
        deletes: Bool, since nanoseconds: Int64
    ) {
        (self.deletes, startNanoseconds) = (deletes, nanoseconds)
        (self.folder, self.origins, self.downloads) = (folder, origins, downloads)
        self.isWhole = isWhole && origins.knowsUpload
    }

    /// Notes what the task, or one of its chunks or ranks, has deleted.
    package func add(_ marks: OutputMarks) { deleted.formUnion(marks.deleted) }

    /// Whether the task has deleted anything.
    package var hasDeletions: Bool { !deleted.isEmpty }

    /// Compares, once all files have come back.
    ///
    /// - Returns: What differs, or was done.
    /// - Throws: If a file could not be kept, and has therefore stayed.
    package func finish() throws(FileTreeError) -> Findings {
        var last: TreePath?
        for path in deleted.sorted() where last?.contains(path) != true {
            last = path
            guard !liesInUncopiedRepository(path) else { continue }
            if let parent = OutputFolder.parent(of: path, in: folder) {
                findings.staying += try remove(path, in: parent)
            } else if MergeHistory.exists(path, in: folder), isCovered(path, isFolder: true) {
                findings.staying.append(path)
            }
        }
        for path in remade.sorted() where !isCache(path) {
            guard let parent = OutputFolder.parent(of: path, in: folder) else { continue }
            findLeftovers(at: path, in: parent.file)
        }
        findings.unsent = unsent.filter { !isCache($0) }.sorted()
        return findings
    }

    // MARK: During a merge

    /// The task has made or changed an entry.
    func note(_ entry: TreeEntry) {
        var path = entry.path
        while !path.isRoot, written.insert(path.stableHash).inserted { path = path.parent }
        guard isWhole, entry.kind == .folder, sentFolders.contains(entry.path.parent),
            !sentFolders.contains(entry.path)
        else { return }
        remade.insert(entry.path)
    }

    /// A local file that was not sent has been replaced with other content.
    ///
    /// Compiled code is the same whether or not its old version was there.
    func noteUnsent(_ path: TreePath, _ file: Descriptor?) {
        guard isWhole, !path.isBytecode, !Self.compiledMarks.contains(file?.read(count: 4) ?? [])
        else { return }
        var top = path
        while !sentFolders.contains(top.parent) { top = top.parent }
        unsent.insert(top)
    }

    /// The unchanged uploads in a tree that are gone here, and the folders that hold nothing else.
    func removedHere(_ marks: OutputMarks, in manifest: TreeManifest, from source: some BlobSource)
        throws -> Set<TreePath>
    {
        var gone = OutputMarks()
        gone.unchanged = marks.unchanged.filter {
            wasSentInPlace($0)
                && OutputFolder.parent(of: $0, in: folder)?.file.status(of: FileName($0.name))
                    == nil
        }
        var paths = gone.unchangedWithFolders
        guard !paths.isEmpty else { return [] }
        try manifest.forEachEntry(from: source) { entry in
            guard !paths.contains(entry.path) else { return }
            var above = entry.path.parent
            while paths.remove(above) != nil { above = above.parent }
        }
        return paths
    }

    /// Deletes a sent folder in whose place the task has a file or a link, as far as it may be.
    func clearFolder(at path: TreePath, for parent: OutputFolder) throws(FileTreeError) {
        let name = FileName(path.name)
        guard deletes, parent.file.status(of: name)?.kind == .folder,
            path.name != LocalOnlyFolder.gitName,
            let outer = OutputFolder.parent(of: path, in: folder),
            let file = outer.file.openFolder(name)
        else { return }
        let inner = OutputFolder(file: file, path: path, localPath: outer.localPath(of: path.name))
        // If anything stays, the merge reports the folder.
        for child in Self.content(of: file, at: path).sorted() { _ = try remove(child, in: inner) }
        unlinkat(outer.descriptor, name.text, AT_REMOVEDIR)
    }

    // MARK: Deletions

    /// Returns what stays although the task has deleted it; a folder stands for its content.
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
            guard !isWritten, !belongsToStayingFile(path, in: parent) else { return [] }
            guard deletes, wasSent(status), !isSetNeeded(around: path, in: parent),
                let place = try replaced.move(
                    path.name, being: status, in: parent, as: path.names, below: folder)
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
        return unlinkat(parent.descriptor, name.text, AT_REMOVEDIR) == 0 ? [] : [path]
    }

    /// A `.git` that has not come back must stay whole, and one that has must lose its stale references.
    private func liesInUncopiedRepository(_ path: TreePath) -> Bool {
        sequence(first: path) { $0.isRoot ? nil : $0.parent }.contains {
            $0.name == LocalOnlyFolder.gitName && !written.contains($0.stableHash)
        }
    }

    /// The merge has moved those companions whose file it replaced; the others may hold local work.
    private func belongsToStayingFile(_ path: TreePath, in parent: OutputFolder) -> Bool {
        guard let main = path.mainFile, path.isJournal || written.contains(main.stableHash)
        else { return false }
        return parent.file.status(of: FileName(main.name)) != nil
    }

    /// Whether the file belongs with others that are in use, or that have rows which were not sent.
    private func isSetNeeded(around path: TreePath, in parent: OutputFolder) -> Bool {
        guard let set = CompanionSet(around: path.name, in: parent.file) else { return false }
        return set.isInUse { wasSent($0) || $0.changedNanoseconds < startNanoseconds }
            || set.companions.contains {
                TreePath(unchecked: $0.name).holdsRows(sizeBytes: $0.status.sizeBytes)
                    && !wasSent($0.status)
            }
    }

    private func wasSent(_ status: FileStatus) -> Bool {
        var twin = movedFiles[status.inode]
        twin?.changedNanoseconds = status.changedNanoseconds
        return twin == status || origins.wasSent(status)
    }

    private func isCovered(_ path: TreePath, isFolder: Bool) -> Bool {
        downloads?.matches(path, isFolder: isFolder) ?? true
    }

    // MARK: Leftovers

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

    /// A program gives the same results without its cache.
    private func isCache(_ path: TreePath) -> Bool {
        MergeHistory.exists(path.appending(ArraySlice("CACHEDIR.TAG".utf8)), in: folder)
    }

    private static func content(of folder: Descriptor, at path: TreePath) -> [TreePath] {
        var listing = FolderListing(folder, countMax: Int(TreeLimits.entryCountMax))
        var paths: [TreePath] = []
        while let name = listing?.next() { paths.append(path.appending(name)) }
        return paths.filter { TreePath.isValid($0.bytes) }
    }
}
