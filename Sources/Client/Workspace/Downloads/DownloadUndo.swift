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
    /// The shortest part of an ID that also selects a download into another folder.
    private static let longIDLengthMin = 8

    /// Takes back the last download into this project, or the last of the task that `word` names.
    ///
    /// - Throws: `ClientFailure` if there is none.
    package init(of word: String?, isDryRun: Bool) throws {
        self.isDryRun = isDryRun
        guard let folder = user.journals else {
            throw ClientFailure("downloads are not recorded inside a task, or without HOME")
        }
        for (file, header) in try downloads(of: word, in: folder) {
            guard Files.exists(header.root) else {
                throw ClientFailure(
                    "the download of \(Self.label(header)) went to \(Shell.quoted(header.root)), which is gone; "
                        + "move that folder back, or make it again, and repeat this command")
            }
            let age = DurationText.rough(max(file.age ?? .zero, .zero))
            lines.append(
                "\(isDryRun ? "Would take" : "Took") back the download of \(Self.label(header)), from \(age) ago"
                    + (header.program.isEmpty ? "" : ": \(header.program)"))
            let records = UploadCacheFolder()
            let origins = header.task.isEmpty ? records?.dataOrigins : records?.origins(for: "")
            var isTold = false
            let undo = Undo(file, in: folder, origins ?? FileOrigins(), isDryRun: isDryRun) {
                if !isTold { user.say("client: waiting for a download into this folder") }
                isTold = true
            }
            describe(undo, header)
            if !isDryRun, !undo.outcomes.isEmpty, !header.task.isEmpty, !isIncomplete,
                folder.files(of: header.task).contains(where: { $0.header?.root == header.root })
            {
                lines.append(
                    "An earlier download of this task remains; to take it back too, run: client undo \(header.task)"
                )
            }
        }
    }

    private func downloads(of word: String?, in folder: JournalFolder) throws -> [(
        JournalFile, JournalHeader
    )] {
        let all = folder.files().compactMap { file in file.header.map { (file, $0) } }
        let start = user.start
        let here = all.filter { $1.root == start || $1.start == start && Files.exists($1.root) }
        guard let word else {
            guard let last = here.first?.1 else {
                throw ClientFailure(
                    "there is no download into \(Shell.quoted(start)) to take back; for one into another folder, "
                        + "run this command where you fetched it; if you have moved this one, move it back first"
                )
            }
            return here.filter { $1.command == last.command }
        }
        let named = here.first { _, header in
            word == header.name
                || MemberID(header.task).map { word == "\(header.name)_\($0.index)" } == true
        }
        let byID = (word.count < Self.longIDLengthMin ? here : here + all).filter {
            $1.task.hasPrefix(word) || $1.task.hasSuffix(word)
        }
        if let found = named ?? byID.first(where: { $1.task == word }) { return [found] }
        if byID.isEmpty, let found = (here + all).first(where: { Self.isJob(word, $1.task) }) {
            return [found]
        }
        let tasks = byID.map(\.1.task).distinct
        guard tasks.count < 2 else {
            throw ClientFailure(
                "\(Shell.quoted(word)) matches the tasks \(tasks.abridged); give more of the ID")
        }
        guard let found = byID.first else {
            throw ClientFailure(
                "there is no download of \(Shell.quoted(word)) into \(Shell.quoted(start)) to take back"
                    + (here.map { Self.label($1) }.distinct.nonEmpty.map {
                        "; the latest are of \($0.abridged)"
                    } ?? ""))
        }
        return [found]
    }

    /// Whether a word is the job number of a task or array member.
    private static func isJob(_ word: String, _ task: String) -> Bool {
        let member = MemberID(word)
        guard let suffix = Int(member?.array ?? word).flatMap(ShortID.suffix) else { return false }
        return task.hasSuffix(suffix + (member.map { "_\($0.index)" } ?? ""))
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
        case .changed: (left, ", which has changed since, or is in use")
        case .expired: (left, ", whose old version is no longer kept")
        case .failed(let cause): (left, ": \(cause); mend that, and run this command again")
        }
    }

    private static func label(_ header: JournalHeader) -> String {
        guard !header.task.isEmpty else { return "the data set \(header.name)" }
        let id = header.task.split(separator: "-").last ?? ""
        return header.name.isEmpty ? "task \(id)" : "\(header.name) (\(id))"
    }
}
