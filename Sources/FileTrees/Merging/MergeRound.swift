import Glibc
import Model

/// One of the repeated merges from a running task, by `--follow` or live sync.
///
/// A round takes only what has changed since the last one. The journal marks its changes as open, so
/// that they can be taken back if the task removes the file.
package struct MergeRound {
    /// What a rank or chunk had at one path when it was last merged.
    struct Offer {
        var item: FileListing.Item?
        var attempt: Int?
        var content: IncomingEntry.Content?
        /// The name under which a folder was saved beside a conflicting local entry.
        var savedName: [UInt8]?
    }

    /// If set, a file that conflicts is left to the final merge, and this is called with its path.
    let postpone: ((String) -> Void)?
    /// The entries that this round merges.
    private(set) var due: [TreePath: FileListing.Item] = [:]
    private let journal: ChangeJournal
    private let writer: Int
    private let attempt: Int?

    private init(_ options: MergeOptions, postpone: ((String) -> Void)?) {
        (self.postpone, journal) = (postpone, options.records.journal)
        (writer, attempt) = (options.provenance.writer, options.provenance.lineage.attempt)
    }

    /// Makes a merge a round, and narrows it to what has changed.
    ///
    /// - Parameters:
    ///   - options: The merge's options.
    ///   - listing: The tree.
    ///   - path: The destination.
    ///   - postpone: If set, the round makes no conflict copies, and reports those paths.
    ///   - isWanted: Whether an entry counts.
    ///   - isDue: Whether an entry is merged again although it has not changed.
    /// - Returns: The size of the files to merge.
    package static func begin(
        _ options: inout MergeOptions, _ listing: FileListing, into path: String,
        postpone: ((String) -> Void)? = nil, isWanted: (TreeEntry) -> Bool,
        isDue: (TreePath) -> Bool = { _ in false }
    ) -> UInt64 {
        var round = MergeRound(options, postpone: postpone)
        options.round = round
        let destination = MergeDestination(path, options.scope)
        let offers = options.records.journal.offers[options.provenance.writer] ?? [:]
        var skipped: TreePath?
        for (path, item) in listing.items.sorted(by: { $0.key < $1.key })
        where (options.scope.subpath.contains(path) || options.scope.journals.contains(path))
            && skipped?.contains(path) != true && isWanted(item.entry)
        {
            let (offer, isFolder) = (offers[path], item.entry.kind == .folder)
            // A folder's time does not count, since its entries are compared one by one.
            let isKnown =
                isFolder
                ? offer?.item?.entry.kind == .folder
                : offer?.item == item && offer?.attempt == options.provenance.lineage.attempt
            let isNew = !isKnown || isDue(path)
            guard isNew || isFolder else { continue }
            if options.scope.isExcluded(path) || round.postpones(item.entry, destination, options) {
                skipped = path
            } else if isNew {
                round.due[path] = item
            }
        }
        round.narrow(&options)
        return round.due.values.reduce(0) { $0 + $1.entry.sizeBytes }
    }

    /// Takes back the files from earlier rounds that the task no longer has.
    ///
    /// Those that `keeps` selects move to `.magpie/replaced`, and so do an earlier attempt's, since no
    /// program has chosen to delete them. With `comparesModes`, a file whose mode has changed goes too,
    /// since the next merge would keep its old mode.
    package static func withdraw(
        missingFrom listing: FileListing, _ options: MergeOptions, comparesModes: Bool,
        keeps: (TreePath) -> Bool
    ) throws(FileTreeError) {
        let (journal, writer) = (options.records.journal, options.provenance.writer)
        defer { options.records.origins.save() }
        for entry in journal.openEntries(of: writer) {
            guard let round = entry.round else { continue }
            let new = listing.items[round.path]?.entry
            let isGone = new?.kind != entry.after?.kind
            guard isGone || comparesModes && new?.kind == .file && new?.mode != round.mode else {
                continue
            }
            let keeps =
                isGone && keeps(round.path) || round.attempt != options.provenance.lineage.attempt
            try journal.takeBack(entry, keeps: keeps, options.records.origins)
        }
        journal.offers[writer] = journal.offers[writer]?.filter { listing.items[$0.key] != nil }
    }

    /// Lets merges replace the databases from earlier rounds that have changed here, unless they are open.
    ///
    /// Even a reader changes a database, by replaying its journal.
    package static func reclaimDatabases(_ options: MergeOptions) {
        let journal = options.records.journal
        let open = Dictionary(
            journal.openEntries(of: options.provenance.writer).map { ($0.path, $0) }
        ) { $1 }
        for path in Set(open.keys.compactMap(\.database)) where open[path] != nil {
            guard let main = LocalFile(real: path),
                !CompanionSet.isLocked(main.name, in: main.folder.file)
            else { continue }
            for entry in ([path] + path.journals).compactMap({ open[$0] }) {
                let local = LocalFile(entry.path.name, in: main.folder).status
                guard let round = entry.round,
                    local.map({ options.records.origins.wasDownloaded($0) }) != true
                else { continue }
                journal.offers[options.provenance.writer]?[round.path] = nil
                if let local, local.kind == .file { journal.reclaimed.insert(local) }
            }
        }
    }

    /// Marks a change in the journal as open.
    func mark(for entry: TreeEntry) -> JournalEntry.Round {
        .init(writer: writer, attempt: attempt ?? 0, path: entry.path, mode: entry.mode)
    }

    /// What the last round had at a path.
    func offer(at path: TreePath) -> Offer? { journal.offers[writer]?[path] }

    /// Notes that the round has merged an entry, in place or as a conflict copy.
    func noteMerged(
        _ path: TreePath, _ content: IncomingEntry.Content? = nil, as name: [UInt8]? = nil
    ) {
        let last = offer(at: path)
        journal.offers[writer, default: [:]][path] = Offer(
            item: due[path] ?? last?.item, attempt: attempt, content: content,
            savedName: name ?? last?.savedName)
    }

    /// Leaves all but the due entries and their folders out of a merge.
    mutating func narrow(_ options: inout MergeOptions, without done: [TreePath] = []) {
        for path in done { due[path] = nil }
        var wanted: Set<TreePath> = []
        for var path in due.keys {
            while !path.isRoot, wanted.insert(path).inserted { path = path.parent }
        }
        options.scope.isExcluded = { [wanted] in !wanted.contains($0) }
        options.round = self
    }

    /// Whether an entry waits for the final merge; deciding that now saves its transfer.
    private func postpones(
        _ entry: TreeEntry, _ destination: MergeDestination, _ options: MergeOptions
    )
        -> Bool
    {
        guard let postpone else { return false }
        let isFolder = entry.kind == .folder
        let path =
            isFolder
            ? destination.localPath(below: entry.path) : destination.localPath(ofFile: entry.path)
        guard let local = Descriptor.workingDirectory.status(of: FileName(path)) else {
            return false
        }
        if local.kind == entry.kind {
            let history = LocalHistory(options)
            if isFolder || history.claim(on: history.standing(of: local)).writes { return false }
        } else if isFolder, local.kind == .link, let link = try? LocalFile(at: path),
            let real = link.folder.realPath,
            options.policy.isNamedLink("/\(real.appending(link.name[...]))")
        {
            return false
        }
        postpone(String(decoding: path, as: UTF8.self))
        return true
    }
}
