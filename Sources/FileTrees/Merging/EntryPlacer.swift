import CShims
import Glibc

/// Gives each file and link of a merge its final name, as `MergeRule` decides.
final class EntryPlacer {
    var destination: MergeDestination
    var result = MergeResult()
    let order: ChangeOrder
    private(set) var beside: BesideNames
    /// The links that were written, for a check of their targets at the end.
    private(set) var links: [(path: String, target: [UInt8])] = []

    private let options: MergeOptions
    private let cache: CacheUpdate?
    private var journal: ChangeJournal { options.journal }
    /// The files written so far, so that a second entry for one path can't replace them.
    private var written: Set<UInt64> = []
    private lazy var unchanged = options.marks.unchangedWithFolders
    private var isPostponed = false
    private var writers = LocalWriters()

    /// The most links that are checked for dangling at the end.
    private static let checkedLinkCountMax = 100_000

    init(destination: String, options: MergeOptions, cache: CacheUpdate?) {
        (self.options, self.cache) = (options, cache)
        self.destination = MergeDestination(destination, options: options)
        order = ChangeOrder(coversFolders: options.lineage.group == nil)
        beside = BesideNames(suffix: options.conflictSuffix)
    }

    /// Puts a complete entry in place or beside the local one, or drops it.
    func place(_ incoming: IncomingEntry) throws(FileTreeError) {
        let (entry, folder) = (incoming.new.entry, incoming.new.folder)
        isPostponed = false
        if entry.path.isJournal, isResult(entry),
            beside.name(following: incoming.name, in: folder) != nil
        {
            try placeBeside(incoming, .setInUse)
        } else {
            if isResult(entry) { try options.comparison?.clearFolder(at: entry.path, for: folder) }
            if let local = incoming.target.status {
                try place(incoming, over: local)
            } else if options.action(for: MergeRule.Facts(origin: .absent)).writes {
                try placeAsNew(incoming)
            }
        }
        if !isPostponed { options.noteMerged(entry.path, incoming.content) }
    }

    /// Removes a local file or link that may give way to the folder `entry`; returns whether it did.
    func clear(_ file: LocalFile, being local: FileStatus, for entry: TreeEntry, backsUp: Bool)
        throws(FileTreeError) -> Bool
    {
        let action = options.action(for: facts(about: local))
        guard action.writes, mayChangeKind(file, being: local) else { return false }
        let place = backsUp || action == .backUpAndWrite ? destination.backup(of: entry.path) : nil
        let (isRemoved, folder) = try journal.remove(file, being: local, to: place)
        if let folder { options.note(.replaced(file.path, keptIn: folder)) }
        return isRemoved
    }

    /// Whether an entry is more than an unchanged input.
    func isResult(_ entry: TreeEntry) -> Bool { !unchanged.contains(entry.path) }

    func report(_ reason: MergeConflict.Reason, _ file: LocalFile, savedAs other: [UInt8]) {
        result.conflictCount += 1
        options.unsynced?.add(other, in: file.folder.file)
        beside.note(file.name, savedAs: other, in: file.folder)
        options.conflict(
            MergeConflict(
                path: file.path, savedAs: file.folder.localPath(of: other), reason: reason))
    }

    // MARK: Facts

    private func facts(about local: FileStatus) -> MergeRule.Facts {
        guard !written.contains(local.fingerprint) else {
            return .init(origin: .sibling, hasChanged: true)
        }
        return options.facts(about: local, stamp: cache?.recorded?.status)
    }

    private func facts(about local: FileStatus, for incoming: IncomingEntry) -> MergeRule.Facts {
        let (entry, last) = (
            incoming.new.entry, options.offer(at: incoming.new.entry.path)?.content
        )
        var facts = facts(about: local)
        facts.isWritten = isResult(entry)
        // Renaming a folder leaves the ctime of its files.
        if options.origins.wasSent(local, apartFrom: entry.path) { facts.isProtected = true }
        if facts.origin == .ancestor, let (tasks, folders) = options.lineage.resumed,
            !folders.contains(where: { $0.contains(entry.path) }),
            options.origins.wasDownloaded(local, from: tasks)
        {
            facts.origin = .otherAttempt
            return facts
        }
        guard facts.hasChanged, facts.origin != .thisAttempt, facts.origin != .ancestor else {
            return facts
        }
        if isCarried(entry) && options.origins.wasDownloaded(local)
            || last != nil && last == incoming.content
        {
            facts.isWritten = false
        } else if facts.origin != .sibling, last?.isIn(incoming.target, being: local) == true {
            // The user has settled a conflict by taking the task's version.
            facts.origin = .thisAttempt
        }
        return facts
    }

