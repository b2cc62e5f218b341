import CShims
import Glibc

/// Gives each file and link of a merge its final name: it carries out what `MergeRule` decides.
///
/// It looks at a local file once more before each rename, and spares one that has changed meanwhile.
final class EntryPlacer {
    var destination: MergeDestination
    var result = MergeResult()
    let order: ChangeOrder
    let finder: FactFinder
    private(set) var beside: BesideNames
    /// The links that were written, for a check of their targets at the end.
    private(set) var links: [(path: String, target: [UInt8])] = []

    private let lineage: Lineage
    private let policy: MergePolicy
    private let records: MergeRecords
    private let observer: MergeObserver
    private let round: MergeRound?
    private let cache: CacheUpdate?
    private var journal: ChangeJournal { records.journal }
    private var isPostponed = false

    /// The most links that are checked for dangling at the end.
    private static let checkedLinkCountMax = 100_000

    init(destination: String, options: MergeOptions, cache: CacheUpdate?) {
        (lineage, policy, records) = (options.provenance.lineage, options.policy, options.records)
        (observer, round, self.cache) = (options.observer, options.round, cache)
        self.destination = MergeDestination(destination, options.scope)
        finder = FactFinder(options, cache: cache)
        order = ChangeOrder(coversFolders: lineage.group == nil)
        beside = BesideNames(suffix: options.scope.conflictSuffix)
    }

    /// Puts a complete entry in place or beside the local one, or drops it.
    func place(_ incoming: IncomingEntry) throws(FileTreeError) {
        let (entry, folder) = (incoming.new.entry, incoming.new.folder)
        isPostponed = false
        if finder.isResult(entry) {
            try records.comparison?.clearFolder(at: entry.path, for: folder)
        }
        let (facts, conflictCount) = (
            EntryFacts(of: incoming, beside: beside, finder), result.conflictCount
        )
        let action = try MergeRule.action(for: facts, mutation: policy.mutation)
        // The final version may add up with the earlier run's.
        if action == .backUpAndWrite(.diverged), postpones(incoming) { return }
        switch (action, facts.status) {
        case (.stay, _): break
        case (.confirm, _): result.identicalCount += 1
        case (.backUpResult, _): try backUp(incoming)
        case (.saveBeside(let reason), _): try placeBeside(incoming, reason)
        case (.withhold(let sparing), _):
            finder.withheld[entry.path] = sparing
            observer.note(.withheld(incoming.target.path, entry.path, sparing))
            return
        case (_, nil): try placeAsNew(incoming)
        case (.addUp, let local?): try addUp(facts.ends, of: incoming, to: local)
        case (_, let local?):
            if lineage.group != nil, facts.local.origin == .download, facts.work == .written {
                try removeCopies(beside: incoming, ofSweepOf: local)
            }
            try action == .adopt
                ? adopt(local, for: incoming)
                : overwrite(local, facts, with: incoming, because: action.backupCause)
            if incoming.endsLine, result.conflictCount == conflictCount { noteLines(of: incoming) }
        }
        guard !isPostponed else { return }
        round?.noteMerged(entry.path, incoming.content)
        guard let synced = finder.provenance.synced else { return }
        if facts.isEcho {
            synced.noteEcho(incoming.version, at: entry.path)
        } else if action != .stay {
            let isPlaced = result.conflictCount == conflictCount && action != .backUpResult
            synced.noteMerged(
                incoming.version, at: entry.path, placed: isPlaced ? incoming.target.status : nil)
        }
    }

    /// Removes a local file or link that may give way to the folder `entry`; returns whether it did.
    func clear(_ file: LocalFile, being local: FileStatus, for entry: TreeEntry, backsUp: Bool)
        throws(FileTreeError) -> Bool
    {
        let claim = finder.history.claim(on: finder.standing(of: local))
        guard claim.writes, finder.mayChangeKind(file, being: local),
            policy.sparing(entry.path) != .all
        else { return false }
        let cause: BackupCause? =
            finder.provenance.hasChangedGit ? .git : backsUp ? .history : claim.backupCause
        return try remove(file, being: local, at: entry.path, because: cause)
    }

    func report(
        _ reason: MergeConflict.Reason, _ file: LocalFile, savedAs other: [UInt8],
        as entry: TreeEntry
    ) {
        result.conflictCount += 1
        records.unsynced?.add(other, in: file.folder.file)
        beside.note(file.name, savedAs: other, in: file.folder)
        let isClash =
            entry.kind == .file && reason == .changedLocally
            && file.status.map { records.origins.wasDownloaded($0) } == true
        var conflict = MergeConflict(
            path: file.path, savedAs: file.folder.localPath(of: other), reason: reason)
        if isClash, let opened = file.folder.file.openFile(FileName(file.name)) {
            let end = Int(opened.status?.sizeBytes ?? 0)
            conflict.hasLines = end > 0 && opened.read(count: 1, at: end - 1) == [.newline]
        }
        conflict.clash = isClash ? entry.path : nil
        observer.conflict(conflict)
    }

