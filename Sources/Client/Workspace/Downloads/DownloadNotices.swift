import Console
import ControlAPI
import FileTrees
import Model

/// Collects what the merges of a download have found, and words it.
struct DownloadNotices {
    var conflicts = ConflictLines()
    var home = HomeNotices()
    var syncedDeletions = SyncedDeletions()
    /// The files for which a retry's version was chosen over the failed chunk's version.
    var retried = PathTally()
    /// The ranks or array members whose partial files were downloaded.
    var partialParts: [String] = []
    /// The first local edit since the upload, if a build tool may use that file.
    var edit: FileOrigins.Edit?
    /// The results for the other architecture; `nil` if the task is bound to this machine's.
    var foreign: CompiledFiles?
    /// How many folders the merge skipped because they only work locally, such as virtualenvs.
    private(set) var untouchedCount = 0
    /// How many results were left in the cluster, although a local run would have had them here.
    private(set) var withheldCount = 0

    private let task: String
    /// What may have continued the task's files.
    private let later: String
    private var backups = BackupNotices()
    private var hasDiverged = false
    private var (outdated, overtaken) = (NamedFiles(), NamedFiles())
    private var (unsent, existing, databases) = (NamedFiles(), NamedFiles(), NamedFiles())
    private var dangling = NamedFiles()
    private var unlinkable = NamedFiles()
    private var respelled = NamedFiles()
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

    init(of task: TaskView) {
        (self.task, later) = (task.id, task.schedule == nil ? "step" : "run")
        conflicts.isOfJob = task.command.first == TaskClient.supervisor
        if task.arch != "\(Architecture.current)" { foreign = CompiledFiles(for: .current.other) }
    }

    /// Whether a result is not where a local run would have left it.
    var isWrong: Bool { withheldCount > 0 || conflicts.hasClash || hasDiverged || home.isWrong }

    /// Whether files were backed up since the task has changed Git's state.
    var hasGitBackups: Bool { backups.hasGitBackups }

    mutating func noteOmittedGit(isInput: Bool) {
        gitCommand = "client cp \(isInput ? "--inputs " : "")\(task):.git FOLDER"
    }

    /// Notes that a tool's per-run folder was renamed, since another run or member used its name.
    mutating func noteSeparated(_ path: String, isOfSweep: Bool) {
        isSweepSeparated = isOfSweep
        if separated.insert(path).inserted { untoldSeparated.add(path) }
    }

    /// Notes that a checkpoint's version of a file went to `folder`, since a later one has come.
    mutating func noteOvertaken(_ path: String, keptIn folder: String) {
        overtaken.add(Self.shown(path), in: folder)
    }

    /// Notes that a full copy skipped some files.
    mutating func noteLeftOut() { hasLeftOut = true }

    /// The lines for all that was noted since the last call.
    mutating func take() -> [String] {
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

    private mutating func takeLinesOnParts() -> [String] {
        defer { (hasLeftOut, retried, partialParts) = (false, PathTally(), []) }
        defer {
            (untoldSeparated, outdated, overtaken) = (NamedFiles(), NamedFiles(), NamedFiles())
        }
        defer { (unsent, existing, databases) = (NamedFiles(), NamedFiles(), NamedFiles()) }
        let leftOut =
            "skipped a build folder, an environment or .git, so the results still count as "
            + "unfetched; name it in 'client cp' to get it; when you have what you need, run: "
            + "client discard \(task)"
        return [
            hasLeftOut ? leftOut : nil,
            outdated.text.map {
                "kept \($0), which a later \(later) has written again; what this one wrote is in \(outdated.place)"
            },
            overtaken.text.map {
                "kept \($0), which is newer than the task's last checkpoint; that version is in \(overtaken.place)"
            },
            unsent.text.map {
                "did not replace \($0), which is excluded, so the task has made its version without "
                    + "yours; to send such files, add --upload PATH; to take the task's, run: client cp --force \(task):"
            },
            existing.text.map {
                "did not replace \($0), since the task was sent no files; to send them, make a project "
                    + "with 'client init'; to take the task's, run: client cp \(task): ."
            },
            databases.text.map {
                "did not replace \($0), which the task was not sent; to send it, add --home-path "
                    + "\(databases.first[0]); members that share it need --chunk; to get "
                    + "the task's, run: \(HomeNotices.command(for: task)) FOLDER"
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

    mutating func add(_ note: MergeNote, canRepeat: Bool) {
        switch note {
        case .replaced, .companions, .withdrawn, .swept, .expired, .evicted, .unrecorded, .newStore,
            .grown:
            backups.add(note)
            if case .replaced(_, let backup) = note, backup.cause == .diverged {
                hasDiverged = true
            }
        case .withheld(_, let path, _) where path.isBeyondProject:
            // A clash below a dot name is mostly that of a tool's default settings.
            guard path.isLastingDatabase else { return }
            withheldCount += 1
            if !databases.first.contains(path.shownFromHome) { databases.add(path.shownFromHome) }
        case .withheld(let path, _, let sparing):
            withheldCount += 1
            sparing == .all ? existing.add(Self.shown(path)) : unsent.add(Self.shown(path))
        case .dangling(let path, let target) where target.contains("/.cache/"):
            home.addCacheLink(Self.shown(path), to: target)
        case .dangling(let path, let target): dangling.add("\(Self.shown(path)) -> \(target)")
        case .respelled(let path): respelled.add(Self.shown(path))
        case .unlinkable(let path, let target):
            unlinkable.add("\(Self.shown(path)) -> \(target)")
            if !KnownTools.isTrackers(path) { withheldCount += 1 }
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
                path.isBeyondProject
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
