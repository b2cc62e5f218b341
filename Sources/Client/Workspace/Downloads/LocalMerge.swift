import ControlAPI
import Console
import FileTrees
import Model
import Synchronization

/// The state that one download's merges share: local file origins, the journal, and pending notices.
final class LocalMerge {
    var conflicts = ConflictLines()
    var home = HomeNotices()
    /// The files for which a retry's version was chosen over the failed chunk's version.
    var retried = PathTally()
    /// The ranks or array members whose partial files were downloaded.
    var partialParts: [String] = []
    let unsynced = UnsyncedWrites()
    let user = LocalUser.current
    let origins: FileOrigins
    let journal: ChangeJournal
    let lineage: Lineage
    /// The task's record, if it has `--sync` and the destination is its folder.
    let syncRecord: SyncRecord?
    var syncedDeletions = SyncedDeletions()
    /// Whether the destination is the new name of the copy, as decided before any file was written.
    let isRenaming: Bool
    /// Tells a merge in progress to stop.
    let isHalted = Atomic(false)
    /// The lock for writing files, and for state that a `--follow` update may change concurrently.
    let writing = Mutex(())
    /// How many folders the merge skipped because they only work locally, such as virtualenvs.
    private(set) var untouchedCount = 0

    private let task: String
    /// Whether this machine cannot tell when the task's files were sent, as for a retry from elsewhere.
    private let isUploadUnknown: Bool
    private let links = NamedLinks()
    private let memberCopies = MemberCopies()
    /// The first local edit since the upload, if a build tool may use that file.
    private var edit: FileOrigins.Edit?
    private let runsBuild: Bool
    private let isMirror: Bool
    private var nextEditSearch = ContinuousClock.now

    private var backups = BackupNotices()
    private var review: ReplacementReview
    private var outdated = NamedFiles()
    private var dangling = NamedFiles()
    private var unlinkable = NamedFiles()
    private var respelled = NamedFiles()
    /// The results for the other architecture; `nil` if the task is bound to this machine's.
    private var foreign: CompiledFiles?
    private var untouched: [TreePath: String] = [:]
    private var isBackdated = false
    private var partial: String?
    /// The suggested command for copying a `.git` folder that the download skipped.
    private var gitCommand: String?
    private var separated: Set<String> = []
    private var untoldSeparated = NamedFiles()
    private var isSweepSeparated = false
    private var hasLeftOut = false
    /// Advice for the first symlink that was not followed; shown only once.
    private var linkAdvice: (text: String, isTold: Bool)?

    /// How many skipped local-only folders, such as virtual environments, are listed by name.
    private static let untouchedCountMax = 10
    /// How much of a command line `undo` shows.
    private static let programLengthMax = 60

