import Console
import ControlAPI
import FileTrees
import Model

/// Chooses a download to take back, and describes what happens, as `client undo` does.
package struct DownloadUndo {
    /// What has been done, or would be.
    package private(set) var lines: [String] = []
    /// Whether any file stays as it is, though the download has changed it.
    package private(set) var isIncomplete = false

    private let user = LocalUser.current
    private let isDryRun: Bool

    /// How many paths of each kind are listed; a dry run lists all.
    private static let listedCountMax = 20

    /// Takes back the last download into this project, or the last of the task that `word` names.
    ///
    /// - Throws: `ClientFailure` if there is none, or if the user declines.
    package init(of word: String?, isDryRun: Bool) throws {
        self.isDryRun = isDryRun
        let records = try RecordedDownloads()
        let downloads = try word.map { [try records.named($0)] } ?? records.latest()
        if word == nil { try confirm(downloads[0], records) }
        var last: JournalHeader?
        for (file, header) in downloads {
            guard Files.exists(header.root) else {
                throw ClientFailure(
                    "the download of \(header.label) went to \(Shell.quoted(header.root)), which is gone; "
                        + "move that folder back, or make it again, and repeat this command")
            }
            lines.append(
                "\(isDryRun ? "Would take" : "Took") back the download of \(header.label), from \(file.roughAge) ago"
                    + (header.program.isEmpty ? "" : ": \(header.program)"))
            let caches = UploadCacheFolder()
            let origins = header.task.isEmpty ? caches?.dataOrigins : caches?.origins(for: "")
            let undo = Undo(
                file, in: records.folder, origins ?? FileOrigins(), isDryRun: isDryRun,
                wait: LockWait(quietTime: .zero).tell)
            describe(undo, header)
            last = undo.outcomes.isEmpty || header.task.isEmpty ? nil : header
        }
        guard !isDryRun else { return }
        records.folder.forgetRun(in: user.start)
        if let last, !isIncomplete,
            records.folder.files(of: last.task).contains(where: { $0.header?.root == last.root })
        {
            lines.append(
                "An earlier download of this task remains; to take it back too, run: client undo \(last.task)"
            )
        }
    }

    /// Says why the user may not mean the last download, and on a terminal asks.
    private mutating func confirm(_ last: RecordedDownloads.Download, _ records: RecordedDownloads)
        throws
    {
        let (file, header) = last
        let foreign = records.foreign.first.flatMap {
            $0.file.age ?? .zero < file.age ?? .zero ? $0 : nil
        }
        let doubt =
            records.folder.run(in: user.start, after: file).map {
                "\($0.isEmpty ? "a later run" : "the later run of \($0)") has left no download to take back"
            }
            ?? foreign.map { RecordedDownloads.text(onForeign: $0.header) }
            ?? (JournalSummary(of: file).isOpen
                ? "\(header.label) has sent files while it ran, and not yet its results" : nil)
        guard let doubt else { return }
        user.say("client: \(doubt)")
        guard !isDryRun, HomeQuestion.isPossible else { return }
        let question =
            "Take back the download of \(header.label), from \(file.roughAge) ago? [y/N] "
        Output.write(TerminalText.escaped(question).utf8, to: 2)
        guard ["y", "yes"].contains(readLine()?.lowercased().filter { !$0.isWhitespace }) else {
            throw ClientFailure(
                "nothing was changed; to choose a download, see: client undo --list")
        }
    }

    private mutating func describe(_ undo: Undo, _ header: JournalHeader) {
        var counts: [String: Int] = [:]
        for (path, outcome) in undo.outcomes {
            guard let (verb, remark) = words(for: outcome) else { continue }
            counts[verb, default: 0] += 1
            if remark != nil { isIncomplete = true }
            guard isDryRun || remark != nil || counts[verb, default: 0] <= Self.listedCountMax
            else { continue }
            lines.append("  \(verb) \(Shell.quoted(user.shown(path)))\(remark ?? "")")
        }
        for verb in ["restored", "removed"] where counts[verb, default: 0] > Self.listedCountMax {
            lines.append("  \(verb) \(counts[verb, default: 0] - Self.listedCountMax) more")
        }
        if !header.task.isEmpty, undo.outcomes.contains(where: { $0.outcome == .expired }) {
            lines.append(
                "The nodes may still have what you sent; to get it, run: client cp --inputs \(header.task): FOLDER"
            )
        }
        if counts.isEmpty {
            lines.append(
                "  it has changed no content, and at most modes and times; the next 'client undo' takes an earlier download"
            )
        }
        if counts["restored"] != nil,
            KnownTools.hasBuild(in: header.root)
        {
            lines.append(
                "These have their old times, so a build may not notice them until you touch them")
        }
        for (folders, subject) in [
            (undo.removedFolders, "Its files"),
            (undo.oldFolders, "The old versions of the files that were left"),
        ]
        where !folders.isEmpty {
            let list = folders.sorted().map { Shell.quoted(user.shown($0)) }
            lines.append("\(subject) are in \(list.joined(separator: " and "))")
        }
    }

    /// The words before and after a path; `nil` if it is not worth a line.
    private func words(for outcome: Undo.Outcome) -> (verb: String, remark: String?)? {
        let left = isDryRun ? "leave" : "left"
        return switch outcome {
        case .restored: (isDryRun ? "restore" : "restored", nil)
        case .removed: (isDryRun ? "remove" : "removed", nil)
        case .retimed: nil
        case .changed: (left, ", which has changed since, or belongs to a database in use")
        case .open:
            (left, ", which a program has open for writing; close it, and run this command again")
        case .altered: (left, ", whose old version has changed since, through another hard link")
        case .expired: (left, ", whose old version is no longer kept")
        case .failed(let cause): (left, ": \(cause); mend that, and run this command again")
        }
    }
}
