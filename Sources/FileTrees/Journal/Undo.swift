import Glibc

/// Takes one download back, and loses nothing: what it removes goes to `.magpie/replaced`.
package struct Undo {
    /// What happens to one path.
    package enum Outcome: Hashable, Sendable {
        /// Its old version returns.
        case restored
        /// The download has made it, so it goes.
        case removed
        /// Only its old mode and time return, since the download had the same content.
        case retimed
        /// It stays, since it has changed, or belongs to a database that has or is locked.
        case changed
        /// It stays, since a program is writing it; the journal stays too, for another try.
        case open
        /// It stays, since its old version was written to through another hard link.
        case altered
        /// It stays, since its old version is no longer kept.
        case expired
        /// It stays because of this error; the journal stays too, for another try.
        case failed(String)
    }

    /// The outcome for each file and link, by its absolute path.
    package private(set) var outcomes: [(path: String, outcome: Outcome)] = []
    /// The folders in `.magpie/replaced` that have got the download's files.
    package private(set) var removedFolders: Set<String> = []
    /// The folders in `.magpie/replaced` that have got the old versions of files that stay.
    package private(set) var oldFolders: Set<String> = []

    private let header: JournalHeader
    private let origins: FileOrigins
    private let removed = ReplacedFiles()
    private let old = ReplacedFiles()
    private var plan: [(entry: JournalEntry, outcome: Outcome)] = []

    /// Takes back the download of a journal, and removes that; `wait` is called while it is locked.
    package init(
        _ file: JournalFile, in folder: JournalFolder, _ origins: FileOrigins, isDryRun: Bool,
        wait: (LockPlace) -> Void = { _ in }
    ) {
        (header, self.origins) = (file.header ?? JournalHeader(), origins)
        let lock = folder.lock(header.root, wait: wait)
        defer { withExtendedLifetime(lock) {} }
        let entries = file.entries.mapValues(\.withSameContent)
        let end = file.status?.modifiedNanoseconds ?? 0
        var writers = LocalWriters()
        let open = Set(
            entries.values.filter {
                $0.changesContent && LocalFile(real: $0.path).map { writers.hold($0) } == true
            }.map { $0.path.mainFile ?? $0.path })
        plan = entries.values.sorted { $0.path < $1.path }.compactMap { entry in
            let isOpen = open.contains(entry.path.mainFile ?? entry.path)
            return Self.outcome(of: entry, among: entries, endedAt: end).map {
                (entry, isOpen && ($0 == .restored || $0 == .removed) ? .open : $0)
            }
        }
        if !isDryRun, run() { folder.remove(file) }
        outcomes = plan.filter(\.entry.isOfFile).map { ("/\($0.path)", $1) }
    }

    /// Decides about one path; `nil` if it is as it was already.
    private static func outcome(
        of entry: JournalEntry, among entries: [TreePath: JournalEntry], endedAt end: Int64
    ) -> Outcome? {
        guard !entry.isTakenBack else { return nil }
        let file = LocalFile(real: entry.path)
        if let local = file?.status {
            if local.isSameFile(as: entry.before), !local.isSameFile(as: entry.after) { return nil }
            guard entry.leaves(local) else { return entry.changesContent ? .changed : nil }
        } else if entry.before == nil || !entry.changesContent {
            // A program here may have moved a journal's rows into a database that stays.
            let isReplayed =
                entry.path.holdsRows(sizeBytes: entry.after?.sizeBytes ?? 0)
                && entry.path.database.map { entries[$0] == nil && $0.exists(in: "") } == true
            return isReplayed ? .changed : nil
        }
        guard entry.changesContent else { return .retimed }
        // A database and its journals return together, or not at all.
        let main = entry.path.mainFile ?? entry.path
        let set = Set([main, entry.path] + main.journals).compactMap { entries[$0] }
        if let file, let local = CompanionSet(around: entry.path.name, in: file.folder.file),
            local.companions.contains(where: \.isJournal) || set.count > 1 || main != entry.path,
            local.isInUse(isUnchanged: { status in
                set.contains { $0.leaves(status) } || status.changedNanoseconds < end
            })
        {
            return .changed
        }
        if let database = entries[main], main != entry.path,
            outcome(of: database, among: entries, endedAt: end) == .changed
        {
            return .changed
        }
        if let lacking = set.first(where: { !$0.hasOldVersion }) {
            return lacking.version == .inPlace || lacking.oldFile == nil ? .expired : .altered
        }
        return entry.before == nil ? .removed : .restored
    }

    /// Carries out the plan; returns whether nothing has failed.
    private mutating func run() -> Bool {
        let unsynced = UnsyncedWrites()
        var isWhole = true
        // Folders must be empty before they go, and must exist before their content returns.
        let order =
            plan.indices.reversed().filter { plan[$0].entry.before == nil }
            + plan.indices.filter { plan[$0].entry.before != nil }
        for index in order {
            let (entry, outcome) = plan[index]
            guard outcome != .open else {
                isWhole = false
                continue
            }
            do throws(FileTreeError) {
                if ![.changed, .expired, .altered].contains(outcome) {
                    if try reverse(entry, unsynced) { continue }
                    plan[index].outcome = .changed
                }
                try saveOldVersion(of: entry, unsynced)
            } catch {
                (plan[index].outcome, isWhole) = (.failed("\(error)"), false)
            }
        }
        restoreOrder()
        origins.save()
        return (try? unsynced.sync()) != nil && isWhole
    }

    /// Makes the file that was the newest by ctime the newest again, also one that has stayed.
    private func restoreOrder() {
        let (order, restored) = (ChangeOrder(), plan.filter { $1 == .restored || $1 == .retimed })
        for (_, entries) in Dictionary(grouping: restored.map(\.entry), by: \.path.parent) {
            guard let folder = LocalFile(real: entries[0].path)?.folder else { continue }
            func note(_ name: [UInt8], _ status: FileStatus?) {
                guard let status, let kind = status.kind else { return }
                let entry = TreeEntry(
                    path: TreePath(unchecked: name), kind: kind, mode: status.mode,
                    modifiedNanoseconds: status.changedNanoseconds)
                order.note(entry, named: name, in: folder)
            }
            let names = Set(entries.map(\.path.name))
            let series = Set(names.compactMap(ChangeOrder.series))
            for name in series.isEmpty ? [] : folder.file.openFolder(FileName("."))?.names ?? []
            where !names.contains(name) && ChangeOrder.series(of: name).map(series.contains) == true
            {
                note(name, folder.file.status(of: FileName(name)))
            }
            for entry in entries { note(entry.path.name, entry.before) }
        }
        for touch in order.restore() { origins.recordReturn(of: touch.before, as: touch.after) }
    }

    /// Puts one path back; `false` if something else is in the way.
    private mutating func reverse(_ entry: JournalEntry, _ unsynced: UnsyncedWrites)
        throws(FileTreeError) -> Bool
    {
        if entry.before != nil, LocalFile(real: entry.path) == nil {
            _ = try? entry.path.parent.names.reduce(OutputFolder.destination("/")) {
                try $0.enter(Array($1), mode: 0o777)
            }
        }
        guard let reversal = Reversal(entry) else { return false }
        let file = reversal.file
        if let local = file.status {
            guard entry.leaves(local) else { return false }
            if local.kind == .folder {
                // The user's shell must not be left in a folder that is gone.
                guard "/\(entry.path)" != Files.realPath("."), (try? file.remove()) != nil else {
                    return false
                }
            } else if entry.changesContent {
                removedFolders.insert(
                    try removed.keep(file, at: header.backup(of: entry.path)).folder)
                guard file.isStill(local) else { return false }
            }
        }
        try reversal.run(origins)
        unsynced.add(file.name, in: file.folder.file)
        return true
    }

    /// Moves the old version of a file that stays to where it outlives the journal.
    private mutating func saveOldVersion(of entry: JournalEntry, _ unsynced: UnsyncedWrites)
        throws(FileTreeError)
    {
        guard entry.version != .inPlace, let file = entry.oldFile, file.status != nil else {
            return
        }
        let (backup, folder) = try old.keep(file, at: header.backup(of: entry.path))
        if entry.checksum != nil, let before = entry.before {
            try file.copy(to: backup, sizeBytes: before.sizeBytes)
        }
        unsynced.add(backup.name, in: backup.folder.file)
        oldFolders.insert(folder)
    }
}