    // MARK: Actions

    /// Puts the task's version into `.magpie/replaced`.
    private func backUp(_ incoming: IncomingEntry) throws(FileTreeError) {
        try complete(incoming)
        let (backup, folder) = try journal.backups.keep(
            incoming.temporary, at: destination.backup(of: incoming.new.entry.path))
        records.unsynced?.add(backup.name, in: backup.folder.file)
        observer.note(.outdated(incoming.target.path, keptIn: folder))
    }

    /// Adds the lines that the task has appended to those that other results have brought.
    private func addUp(_ ends: AppendedEnds?, of incoming: IncomingEntry, to local: FileStatus)
        throws(FileTreeError)
    {
        var entry = incoming.new.entry
        guard let ends,
            let place = records.appends.place(
                of: ends, at: entry.path, by: finder.provenance.writer,
                mayHaveCome: records.origins.mayHaveLines(of: lineage, at: entry.path))
        else { return result.identicalCount += 1 }
        entry.modifiedNanoseconds = max(entry.modifiedNanoseconds, local.modifiedNanoseconds)
        var sum = IncomingEntry(
            new: try NewEntry(entry, in: incoming.new.folder, named: .temporary()),
            name: incoming.name, access: incoming.access, hasher: nil, obstacle: incoming.obstacle,
            treeNanoseconds: incoming.treeNanoseconds)
        try incoming.temporary.read(sizeBytes: ends.sentSizeBytes) {
            (bytes) throws(FileTreeError) in
            try sum.write(bytes)
        }
        try sum.write(ends.local[..<place] + ends.incoming + ends.local[place...])
        try sum.new.endContent(for: sum.name)
        try complete(sum)
        if let obstacle = try replace(incoming.target, being: local, by: sum) {
            return try placeBeside(incoming, obstacle)
        }
        guard let status = incoming.target.status else { return }
        records.origins.recordSum(status, of: local, and: lineage, at: entry.path)
    }

    /// Notes that a text of the task has replaced a local one, so that later downloads do not add its end again.
    private func noteLines(of incoming: IncomingEntry) {
        let path = incoming.new.entry.path
        guard finder.provenance.isFinal, finder.isResult(incoming.new.entry) else { return }
        records.origins.recordLines(of: lineage, at: path)
        guard lineage.group != nil else { return }
        records.appends.noteFirst(
            at: path, by: finder.provenance.writer, sizeBytes: incoming.new.sizeBytes)
    }

    /// Removes the other members' versions that came with a local file, which a new sweep replaces.
    private func removeCopies(beside incoming: IncomingEntry, ofSweepOf local: FileStatus)
        throws(FileTreeError)
    {
        for copy in records.memberCopies.copies(of: incoming.target) {
            guard let status = copy.status, records.origins.areFromOneTask(status, local),
                case let claim = finder.history.claim(on: finder.history.standing(of: status)),
                claim.writes, !finder.isOpenForWriting(copy),
                try remove(
                    copy, being: status, at: incoming.new.entry.path, because: claim.backupCause)
            else { continue }
            if claim == .replace { observer.note(.swept(copy.path)) }
        }
    }

    /// Removes a local file at or beside an entry's path; `false` if it has changed meanwhile.
    private func remove(
        _ file: LocalFile, being local: FileStatus, at path: TreePath, because cause: BackupCause?
    ) throws(FileTreeError) -> Bool {
        let (isRemoved, backup) = try journal.remove(
            file, being: local, to: backupPlace(of: file, at: path), because: cause)
        if let backup { observer.note(.replaced(file.path, backup)) }
        return isRemoved
    }

    /// Where a local file at or beside an entry's path is backed up.
    private func backupPlace(of file: LocalFile, at path: TreePath) -> ReplacedFiles.Place {
        var place = destination.backup(of: path)
        place.names = place.names.dropLast() + [file.name[...]]
        return place
    }

    private func complete(_ incoming: IncomingEntry, needsContent: Bool = true)
        throws(FileTreeError)
    {
        let (new, name) = (incoming.new, incoming.name)
        let access = LocalAccess(of: new.entry, replacing: name, in: new.folder, records.origins)
        if needsContent { try new.takeACL(of: incoming.target) }
        try new.complete(access: access ?? incoming.access, needsContent: needsContent)
    }

    private func placeAsNew(_ incoming: IncomingEntry) throws(FileTreeError) {
        try complete(incoming)
        guard try rename(incoming, to: incoming.target, replacing: nil) else {
            return try renameBeside(incoming, .changedLocally)
        }
        updateCache(incoming)
    }