    private func isCarried(_ entry: TreeEntry) -> Bool {
        options.lineage.group != nil && options.marks.carried.contains(entry.path)
    }

    /// Whether a local file or link may be replaced by an entry of another kind.
    private func mayChangeKind(_ file: LocalFile, being local: FileStatus) -> Bool {
        local.kind != .folder && file.name != LocalOnlyFolder.gitName
            && options.origins.isKnown(local)
    }

    // MARK: Databases

    private func isInUse(_ set: CompanionSet?) -> Bool {
        set?.isInUse {
            written.contains($0.fingerprint) || options.action(for: options.facts(about: $0)).writes
        } ?? false
    }

    /// The local companion files, such as journals, to move away when `path` is replaced.
    private func staleCompanions(in set: CompanionSet?, of path: TreePath)
        -> [CompanionSet.Companion]
    {
        guard CompanionSet.split(path.name) == nil else { return [] }
        return (set?.companions ?? []).filter { companion in
            let own = TreePath(unchecked: path.bytes + companion.suffix)
            if options.marks.deleted.contains(own) { return true }
            guard companion.isJournal else { return false }
            let isBrought = options.journals.contains(own)
            // A downloaded journal is stale if the results lack it. Rounds withdraw their own.
            if options.facts(about: companion.status).origin.isThisTask {
                return !isBrought && options.offer(at: own) == nil
            }
            guard options.origins.wasSent(companion.status) else { return true }
            // Assume that the task deleted an unrequested journal; older nodes do not report that.
            return !isBrought
                && (path == options.subpath
                    || options.downloads?.matches(own, isFolder: false) == false)
        }
    }

    /// Whether `incoming` is a database whose journals replace local ones, which need a backup.
    private func displacesJournals(_ incoming: IncomingEntry) -> Bool {
        let entry = incoming.new.entry
        guard options.marks.isMade(entry.path),
            entry.path.journals.contains(where: options.journals.contains)
        else { return false }
        let set = CompanionSet(around: incoming.name, in: incoming.new.folder.file)
        return isInUse(set) || staleCompanions(in: set, of: entry.path).contains(where: \.isJournal)
    }

    // MARK: Placing

    private func place(_ incoming: IncomingEntry, over local: FileStatus) throws(FileTreeError) {
        let (new, target) = (incoming.new, incoming.target)
        var facts = facts(about: local, for: incoming)
        let isFree = options.action(for: facts).writes
        if local.kind != new.entry.kind {
            guard facts.isWritten else { return }
            guard isFree, mayChangeKind(target, being: local) else {
                return try placeBeside(incoming, incoming.obstacle)
            }
        }
        // A retry's unchanged input may be what a member of an earlier array wrote.
        if isFree || facts.isWritten || options.action(for: facts) == .saveBeside {
            facts.isEqual =
                try new.isIdentical(to: FileName(target.name), status: local)
                && !(isFree && displacesJournals(incoming))
        }
        switch options.action(for: facts) {
        case .stay where facts.isEqual:
            result.identicalCount += 1
            if isFree, facts.isWritten { try adopt(local, for: incoming) }
        case .stay where facts.isWritten:
            // The later step may have seen the version of another parent or member instead.
            try complete(incoming)
            let own = LocalFile(
                new.name.text.dropLast().map { UInt8(truncatingIfNeeded: $0) }, in: new.folder)
            let (backup, folder) = try journal.backups.keep(
                own, at: destination.backup(of: new.entry.path))
            options.unsynced?.add(backup.name, in: backup.folder.file)
            options.note(.outdated(target.path, keptIn: folder))
        case .stay: break
        case .saveBeside: try placeBeside(incoming, .changedLocally)
        case let action:
            try overwrite(local, facts, with: incoming, backsUp: action == .backUpAndWrite)
        }
    }

    private func complete(_ incoming: IncomingEntry, needsContent: Bool = true)
        throws(FileTreeError)
    {
        let (new, name) = (incoming.new, incoming.name)
        let access = LocalAccess(of: new.entry, replacing: name, in: new.folder, options.origins)
        if needsContent { try new.takeACL(of: incoming.target) }
        try new.complete(access: access ?? incoming.access, needsContent: needsContent)
    }

