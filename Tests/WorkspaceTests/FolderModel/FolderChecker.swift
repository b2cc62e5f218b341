import ControlAPI
import Glibc
import Model

@testable import FileTrees
@testable import Workspace

/// Watches a home and its project from outside, and checks what each of the user's steps did to them.
///
/// It knows a file's origin only from its text, and uses none of the client's rules.
struct FolderChecker {
    struct Violation: Error { let text: String }

    /// The user's files by their paths in a task's tree, and the texts in `.magpie/replaced`.
    struct Snapshot {
        var files: [String: ModelFile] = [:]
        var folders: Set<String> = []
        var backups: [String] = []
    }

    /// Who wrote a text.
    struct Author {
        let run: String
        let attempt: Int
        /// Whether the program has gone on to overwrite or delete it.
        var isInterim = false
    }

    /// What one download has changed.
    private struct Changes {
        var paths: [String: (before: ModelFile?, after: ModelFile?)] = [:]
        /// The paths that something else has changed between two of its rounds.
        var disturbed: Set<String> = []
        let folders: Set<String>
        let step: Int
    }

    private let disks: ModelDisks
    var authors: [String: Author] = [:]
    var step = 0
    /// The last step that deleted the cache.
    var cacheLoss = -1
    private(set) var now = Snapshot()
    private var before = Snapshot()
    /// What the client has said in this step.
    private var heard: [String] = []
    private var (hasHeardOfLoss, hasHeardOfStore) = (false, false)
    /// The texts that must not be lost.
    private var precious: Set<String> = []
    /// The step at which each text first came to each path, and at which each path last changed.
    private var arrivals: [[String]: Int] = [:]
    private var changeSteps: [String: Int] = [:]
    /// The same as `changeSteps`, before the current step.
    private var earlierSteps: [String: Int] = [:]
    private var downloads: [String: Changes] = [:]
    /// For a run and a path, the last step that fetched a descendant which had deleted the path.
    private var laterDeletions: [[String]: Int] = [:]

    init(_ disks: ModelDisks) { self.disks = disks }

    private var journals: [JournalFile] {
        JournalFolder(at: "\(disks.state)/magpie/journal").files()
    }

    /// The texts in the stores of the home and of the project, with or without a journal.
    private var stored: (home: [String], project: [String]) {
        (
            Self.texts(in: "\(disks.state)/magpie/journal/versions"),
            Self.texts(in: "\(disks.project)/.magpie/undo")
        )
    }

    func localPath(of name: String) -> String {
        name.isInHome
            ? disks.home + name.dropFirst(TaskFiles.homeFolder.count) : "\(disks.project)/\(name)"
    }

    /// Notes that the user destroys a file, and with it the versions that it had grown from.
    mutating func giveUp(_ name: String) {
        guard let text = now.files[name]?.text else { return }
        precious = precious.filter { !text.hasPrefix($0) }
    }

    /// Looks at the folders, and checks that each version is there, in a backup or kept for `undo`.
    mutating func look(hearing lines: [String]) throws {
        (before, now, earlierSteps, heard) = (now, snapshot(), changeSteps, lines)
        for name in changedPaths {
            changeSteps[name] = step
            guard let text = now.files[name]?.text else { continue }
            arrivals[[name, text]] = arrivals[[name, text]] ?? step
            if authors[text]?.isInterim != true { precious.insert(text) }
        }
        let losses = heard.filter { $0.contains("can no longer bring back") }
        hasHeardOfLoss = hasHeardOfLoss || !losses.isEmpty
        try require(disks.layout == .smallDisk || losses.isEmpty, "a version went without need")
        for text in lostTexts() {
            let names = arrivals.keys.filter { $0[1].hasPrefix(text) }.compactMap {
                Files.components($0[0]).last
            }
            let isTold = losses.contains { line in
                (names + [" more,"]).contains(where: line.contains)
            }
            let wasJustReplaced = before.files.values.contains { $0.text.hasPrefix(text) }
            try require(isTold && !wasJustReplaced, "the version \(text) is lost")
            precious.remove(text)
        }
        try checkStores()
    }

    private func lostTexts() -> [String] {
        let kept = journals.flatMap(\.entries.values).compactMap {
            $0.oldFile.flatMap { Self.text(at: $0.path) }
        }
        let all = now.files.values.map(\.text) + now.backups + kept
        return precious.filter { text in !all.contains { $0.hasPrefix(text) } }
    }

    /// Checks that versions stay on their disk, and that the project's store is named exactly once.
    private mutating func checkStores() throws {
        let (inHome, inProject) = stored
        for text in inHome where disks.areApart {
            try require(
                arrivals.keys.contains { $0[0].isInHome && $0[1] == text },
                "\(text) was copied to the home")
        }
        for _ in heard.filter({ $0.contains("keeps old versions in .magpie/undo") }) {
            try require(!hasHeardOfStore, "the project's store was named again")
            hasHeardOfStore = true
        }
        try require(inProject.isEmpty || hasHeardOfStore, "the project's store was not named")
    }

