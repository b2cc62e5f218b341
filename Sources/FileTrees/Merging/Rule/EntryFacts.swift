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
    private(set) lazy var isAsSent =
        finder.provenance.synced == nil
        && finder.provenance.sent?.has(incoming.target, at: path) == true
    private(set) lazy var hasDiverged =
        status.map { finder.origins.isFromEarlierRun(than: finder.provenance.lineage, $0) } == true
        && extendedSizeBytes ?? .max < status?.sizeBytes ?? 0
    private(set) lazy var ends =
        finder.provenance.isFinal && incoming.endsLine && !isOpenForWriting
        ? extendedSizeBytes.flatMap {
            AppendedEnds(of: incoming, after: $0)
        } : nil

    private let incoming: IncomingEntry
    private let finder: FactFinder
    private lazy var set =
        status == nil && CompanionSet.split(incoming.name) == nil
        ? nil : CompanionSet(around: incoming.name, in: incoming.new.folder.file)
    /// The size of the sent file, if both versions extend it; a sequence's has its predecessors' lines too.
    private var extendedSizeBytes: UInt64? {
        finder.provenance.lineage.isInSequence
            ? nil : finder.provenance.sent?.size(at: path, extendedBy: incoming)
    }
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

    var addsUp: Bool { ends != nil }

    var isOthersResult: Bool {
        guard let status, finder.origins.isFinal(status) else { return false }
        return switch local.origin {
        case .sibling: true
        case .download: local.hasChanged
        case .ancestor: finder.origins.isFromEarlierRun(than: finder.provenance.lineage, status)
        default: false
        }
    }

    var sparing: Sparing? {
        if let main = path.mainFile, let cause = finder.withheld[main] { return cause }
        guard status != nil, let sparing = finder.policy.sparing(path), !local.isForced,
            !local.origin.isThisTask, local.origin != .ancestor,
            sparing != .all || local.origin != .laterStep
        else { return nil }
        return sparing == .all || isUnseen ? sparing : nil
    }

    var hasChangedGit: Bool { finder.provenance.hasChangedGit }

    /// Whether the task has neither written the local file nor been sent it.
    var isUnsent: Bool { !local.origin.isThisTask && status.map(finder.origins.wasSent) == false }

    /// Whether the local file was left out of the upload, and might have changed the task's version.
    ///
    /// A build does not depend on its old output.
    var isUnseen: Bool {
        isUnsent && !local.hasChanged && local.origin != .ancestor && !incoming.isCompiled
    }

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