    private func placeAsNew(_ incoming: IncomingEntry) throws(FileTreeError) {
        let (new, name, folder) = (incoming.new, incoming.name, incoming.new.folder.file)
        guard CompanionSet.split(name) == nil || !isInUse(CompanionSet(around: name, in: folder))
        else {
            return isResult(new.entry) && !isCarried(new.entry)
                ? try placeBeside(incoming, .setInUse) : ()
        }
        try complete(incoming)
        guard try rename(incoming, to: incoming.target, replacing: nil) else {
            return try renameBeside(incoming, .changedLocally)
        }
        updateCache(incoming)
    }

    /// Applies the task's mode and mtime to an identical local file, in place if possible.
    private func adopt(_ local: FileStatus, for incoming: IncomingEntry) throws(FileTreeError) {
        let (new, target) = (incoming.new, incoming.target)
        try complete(incoming, needsContent: false)
        guard local.kind == .file, let mode = new.folder.file.status(of: new.name)?.mode,
            let file = new.folder.file.openFile(FileName(target.name)), file.status == local,
            mode == local.mode || fchmod(file.number, mode) == 0,
            // A needless call would set the ctime, and so make the file an edit to every other task.
            local.modifiedNanoseconds == new.entry.modifiedNanoseconds
                || futimens(file.number, FileClock.times(modified: new.entry.modifiedNanoseconds))
                    == 0,
            let status = file.status
        else {
            if !new.isUnwritten, try replace(target, being: local, by: incoming, backsUp: false) {
                updateCache(incoming)
            }
            return
        }
        let mark = options.mark(for: new.entry)
        if !status.isSameFile(as: local) || mark != journal.entry(leaving: local)?.round {
            journal.record(journal.draft(target, being: local), leaving: status, round: mark)
        }
        if status == local, options.lineage.group != nil {
            journal.confirmed.insert(local.fingerprint)
        }
        if status != local { order.note(new.entry, named: target.name, in: target.folder) }
        noteWritten(status, as: new.entry)
        cache?.replace(with: status)
    }

    /// Replaces a local file that differs, unless it or a companion, such as a journal, is in use.
    private func overwrite(
        _ local: FileStatus, _ facts: MergeRule.Facts, with incoming: IncomingEntry, backsUp: Bool
    ) throws(FileTreeError) {
        let (new, name, path) = (incoming.new, incoming.name, incoming.new.entry.path)
        let set = CompanionSet(around: name, in: new.folder.file)
        guard !isInUse(set) else {
            return isResult(new.entry) ? try placeBeside(incoming, .setInUse) : ()
        }
        if options.isPartial, !options.force, new.entry.kind == .file, !path.isJournal,
            new.sizeBytes == 0, local.sizeBytes > 0
        {
            return try placeBeside(incoming, .emptyPartial)
        }
        let isUnsent = !facts.origin.isThisTask && !options.origins.wasSent(local)
        let isUnsentJournal = isUnsent && set != nil && path.holdsRows(sizeBytes: local.sizeBytes)
        // Keep the local database journal: it was never uploaded, and the task's journal is empty.
        if isUnsentJournal, !path.holdsRows(sizeBytes: new.sizeBytes) {
            return try placeBeside(incoming, .unsentJournal)
        }
        // The program would go on writing to a file that no longer has this name.
        if !facts.isForced, !facts.origin.isThisTask, writers.hold(incoming.target) {
            return isResult(new.entry) ? try placeBeside(incoming, .openForWriting) : ()
        }
        let stale = staleCompanions(in: set, of: path)
        try complete(incoming)
        guard
            try replace(
                incoming.target, being: local, by: incoming, backsUp: backsUp || isUnsentJournal,
                along: stale)
        else { return try renameBeside(incoming, .changedLocally) }
        if isUnsent, !facts.hasChanged, facts.origin != .ancestor {
            options.comparison?.noteUnsent(path, new.folder.file.openFile(FileName(name)))
        }
        updateCache(incoming)
    }

    private func updateCache(_ incoming: IncomingEntry) {
        if let cache, let status = incoming.target.status { cache.replace(with: status) }
    }