    /// Applies the task's mode and mtime to an identical local file, in place if possible.
    private func adopt(_ local: FileStatus, for incoming: IncomingEntry) throws(FileTreeError) {
        let (new, target) = (incoming.new, incoming.target)
        result.identicalCount += 1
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
            if !new.isUnwritten, try replace(target, being: local, by: incoming) == nil {
                updateCache(incoming)
            }
            return
        }
        let mark = round?.mark(for: new.entry)
        if !status.isSameFile(as: local) || mark != journal.entry(leaving: local)?.round {
            journal.record(journal.draft(target, being: local), leaving: status, round: mark)
        }
        if status == local, lineage.group != nil {
            journal.confirmed.insert(local.fingerprint)
        }
        if status != local { order.note(new.entry, named: target.name, in: target.folder) }
        noteWritten(status, as: new.entry)
        cache?.replace(with: status)
    }

    /// Replaces a local file that differs, and moves its stale companions away.
    private func overwrite(
        _ local: FileStatus, _ facts: EntryFacts, with incoming: IncomingEntry,
        because cause: BackupCause?
    ) throws(FileTreeError) {
        let (stale, isUnseen) = (facts.staleCompanions, facts.isUnseen && !facts.local.isForced)
        try complete(incoming)
        if let obstacle = try replace(
            incoming.target, being: local, by: incoming, because: cause, along: stale)
        {
            return try renameBeside(incoming, obstacle)
        }
        if isUnseen { records.comparison?.noteUnsent(incoming.new.entry.path) }
        updateCache(incoming)
    }

    private func updateCache(_ incoming: IncomingEntry) {
        if let cache, let status = incoming.target.status { cache.replace(with: status) }
    }

    /// Renames the download over a local entry; returns the reason if that entry must stay after all.
    private func replace(
        _ file: LocalFile, being known: FileStatus, by incoming: IncomingEntry,
        because cause: BackupCause? = nil, along companions: [CompanionSet.Companion] = []
    ) throws(FileTreeError) -> MergeConflict.Reason? {
        // Check the local file before each step: the user may edit it during a slow backup or close.
        guard let local = file.status, policy.force || local == known else {
            return .changedLocally
        }
        let path = incoming.new.entry.path
        guard
            let (change, backup) = try journal.keep(
                file, being: local,
                at: file.path == incoming.target.path
                    ? destination.backup(of: path) : backupPlace(of: file, at: path),
                because: cause ?? (local == known ? nil : .history), isRound: round != nil)
        else { return .unkept }
        guard policy.force || file.isStill(local) else { return .changedLocally }
        for companion in companions {
            let other = LocalFile(companion.name, in: file.folder)
            let place = backupPlace(of: other, at: path)
            guard
                try journal.remove(other, being: companion.status, to: place, because: .history)
                    .isRemoved
            else { return .changedLocally }
        }
        if let backup {
            let others = companions.map { file.folder.localPath(of: $0.name) }
            observer.note(
                others.isEmpty
                    ? .replaced(file.path, backup)
                    : .companions(others, of: file.path, keptIn: backup.folder))
        }
        return try rename(incoming, to: file, replacing: change) ? nil : .changedLocally
    }

    /// Saves the entry as a conflict copy, replacing the copy from an earlier merge of this attempt.
    private func placeBeside(_ incoming: IncomingEntry, _ reason: MergeConflict.Reason)
        throws(FileTreeError)
    {
        guard !postpones(incoming) else { return }
        let (new, origins) = (incoming.new, records.origins)
        var earlier: (file: LocalFile, status: FileStatus)?
        for other in beside.candidates(for: incoming.name, in: new.folder) {
            guard let status = new.folder.file.status(of: FileName(other)) else { break }
            if try new.isIdentical(to: FileName(other), status: status) {
                finder.noteWritten(status)
                return report(reason, incoming.target, savedAs: other, as: new.entry)
            }
            if origins.wasDownloaded(status, by: lineage.author),
                finder.standing(of: status).origin == .thisAttempt
            {
                earlier = (LocalFile(other, in: new.folder), status)
            }
        }
        try complete(incoming)
        if let earlier,
            try replace(earlier.file, being: earlier.status, by: incoming) == nil
        {
            return report(reason, incoming.target, savedAs: earlier.file.name, as: new.entry)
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
            return report(reason, incoming.target, savedAs: name, as: new.entry)
        }
        throw BesideNames.exhaustion(beside: incoming.name, in: new.folder)
    }

    /// Leaves a conflicting entry and its journals to the final merge, if this round makes no copies.
    private func postpones(_ incoming: IncomingEntry) -> Bool {
        guard let postpone = round?.postpone else { return false }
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
            round: round?.mark(for: new.entry), checksum: incoming.checksum)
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
        if new.entry.kind == .file, let compiled = observer.compiled,
            let built = file.architecture(mode: new.entry.mode)
        {
            compiled(file.path, built)
        }
        if new.entry.kind == .link, links.count < Self.checkedLinkCountMax {
            links.append((file.path, new.entry.linkTarget))
        }
        return true
    }

    private func noteWritten(_ status: FileStatus, as entry: TreeEntry) {
        finder.noteWritten(status)
        var author = finder.isResult(entry) ? lineage : Lineage(author: FileOrigins.uploadAuthor)
        if finder.isCarried(entry) { author.author = author.task }
        if !finder.isResult(entry) { author.group = lineage.task }
        records.origins.recordDownload(status, by: author, isFinal: finder.provenance.isFinal)
    }
}
