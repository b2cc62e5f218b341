import Console
import ControlAPI
import FileTrees
import Model
import Synchronization

/// One task's way into one local place, from the first round to the final results.
///
/// It serves `run`, `cp`, `--follow`, live sync and `--sync`, and has what their merges share. `undo`
/// takes a session back as a whole.
final class DownloadSession: @unchecked Sendable {
    let plan: DownloadPlan
    /// The rules of `--follow`, live sync or `--sync`, if files come while the task runs.
    let rounds: (any Rounds)?
    let user = LocalUser.current
    let origins: FileOrigins
    let journal: ChangeJournal
    let lineage: Lineage
    let unsynced = UnsyncedWrites()
    let links = NamedLinks()
    /// The task's record, if it has `--sync` and the destination is its folder.
    let syncRecord: SyncRecord?
    let comparison: LocalComparison?
    /// Whether the destination is the new name of the copy, as decided before any file was written.
    let isRenaming: Bool
    /// Whether this machine cannot tell when the task's files were sent, as for a retry from elsewhere.
    let isUploadUnknown: Bool
    /// Tells a merge in progress to stop.
    let isHalted = Atomic(false)
    /// The lock for writing files, and for state that a `--follow` update may change concurrently.
    let writing = Mutex(())
    var notices: DownloadNotices

    private let memberCopies = MemberCopies()
    private let appends: AddedEnds
    private let runsBuild: Bool
    private var nextEditSearch = ContinuousClock.now
    private var review: ReplacementReview

    /// How much of a command line `undo` shows.
    private static let programLengthMax = 60

    /// Prepares to merge a task's files; with `resumes`, it continues what a dead follower began.
    init(
        _ plan: DownloadPlan, of task: TaskView, rounds: (any Rounds)? = nil, resumes: Bool = false
    ) {
        (self.plan, lineage, isRenaming) = (plan, Lineage(of: task), plan.place.namesCopy)
        runsBuild = ArgumentPaths.parts(of: task.command).contains(
            where: KnownTools.builds.contains)
        (notices, appends) = (
            DownloadNotices(of: task), AddedEnds(countsEqualEnds: task.ranks == nil)
        )
        origins = UploadCacheFolder()?.origins(for: task.schedule ?? task.id) ?? FileOrigins()
        isUploadUnknown =
            task.spec?.files?.inputs != nil && task.spec?.resultFolder != nil
            && !origins.knowsUpload
        let header = Self.header(of: task, plan, user)
        syncRecord =
            task.spec?.sync == true
            ? SyncRecords.record(of: task.id).flatMap { $0.folder.top == header.top ? $0 : nil }
            : nil
        review = ReplacementReview(of: task, in: header.root, origins)
        let journal = ChangeJournal(in: user.journals, header, resumes: resumes)
        self.journal = journal
        self.rounds = journal.openWriters.isEmpty ? rounds : FollowedFiles(inheriting: journal)
        comparison = plan.compared.map { [origins, lineage] in
            LocalComparison($0, of: task, lineage, origins, journal)
        }
        journal.note = { [weak self] in self?.notices.add($0, canRepeat: false) }
        origins.noteRun(lineage)
    }

    /// Runs `body` while no other download, of this client or another, changes the destination.
    func changing<Value: Sendable>(
        until interruption: Interruption? = nil, _ body: () throws -> Value
    ) throws -> Value {
        try writing.withLock { _ in
            let wait = LockWait(user)
            return try journal.locked(
                wait: { lock in
                    guard interruption?.signal == nil, !isHalted.load(ordering: .relaxed) else {
                        throw CancellationError()
                    }
                    try wait.heed(lock)
                }
            ) {
                syncRecord?.refresh()
                defer { try? syncRecord?.save() }
                return try body()
            }
        }
    }

    /// Flushes the journal, and prints what has happened since the last call.
    ///
    /// With `reviews`, no more files are to come.
    func conclude(reviews: Bool = false) {
        writing.withLock { _ in
            journal.sync()
            notices.take().forEach(user.say)
            guard reviews else { return }
            for line in review.lines(about: journal.replacedFiles, isGitTold: notices.hasGitBackups)
            {
                user.say("client: \(line)")
            }
        }
    }

    /// Applies `--delete` and reports the differences; call it after all files are downloaded.
    func compare() throws {
        guard let comparison else { return }
        defer { conclude() }
        let lines = try changing { try comparison.finish(home: plan.home, of: user) }
        for line in lines { user.say("client: \(line)") }
    }

    /// The records that every merge reads and brings up to date.
    var records: MergeRecords {
        var records = MergeRecords()
        (records.origins, records.journal, records.unsynced) = (origins, journal, unsynced)
        (records.memberCopies, records.appends) = (memberCopies, appends)
        return records
    }

    /// Who has written a part, if no other rank or chunk counts.
    func provenance(of part: ResultPart) -> Provenance {
        var provenance = Provenance()
        provenance.lineage = part.isInputs ? Lineage(author: "\(lineage.author) inputs") : lineage
        provenance.lineage.submittedNanoseconds = lineage.submittedNanoseconds
        if !part.isInputs { provenance.lineage.attempt = max(part.attempt ?? 1, 1) }
        provenance.writer = part.writerKey
        return provenance
    }

    /// The options by which rounds take back what a part no longer has.
    func withdrawal(for part: ResultPart) -> MergeOptions {
        MergeOptions(
            scope: MergeScope(), provenance: provenance(of: part), policy: MergePolicy(),
            records: records, observer: MergeObserver())
    }

    /// A part's tree, as it relates to the edits that the task was sent.
    func synced(_ part: ResultPart, hasEnded: Bool) -> SyncedTree? {
        // A checkpoint may be of any age, and another command's snapshot is at most this old.
        let usual = part.isCheckpoint ? 0 : hasEnded ? .max : SyncedTree.now - 10_000_000_000
        return part.isInputs
            ? nil
            : syncRecord.map {
                SyncedTree($0, attempt: part.attempt, takenAfter: part.takenAfter ?? usual)
            }
    }

    /// The time of the first local edit since the upload, if a build tool may use that file.
    ///
    /// The search takes at most 5 % of the elapsed time.
    func editNanoseconds(in folder: String) -> Int64? {
        let start = ContinuousClock.now
        guard notices.edit == nil, start >= nextEditSearch else { return notices.edit?.nanoseconds }
        if let first = origins.firstEdit(in: folder),
            runsBuild || KnownTools.hasBuild(in: folder)
                || LocalPath("/\(first.path)").ancestry.contains(where: {
                    KnownTools.hasBuild(in: folder + $0)
                })
        {
            notices.edit = first
        }
        nextEditSearch = start + (ContinuousClock.now - start) * 20
        return notices.edit?.nanoseconds
    }

    private static func header(of task: TaskView, _ plan: DownloadPlan, _ user: LocalUser)
        -> JournalHeader
    {
        var header = user.header(
            task: task.id, name: task.name, path: plan.request.path, to: plan.path,
            isRenaming: plan.place.namesCopy)
        let line = Shell.line(task.command).unicodeScalars
        let start = line.prefix(Self.programLengthMax).prefix { $0 >= " " }
        header.program = String(start) + (start.count < line.count ? " …" : "")
        // The workers of a Python executor are one command, though each copy is a process.
        let executor = (task.labels ?? []).map { $0.prefix { $0 != "=" } }.first {
            $0.hasPrefix("executor-") && $0.dropFirst(9).count(where: \.isHexDigit) == 12
        }
        header.command =
            executor.map(String.init) ?? user.variables["MAGPIE_EXECUTOR"] ?? header.command
        return header
    }
}