    /// Prepares to merge a task's files; with `resumes`, it continues what a dead follower began.
    init(
        of task: TaskView, path: String = "", into destination: Download.Destination,
        resumes: Bool = false
    ) {
        (self.task, lineage, isRenaming) = (task.id, Lineage(of: task), destination.namesCopy)
        runsBuild = ArgumentPaths.parts(of: task.command).contains(
            where: KnownTools.builds.contains)
        if task.arch != "\(Architecture.current)" { foreign = CompiledFiles(for: .current.other) }
        isMirror = destination.comparison?.isMirror == true
        origins = UploadCacheFolder()?.origins(for: task.schedule ?? task.id) ?? FileOrigins()
        isUploadUnknown =
            task.spec?.files?.inputs != nil && task.spec?.resultFolder != nil
            && !origins.knowsUpload
        var header = user.header(
            task: task.id, name: task.name, path: path, to: destination.path, isRenaming: isRenaming
        )
        let line = Shell.line(task.command).unicodeScalars
        let start = line.prefix(Self.programLengthMax).prefix { $0 >= " " }
        header.program = String(start) + (start.count < line.count ? " …" : "")
        // The workers of a Python executor are one command, though each copy is a process.
        let executor = (task.labels ?? []).map { $0.prefix { $0 != "=" } }.first {
            $0.hasPrefix("executor-") && $0.dropFirst(9).count(where: \.isHexDigit) == 12
        }
        header.command =
            executor.map(String.init) ?? user.variables["MAGPIE_EXECUTOR"] ?? header.command
        syncRecord =
            task.spec?.sync == true
            ? SyncRecords()?.record(of: task.id).flatMap { $0.folder.top == header.top ? $0 : nil }
            : nil
        review = ReplacementReview(of: task, in: header.root, origins)
        journal = ChangeJournal(in: user.journals, header, resumes: resumes)
        journal.note = { [weak self] in self?.add($0, canRepeat: false) }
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
            takeReport().forEach(user.say)
            guard reviews else { return }
            for line in review.lines(about: journal.replacedFiles, isGitTold: backups.hasGitBackups)
            {
                user.say("client: \(line)")
            }
        }
    }

    /// The options that all merges of a part share.
    func options(for part: ResultPart) -> MergeOptions {
        var options = MergeOptions()
        (options.records.origins, options.records.journal) = (origins, journal)
        (options.records.unsynced, options.records.memberCopies) = (unsynced, memberCopies)
        (options.policy.mutation, options.policy.protectsAll) = (user.mutation, isUploadUnknown)
        var author = part.isInputs ? Lineage(author: "\(task) inputs") : lineage
        author.submittedNanoseconds = lineage.submittedNanoseconds
        if !part.isInputs { author.attempt = max(part.attempt ?? 1, 1) }
        (options.provenance.lineage, options.provenance.writer) = (author, part.writerKey)
        options.scope.conflictSuffix += part.share == nil ? "" : "-\(part.writerKey)"
        return options
    }

    /// The options for one merge.
    ///
    /// A running task's files don't get backdated mtimes: they are not a finished build, and file
    /// watchers must see them change.
    func options(
        for part: ResultPart, _ selection: FileSelection, into destination: String, hasEnded: Bool
    )
        -> MergeOptions
    {
        var options = options(for: part)
        selection.narrow(&options.scope)
        options.policy.isNamedLink = links.contains
        options.observer.note = { [self] note in
            // A link to what the folder lacks even then had no target in the task either.
            if case .dangling(let path, _) = note, isMirror, selection.isWhole,
                let here = LocalPath(".").resolved,
                HomeLinks.end(of: LocalPath(path, in: here).path)
                    .lies(in: LocalPath(destination, in: here).destination)
            {
                return
            }
            add(note, canRepeat: hasEnded || selection.subpath.isRoot)
        }
        if foreign != nil, !part.isInputs {
            options.observer.compiled = { [self] in
                if $1 != .current { foreign?.add(Self.shown($0)) }
            }
        }
        if hasEnded, syncRecord == nil {
            searchEdit(in: selection.subpath.isRoot ? destination : ".")
            options.policy.editNanoseconds = edit?.nanoseconds
        }
        return options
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

    func noteOmittedGit(isInput: Bool) {
        gitCommand = "client cp \(isInput ? "--inputs " : "")\(task):.git FOLDER"
    }

    /// Notes that a tool's per-run folder was renamed, since another run or member used its name.
    func noteSeparated(_ path: String, isOfSweep: Bool) {
        isSweepSeparated = isOfSweep
        if separated.insert(path).inserted { untoldSeparated.add(path) }
    }

    /// Notes that a full copy skipped some files.
    func noteLeftOut() { hasLeftOut = true }

    private func takeReport() -> [String] {
        var lines = untouched.sorted { $0.key < $1.key }.map(\.value)
        if lines.count > Self.untouchedCountMax {
            lines[Self.untouchedCountMax] = "client: left more such folders as they are"
        }
        if let (text, isTold) = linkAdvice, !isTold {
            lines.insert(text, at: 0)
            linkAdvice?.isTold = true
        }
        if let command = gitCommand.take() {
            lines.append("client: skipped the task's .git; to copy it, run: \(command)")
        }
        lines += (backups.take() + syncedDeletions.take()).map { "client: \($0)" }
        if let names = dangling.text {
            let links = dangling.count == 1 ? "a link came" : "links came"
            lines.append(
                "client: \(links) back without a target on this machine: \(names); to get "
                    + "a target that is in /work, copy it too, or name it in --download")
        }
        if let names = respelled.text {
            lines.append(
                "client: wrote \(names) with full-width characters, since this folder's file "
                    + "system forbids those such as : and ? in names")
        }
        if let names = unlinkable.text {
            lines.append(
                "client: left out \(names), since this folder's file system has no links; "
                    + "use the target, or copy the results to another disk: client cp \(task): FOLDER"
            )
        }
        if isBackdated, let edit {
            lines.append(
                "client: \(edit.path) is newer than the task's copy, so the files that came back "
                    + "are dated before it, and make will rebuild what depends on it")
        }
        if let line = foreign?.warningAtHome {
            lines.append("client: \(line)")
            foreign = CompiledFiles(for: .current.other)
        }
        if let path = partial.take() {
            lines.append(
                "client: kept part of a file as \(Self.shown(path)); 'client cp' to the same place resumes it"
            )
        }
        lines += home.take(for: task).map { "client: \($0)" } + takeLinesOnParts()
        (dangling, unlinkable, respelled) = (NamedFiles(), NamedFiles(), NamedFiles())
        (untouched, isBackdated) = ([:], false)
        return conflicts.take() + lines
    }

    private func takeLinesOnParts() -> [String] {
        defer { (hasLeftOut, retried, partialParts) = (false, PathTally(), []) }
        defer { (untoldSeparated, outdated) = (NamedFiles(), NamedFiles()) }
        let leftOut =
            "skipped a build folder, an environment or .git, so the results still count as "
            + "unfetched; name it in 'client cp' to get it; when you have what you need, run: "
            + "client discard \(task)"
        return [
            hasLeftOut ? leftOut : nil,
            outdated.text.map {
                "kept \($0), which a later step has written again; what this one wrote is in \(outdated.place)"
            },
            untoldSeparated.text.map {
                isSweepSeparated
                    ? "several members made the same run folder, so the later ones are \($0); \(ConflictLines.apartAdvice)"
                    : "another run has made the same run folder, so this one's is \($0)"
            },
            retried.text.map { "took the retry's version, and not its failed chunk's, of \($0)" },
            partialParts.nonEmpty.map {
                "took partial files, which may be half-written, of \($0.abridged)"
            },
        ].compactMap { $0.map { "client: \($0)" } }
    }

    /// A local path without a leading `./`.
    static func shown(_ path: String) -> String {
        path.utf8.starts(with: "./".utf8) ? String(path.unicodeScalars.dropFirst(2)) : path
    }

    /// Looks for an uploaded file that was edited locally; throttled to 5% of the elapsed time.
    private func searchEdit(in folder: String) {
        let start = ContinuousClock.now
        guard edit == nil, start >= nextEditSearch else { return }
        if let first = origins.firstEdit(in: folder),
            runsBuild || KnownTools.hasBuild(in: folder)
                || LocalPath("/\(first.path)").ancestry.contains(where: {
                    KnownTools.hasBuild(in: folder + $0)
                })
        {
            edit = first
        }
        nextEditSearch = start + (ContinuousClock.now - start) * 20
    }

    func add(_ note: MergeNote, canRepeat: Bool) {
        switch note {
        case .replaced, .companions, .withdrawn, .swept, .expired, .evicted, .unrecorded, .newStore,
            .grown:
            backups.add(note)
        case .dangling(let path, let target) where target.contains("/.cache/"):
            home.addCacheLink(Self.shown(path), to: target)
        case .dangling(let path, let target): dangling.add("\(Self.shown(path)) -> \(target)")
        case .respelled(let path): respelled.add(Self.shown(path))
        case .unlinkable(let path, let target): unlinkable.add("\(Self.shown(path)) -> \(target)")
        case .unfollowed(let link, let path):
            linkAdvice = linkAdvice ?? (advice(on: Self.shown(link), canRepeat ? path : nil), false)
        case .outdated(let path, let folder):
            if !outdated.first.contains(Self.shown(path)) {
                outdated.add(Self.shown(path), in: folder)
            }
        case .backdated: isBackdated = true
        case .partial(let path): partial = path
        case .untouched(let local, let kind, let path):
            untouchedCount += 1
            guard untouched.count <= Self.untouchedCountMax, let kind = Self.words(for: kind)
            else { return }
            let source = local.hasPrefix("../") ? local : path.description
            let upload =
                TreePath.taskHome.contains(path)
                ? "" : "to send it, add --upload \(Shell.quoted(source)); "
            untouched[path] =
                "client: left \(Self.shown(local)) as it is, since \(kind) only works where it was "
                + "made; \(upload)to get the "
                + "task's, run: client cp \(Shell.quoted("\(task):\(path)")) FOLDER"
        }
    }

    /// Advice on making downloads follow `link`; `path` is the entry to copy again, if any.
    private func advice(on link: String, _ path: TreePath?) -> String {
        let start = "client: a download follows such a link only once you have named it; "
        guard let path else { return start + "name \(link) in --download or --upload" }
        let folder = link.lastIndex(of: "/").map { String(link[...$0]) } ?? "."
        let words = ["\(task):\(path)", folder.hasPrefix("-") ? "./\(folder)" : folder]
        return start + "if \(link) is yours, run: client cp \(Shell.line(words))"
    }

    /// The name of a folder kind in notices; `nil` if it is not reported.
    private static func words(for kind: LocalOnlyFolder) -> String? {
        switch kind {
        case .virtualEnvironment: "a virtual environment"
        case .condaEnvironment: "a conda environment"
        case .build: "a build folder"
        case .repository: "a Git repository"
        case .cache: nil
        }
    }
}

extension MergeOptions {
    /// Sets a merge's output marks and `--download` patterns, and reports its files to `local`.
    mutating func heed(_ marks: OutputMarks, patterns: [String]?, _ local: LocalComparison?) {
        provenance.marks = marks
        provenance.downloads = patterns.flatMap { $0.isEmpty ? nil : try? DownloadGlobs($0) }
        guard let local else { return }
        (records.comparison, policy.wasSentInPlace) = (local.comparison, local.wasSentInPlace)
    }
}