    /// Checks that `undo --list` has a row for each journal, and a size if anything is stored.
    func checkListing(_ lines: [String]) throws {
        try require(lines.count { $0.hasPrefix("run") } == journals.count, "the list is \(lines)")
        try require(
            (stored.home + stored.project).isEmpty
                || lines.contains { $0.contains("undo --forget") },
            "the list names no size")
    }

    /// Checks that `--forget` has touched no file or backup, and has kept only what a follower needs.
    mutating func checkForgetting() throws {
        let after = snapshot()
        try require(
            after.files == now.files && after.backups.sorted() == now.backups.sorted(),
            "--forget has changed the user's files")
        let open = journals.map(\.entries.values)
        try require(open.allSatisfy { $0.contains { $0.round != nil } }, "a journal has stayed")
        let needed = open.joined().compactMap { $0.oldFile.flatMap { Self.text(at: $0.path) } }
        try require(Set(stored.home + stored.project).isSubset(of: needed), "a version has stayed")
        precious.subtract(lostTexts())
    }

    /// Checks that a download has spared what is newer than its run, and backed up what it must.
    mutating func checkDownload(of run: ModelRun, isForced: Bool) throws {
        try noteChanges()
        for name in changedPaths {
            guard let old = before.files[name], now.files[name]?.text != old.text else { continue }
            let author = authors[old.text]
            let isBackedUp = now.backups.contains(old.text)
            if let author, author.run == run.id {
                let isKept = isBackedUp || now.files[name]?.text.hasPrefix(old.text) == true
                try require(
                    author.attempt == run.view.attempt || isKept,
                    "another attempt's \(name) has no backup")
                continue
            }
            if let cause = cause(ofBackup: name, in: run), hasStayed(old, at: name) {
                try require(isBackedUp, "\(name) has no backup, despite the \(cause)")
                try require(heard.contains { $0.contains(cause) }, "no line names the \(cause)")
            }
            guard author.map({ run.ancestors.contains($0.run) }) != true, hasStayed(old, at: name)
            else { continue }
            let isNewer = earlierSteps[name] ?? 0 > run.submitted
            try require(
                isForced || !isNewer, "\(name) was replaced, though it is newer than the run")
            if isNewer || run.hidden.contains(old.text) || name.isInHome || name.hasPrefix("runs/")
                || old.mode == 0o444 && author == nil
            {
                try require(isBackedUp, "\(name) has no backup")
            }
        }
    }

    /// A word for why a replaced file needs a backup, though it would need none otherwise.
    ///
    /// No task writes a `NAME.task-1`: the client removes an earlier sweep's, and keeps it for `undo`.
    private func cause(ofBackup name: String, in run: ModelRun) -> String? {
        guard !name.contains(".task-"), let old = before.files[name]?.text,
            let new = now.files[name]?.text,
            authors[new]?.run == run.id, !name.hasPrefix("runs/"),
            run.view.isTerminal || !new.hasPrefix(old)
        else { return nil }
        if !name.isInHome, run.git == .inOutputs || run.git == .inMarks && run.view.isTerminal {
            return "Git"
        }
        guard run.view.schedule != nil, let sent = run.inputs[name]?.text,
            authors[old].map({ run.ancestors.contains($0.run) }) == true,
            earlierSteps[name] ?? 0 > cacheLoss
        else { return nil }
        return [old, new].allSatisfy { $0.hasPrefix(sent) && $0 != sent } ? "schedule" : nil
    }

    /// Notes that a step's deletions now hold in the project.
    mutating func noteDeletions(of run: ModelRun) {
        for name in run.deleted where now.files[name] == nil {
            for parent in run.view.spec?.wholeParents ?? [] {
                laterDeletions[[parent, name]] = step
            }
        }
    }

    /// Checks that all results of a run have come, and quietly where nothing was in their way.
    func checkResults(of run: ModelRun, isApart: Bool, descendants: Set<String>) throws {
        let texts = Set(now.files.values.map(\.text))
        for (name, file) in run.outputs.joined() {
            let old = isApart ? nil : before.files[name]
            let author = old.flatMap { authors[$0.text] }
            if !isApart, old == nil, laterDeletions[[run.id, name]] ?? -1 > cacheLoss {
                try require(now.files[name] == nil, "\(name) is back, though a step deleted it")
                try require(now.backups.contains(file.text), "the deleted \(name) has no backup")
                continue
            }
            let isOutdated = author.map { descendants.contains($0.run) } == true
            try require(
                texts.contains(file.text) || isOutdated && now.backups.contains(file.text),
                "the result \(file.text) has not come")
            guard !isApart, run.outputs.count == 1, cacheLoss < run.submitted else { continue }
            guard let old else {
                try require(now.files[name]?.text == file.text, "\(name) was not written")
                continue
            }
            let changed = earlierSteps[name] ?? 0
            let isSent =
                changed < min(run.submitted, run.parentSubmitted) && !name.isInHome
                && old.mode != 0o444
            let isSuperseded =
                author.map { run.ancestors.contains($0.run) } == true && changed > cacheLoss
            guard hasStayed(old, at: name), isSent || isSuperseded, !isDisturbed(name) else {
                continue
            }
            try require(now.files[name]?.text == file.text, "\(name) was not replaced")
            try require(
                cause(ofBackup: name, in: run) != nil
                    || now.backups.count { $0 == old.text }
                        == before.backups.count { $0 == old.text },
                "\(name) has a needless backup")
        }
        guard !isApart else { return }
        // Under `runs`, another task may have passed on an unfinished file as its input.
        for (name, file) in now.files where !name.hasPrefix("runs/") {
            if let author = authors[file.text], author.run == run.id, author.isInterim {
                try require(!hasStayed(file, at: name), "the unfinished \(name) has stayed")
            }
            if before.files[name] == nil, run.inputs[name] == file {
                throw Violation(text: "the deleted \(name) has come back")
            }
        }
    }

