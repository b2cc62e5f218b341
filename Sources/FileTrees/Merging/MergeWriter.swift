import Glibc
import Model

/// Writes a tree into a folder that holds a user's files, and loses none of them.
///
/// Files get temporary names, and conflicts are checked last, to notice edits during a download.
final class MergeWriter {
    private let options: MergeOptions
    private let placer: EntryPlacer
    private let cache: CacheUpdate?
    private let times: LocalTimes
    private var folders: FolderStack?
    private var bounds: LinkBounds?
    private var portable = PortableNames()
    private var current: IncomingEntry?
    private var destination: MergeDestination { placer.destination }

    init(destination: String, options: MergeOptions) {
        self.options = options
        cache = options.scope.subpath.isRoot ? options.records.cache.map(CacheUpdate.init) : nil
        placer = EntryPlacer(destination: destination, options: options, cache: cache)
        times = LocalTimes(editNanoseconds: options.policy.editNanoseconds)
    }

    /// The path of the partly downloaded file that would remain if the merge stopped now.
    var partialPath: String? { current?.new.partialPath }

    /// Whether the merge skips the entry to protect a `LocalOnlyFolder`; if so, reports a note.
    func leavesUntouched(_ entry: TreeEntry) -> Bool {
        guard LocalOnlyFolder.mayBe(entry), entry.path != options.scope.subpath,
            !options.scope.namedPaths.contains(where: entry.path.contains)
        else { return false }
        let path = destination.localPath(below: entry.path)
        guard let kind = LocalOnlyFolder(at: path, origins: options.records.origins) else {
            return false
        }
        options.observer.note(.untouched(String(decoding: path, as: UTF8.self), kind, entry.path))
        return true
    }

