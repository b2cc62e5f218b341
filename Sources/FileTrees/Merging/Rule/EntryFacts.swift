/// The facts about one complete entry and its local path; each costly one is found on first use.
final class EntryFacts: MergeFacts {
    /// The local entry when the facts were gathered; `nil` if there was none.
    let status: FileStatus?
    let local: Standing
    let work: TaskWork
    let followsDatabase: Bool

    private(set) lazy var isEcho =
        finder.provenance.synced?.isEcho(
            incoming.version, at: path, isPartial: finder.provenance.isPartial,
            checksum: self.incoming.wholeChecksum) ?? false
    private(set) lazy var isSetInUse = set.map(finder.isInUse) ?? false
    private(set) lazy var staleCompanions =
        set.map { finder.staleCompanions(in: $0, of: path) } ?? []
    private(set) lazy var isOpenForWriting = finder.isOpenForWriting(incoming.target)
    private(set) lazy var hasDiverged =
        status.map { finder.origins.isFromEarlierRun(than: finder.provenance.lineage, $0) } == true
        && finder.provenance.sent?.isExtended(at: path, by: [incoming.target, incoming.temporary])
            == true

    private let incoming: IncomingEntry
    private let finder: FactFinder
    private lazy var set =
        status == nil && CompanionSet.split(incoming.name) == nil
        ? nil : CompanionSet(around: incoming.name, in: incoming.new.folder.file)
    private var path: TreePath { incoming.new.entry.path }

    init(of incoming: IncomingEntry, beside names: BesideNames, _ finder: FactFinder) {
        (self.incoming, self.finder, status) = (incoming, finder, incoming.target.status)
        (local, work) = finder.relation(of: status, to: incoming)
        followsDatabase =
            incoming.new.entry.path.isJournal && work != .input
            && names.name(following: incoming.name, in: incoming.new.folder) != nil
    }

    var kindClash: MergeConflict.Reason? {
        status?.kind == incoming.new.entry.kind ? nil : incoming.obstacle
    }

    var mayChangeKind: Bool {
        status.map { finder.mayChangeKind(incoming.target, being: $0) } ?? false
    }

    var isEmptyPartial: Bool {
        finder.provenance.isPartial && incoming.new.entry.kind == .file && !path.isJournal
            && incoming.new.sizeBytes == 0 && status?.sizeBytes ?? 0 > 0
    }

    var bringsRows: Bool { path.holdsRows(sizeBytes: incoming.new.sizeBytes) }

    var hasChangedGit: Bool { finder.provenance.hasChangedGit }

    /// Whether the task has neither written the local file nor been sent it.
    var isUnsent: Bool { !local.origin.isThisTask && status.map(finder.origins.wasSent) == false }

    var isUnsentJournal: Bool {
        path.holdsRows(sizeBytes: status?.sizeBytes ?? 0) && isUnsent && set != nil
    }

    var hasStaleCompanions: Bool { !staleCompanions.isEmpty }

    var displacesJournals: Bool {
        finder.bringsJournals(of: path)
            && (isSetInUse || staleCompanions.contains(where: \.isJournal))
    }

    func isEqual() throws(FileTreeError) -> Bool {
        guard let status else { return false }
        return try incoming.new.isIdentical(to: FileName(incoming.name), status: status)
    }
}