    /// The name of the journal that a plain `undo` would take, or one that names the task.
    func lastDownload(of task: String? = nil) -> String? {
        journals.first { task == nil || $0.header?.task == task }?.name
    }

    /// Checks that `undo` has restored exactly what the download changed, except for later changes.
    mutating func checkUndo(of journal: String) throws {
        let changes = downloads.removeValue(forKey: journal)
        for name in Set(changedPaths + (changes?.paths.map(\.key) ?? []))
        where changes?.disturbed.contains(name) != true {
            var allowed = [before.files[name]]
            if let change = changes?.paths[name] {
                if before.files[name] == change.after { allowed = [] }
                if allowed.allSatisfy({ $0 == nil }) { allowed.append(change.before) }
                let isLost = heard.contains {
                    $0.contains("\(Files.components(name).last ?? ""), whose old")
                }
                if isLost, hasHeardOfLoss { allowed.append(before.files[name]) }
            }
            try require(
                allowed.contains(now.files[name]),
                "undo has left \(name) as \(String(describing: now.files[name])), not \(allowed)")
        }
        if let changes, changes.step == step - 1 {
            try require(now.folders == changes.folders, "undo has left the folders \(now.folders)")
        }
    }

    func require(_ condition: Bool, _ text: @autoclosure () -> String) throws {
        guard condition else { throw Violation(text: text()) }
    }

    private var changedPaths: [String] {
        Set(before.files.keys).union(now.files.keys).filter { before.files[$0] != now.files[$0] }
            .sorted()
    }

    /// Whether a file had been at its path ever since it first came there.
    private func hasStayed(_ file: ModelFile, at name: String) -> Bool {
        arrivals[[name, file.text]] == earlierSteps[name]
    }

    private func isDisturbed(_ name: String) -> Bool {
        lastDownload().flatMap { downloads[$0] }?.disturbed.contains(name) == true
    }

    private mutating func noteChanges() throws {
        guard !changedPaths.isEmpty else { return }
        guard let journal = lastDownload() else {
            throw Violation(text: "the download has no journal")
        }
        var changes = downloads[journal] ?? Changes(folders: before.folders, step: step)
        for name in changedPaths {
            let known = changes.paths[name] ?? (before.files[name], before.files[name])
            if known.after != before.files[name] { changes.disturbed.insert(name) }
            changes.paths[name] = (known.before, now.files[name])
        }
        downloads[journal] = changes
    }

    private func snapshot() -> Snapshot {
        var found = Snapshot()
        for top in [disks.home, disks.project] {
            var walk = TreeWalk(Array(top.utf8))
            while let (last, status) = walk.next() {
                let path = String(decoding: walk.path(of: last), as: UTF8.self)
                let names = Files.components(path)
                guard top == disks.project || names.first != "p" else { continue }
                let name = top == disks.project ? path : "\(TaskFiles.homeFolder)/\(path)"
                guard status.isFile, let text = Self.text(at: "\(top)/\(path)") else {
                    if !names.contains(".magpie") { found.folders.insert(name) }
                    continue
                }
                if names.contains(".magpie") {
                    if names.contains("replaced") { found.backups.append(text) }
                } else if !text.isEmpty {
                    found.files[name] = ModelFile(
                        text: text, nanoseconds: status.modifiedNanoseconds,
                        mode: status.st_mode & 0o777)
                }
            }
        }
        return found
    }

    /// The model's texts in the files below a folder.
    private static func texts(in folder: String) -> [String] {
        var walk = TreeWalk(Array(folder.utf8))
        var texts: [String] = []
        while let (last, status) = walk.next() {
            let path = String(decoding: walk.path(of: last), as: UTF8.self)
            if status.isFile, let text = text(at: "\(folder)/\(path)"), text.hasPrefix("<") {
                texts.append(text)
            }
        }
        return texts
    }

    private static func text(at path: String) -> String? {
        Descriptor(path: path)?.read(count: 256).map { String(decoding: $0, as: UTF8.self) }
    }
}