    /// The unchanged inputs that stay deleted here, and the folders that contain nothing else.
    func removedHere(in manifest: TreeManifest, from source: some BlobSource) throws -> Set<
        TreePath
    > {
        guard let wasSentInPlace = options.policy.wasSentInPlace else { return [] }
        var gone = OutputMarks()
        gone.unchanged = options.provenance.marks.unchanged.filter {
            let claim = MergeRule.claim(
                on: Standing(.absent), isWritten: false, isNamed: !wasSentInPlace($0),
                mutation: options.policy.mutation)
            return options.scope.subpath.contains($0) && !claim.writes
                && Descriptor.workingDirectory.status(
                    of: FileName(destination.localPath(ofFile: $0))) == nil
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

    func write(_ piece: TreeReader.Piece) throws(FileTreeError) {
        switch piece {
        case .entry(var entry):
            if options.scope.takesContent, entry.kind == .folder,
                entry.path == options.scope.subpath
            {
                return placer.destination.takeContent()
            }
            try placeCurrent()
            let nanoseconds = entry.modifiedNanoseconds
            if times.adjust(&entry) { options.observer.note(.backdated) }
            cache?.begin(entry)
            if placer.finder.isResult(entry) { options.records.comparison?.note(entry) }
            let folders = try openFolders()
            let parent = try folders.parent(of: entry.path)
            var name = destination.name(of: entry.path)
            if let other = portable.replacement(for: name, in: parent.file) {
                name = other
                options.observer.note(.respelled(parent.localPath(of: name)))
            }
            if entry.kind == .folder {
                options.records.unsynced?.add(name, in: parent.file)
                folders.push(try folder(for: entry, named: name, in: parent))
            } else {
                current = try begin(entry, named: name, in: parent, treeNanoseconds: nanoseconds)
            }
            if current == nil { options.round?.noteMerged(entry.path) }
        case .content(let bytes, let extent):
            try current?.write(bytes)
            cache?.add(extent)
        }
    }

    func finish() throws(FileTreeError) -> MergeResult {
        try placeCurrent()
        try openFolders().closeAll()
        let touches = placer.order.restore()
        for touch in touches where touch.after.kind != .folder {
            options.records.origins.recordReturn(of: touch.before, as: touch.after)
        }
        cache?.commit(after: touches)
        for link in placer.links where access(link.path, F_OK) != 0 {
            options.observer.note(
                .dangling(link.path, target: String(decoding: link.target, as: UTF8.self)))
        }
        return placer.result
    }

    private func openFolders() throws(FileTreeError) -> FolderStack {
        if let folders { return folders }
        let top = try destination.open(options.records.journal)
        let opened = FolderStack(top)
        (folders, bounds) = (opened, LinkBounds(of: top, isNamed: options.policy.isNamedLink))
        return opened
    }

    /// Whether an entry may be written through a local link; if not, reports a note.
    private func follows(
        _ name: [UInt8], in parent: OutputFolder, to end: LocalLink.End, for entry: TreeEntry
    ) -> Bool {
        if bounds?.admits(entry.path, at: end, ofLink: name, in: parent) == true { return true }
        if placer.finder.isResult(entry) {
            options.observer.note(.unfollowed(parent.localPath(of: name), entry.path))
        }
        return false
    }

    // MARK: Folders

    private func folder(
        for entry: TreeEntry, named name: [UInt8], in parent: OutputFolder
    ) throws(FileTreeError) -> OutputFolder {
        func create(_ name: [UInt8]) throws(FileTreeError) -> OutputFolder? {
            let mode = LocalAccess.creationMode(for: entry.mode) | 0o700
            var created = try parent.create(entry, named: name, mode: mode)
            created?.closing = .settle(entry)
            if created != nil {
                placer.order.note(entry, named: name, in: parent)
                options.records.journal.noteCreated(
                    LocalFile(name, in: parent), round: options.round?.mark(for: entry))
            }
            return created
        }
        if let created = try create(name) { return created }
        let local = parent.file.status(of: FileName(name))
        if local?.kind == .folder { return try parent.open(entry, named: name) }
        var obstacle = MergeConflict.Reason.differentKind
        if let local {
            let link = LocalLink(named: name, in: parent, local, options.records.origins)
            if let link, !link.wasSent {
                if let end = link.end(), end.status?.kind == .folder {
                    if follows(name, in: parent, to: end, for: entry) {
                        return try end.open(entry, shownAs: parent.localPath(of: name))
                    }
                    obstacle = .outwardLink
                }
            } else {
                let leaves = link?.staysInside(at: destination.names(of: entry.path)) == false
                if try placer.clear(
                    LocalFile(name, in: parent), being: local, for: entry, backsUp: leaves),
                    let created = try create(name)
                {
                    return created
                }
            }
        }
        if let other = options.round?.offer(at: entry.path)?.savedName,
            parent.file.status(of: FileName(other))?.kind == .folder
        {
            return try parent.open(entry, named: other)
        }
        for other in placer.beside.candidates(for: name, in: parent) {
            guard let created = try create(other) else { continue }
            placer.report(obstacle, LocalFile(name, in: parent), savedAs: other, as: entry)
            options.round?.noteMerged(entry.path, as: other)
            return created
        }
        throw BesideNames.exhaustion(beside: name, in: parent)
    }

    // MARK: Files and links

    /// Creates the entry under a temporary name; `nil` for a link that is there already, or that
    /// the file system cannot hold.
    private func begin(
        _ entry: TreeEntry, named name: [UInt8], in parent: OutputFolder, treeNanoseconds: Int64
    ) throws(FileTreeError) -> IncomingEntry? {
        var (entry, name, parent) = (entry, name, parent)
        var obstacle = MergeConflict.Reason.differentKind
        if entry.kind == .link {
            let (local, original) = (parent.file.linkTarget(of: FileName(name)), entry.linkTarget)
            LocalLink.prepare(&entry)
            // Rewriting an identical link would mark the user's link as made by a task.
            guard local != original, local != entry.linkTarget else {
                placer.result.identicalCount += 1
                return nil
            }
        } else if let local = parent.file.status(of: FileName(name)),
            let link = LocalLink(named: name, in: parent, local, options.records.origins),
            !link.wasSent,
            let end = link.end(), end.takesFile
        {
            if follows(name, in: parent, to: end, for: entry) {
                (parent, name) = (end.folder, end.name)
            } else {
                obstacle = .outwardLink
            }
        }
        let access = LocalAccess(of: entry, replacing: name, in: parent, options.records.origins)
        let mode = access == nil ? LocalAccess.creationMode(for: entry.mode) : 0o600
        var hasher = options.round != nil && options.round?.postpone == nil ? BlobHasher() : nil
        hasher?.update(entry.linkTarget)
        do {
            return IncomingEntry(
                new: try NewEntry(entry, in: parent, named: .temporary(), mode: mode), name: name,
                access: access, hasher: hasher, obstacle: obstacle, treeNanoseconds: treeNanoseconds
            )
        } catch  where error.code == .noLinks {
            let target = String(decoding: entry.linkTarget, as: UTF8.self)
            options.observer.note(.unlinkable(parent.localPath(of: name), target: target))
            return nil
        }
    }

    private func placeCurrent() throws(FileTreeError) {
        guard let incoming = current.take() else { return }
        try incoming.new.endContent(for: incoming.name)
        try placer.place(incoming)
        options.records.unsynced?.add(incoming.name, in: incoming.new.folder.file)
    }
}