    /// Renames the download over a local entry; `false` if that entry has changed meanwhile.
    private func replace(
        _ file: LocalFile, being known: FileStatus, by incoming: IncomingEntry, backsUp: Bool,
        along companions: [CompanionSet.Companion] = []
    ) throws(FileTreeError) -> Bool {
        // Check the local file before each step: the user may edit it during a slow backup or close.
        guard let local = file.status, options.force || local == known else { return false }
        func place(of name: [UInt8]) -> ReplacedFiles.Place {
            var place = destination.backup(of: incoming.new.entry.path)
            if name != file.name { place.names = place.names.dropLast() + [name[...]] }
            return place
        }
        let (change, folder) = try journal.keep(
            file, being: local,
            at: backsUp || !companions.isEmpty || local != known ? place(of: file.name) : nil,
            isRound: options.round != nil)
        guard options.force || file.isStill(local) else { return false }
        for companion in companions {
            let other = LocalFile(companion.name, in: file.folder)
            guard
                try journal.remove(other, being: companion.status, to: place(of: other.name))
                    .isRemoved
            else { return false }
        }
        if let folder {
            let others = companions.map { file.folder.localPath(of: $0.name) }
            options.note(
                others.isEmpty
                    ? .replaced(file.path, keptIn: folder)
                    : .companions(others, of: file.path, keptIn: folder))
        }
        return try rename(incoming, to: file, replacing: change)
    }

    /// Saves the entry as a conflict copy, replacing the copy from an earlier merge of this attempt.
    private func placeBeside(_ incoming: IncomingEntry, _ reason: MergeConflict.Reason)
        throws(FileTreeError)
    {
        guard !postpones(incoming) else { return }
        let (new, origins) = (incoming.new, options.origins)
        var earlier: (file: LocalFile, status: FileStatus)?
        for other in beside.candidates(for: incoming.name, in: new.folder) {
            guard let status = new.folder.file.status(of: FileName(other)) else { break }
            if try new.isIdentical(to: FileName(other), status: status) {
                written.insert(status.fingerprint)
                return report(reason, incoming.target, savedAs: other)
            }
            if origins.wasDownloaded(status, by: options.lineage.author),
                facts(about: status).origin == .thisAttempt
            {
                earlier = (LocalFile(other, in: new.folder), status)
            }
        }
        try complete(incoming)
        if let earlier,
            try replace(earlier.file, being: earlier.status, by: incoming, backsUp: false)
        {
            return report(reason, incoming.target, savedAs: earlier.file.name)
        }
        try renameBeside(incoming, reason)
    }

    private func renameBeside(_ incoming: IncomingEntry, _ reason: MergeConflict.Reason)
        throws(FileTreeError)
    {
        guard !postpones(incoming) else { return }
        let new = incoming.new
        for name in beside.candidates(for: incoming.name, in: new.folder) {
            let other = LocalFile(name, in: new.folder)
            guard other.status == nil, try rename(incoming, to: other, replacing: nil) else {
                continue
            }
            return report(reason, incoming.target, savedAs: name)
        }
        throw BesideNames.exhaustion(beside: incoming.name, in: new.folder)
    }

    /// Leaves a conflicting entry and its journals to the final merge, if this round makes no copies.
    private func postpones(_ incoming: IncomingEntry) -> Bool {
        guard let postpone = options.round?.postpone else { return false }
        postpone(incoming.target.path)
        beside.note(incoming.name, savedAs: incoming.name, in: incoming.new.folder)
        isPostponed = true
        return true
    }

    /// Records the change, and renames the temporary entry; `false` if a new name is taken.
    private func rename(
        _ incoming: IncomingEntry, to file: LocalFile, replacing change: JournalEntry?
    )
        throws(FileTreeError) -> Bool
    {
        let (new, folder, target) = (incoming.new, file.folder.descriptor, FileName(file.name))
        journal.record(
            change ?? journal.draft(file, being: nil),
            leaving: new.folder.file.status(of: new.name),
            round: options.mark(for: new.entry), checksum: incoming.checksum)
        let outcome =
            change != nil
            ? renameat(folder, new.name.text, folder, target.text)
            : magpie_rename_new(folder, new.name.text, target.text)
        guard outcome == 0 else {
            if errno == EEXIST { return false }
            throw .system("write", file.path)
        }
        new.keep()
        order.note(new.entry, named: file.name, in: file.folder)
        result.writtenCount += 1
        if let status = file.status { noteWritten(status, as: new.entry) }
        if new.entry.kind == .link, links.count < Self.checkedLinkCountMax {
            links.append((file.path, new.entry.linkTarget))
        }
        return true
    }

    private func noteWritten(_ status: FileStatus, as entry: TreeEntry) {
        written.insert(status.fingerprint)
        var lineage = isResult(entry) ? options.lineage : Lineage(author: FileOrigins.uploadAuthor)
        if isCarried(entry) { lineage.author = lineage.task }
        if !isResult(entry) { lineage.group = options.lineage.task }
        options.origins.recordDownload(status, by: lineage)
    }
}
