import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// Shows and frees what is kept for `undo`, as `client undo --list` and `--forget` do.
package struct KeptDownloads {
    private typealias Download = RecordedDownloads.Download

    private let records: RecordedDownloads
    private let chosen: [Download]
    private let takesAll: Bool
    /// The task, if the user has named one.
    private let word: String?
    private let sizes: [String: [String: UInt64]]
    private var user: LocalUser { records.user }

    /// Chooses the downloads of the task that `word` names, of all folders, or else of this one.
    package init(of word: String?, takesAll: Bool) throws {
        records = try RecordedDownloads()
        (self.word, self.takesAll, sizes) = (word, takesAll, records.folder.stores.sizes)
        if let named = try word.map(records.named)?.header {
            chosen = records.all.filter {
                ($1.task, $1.name) == (named.task, named.name)
                    && (takesAll || $1.root == named.root)
            }
        } else {
            // A project that has moved has taken its `.magpie/undo` along.
            let own = "\(records.user.start)/.magpie"
            let names = Set(records.here.map(\.file.name))
            let stored = Set(sizes.filter { $1.keys.contains { $0.lies(in: own) } }.keys)
            chosen = records.all.filter {
                takesAll || names.contains($0.name)
                    || stored.contains($0.name) && !Files.exists($1.root)
            }
        }
    }

    /// A table of the downloads, the latest first, and what frees their room.
    package var listing: [String] {
        let summaries = chosen.map { JournalSummary(of: $0.file) }
        var table = Table(
            header: ["DOWNLOAD", "AGE"] + (takesAll ? ["FOLDER"] : [])
                + ["FILES", "SIZE", "KEPT IN", "COMMAND"])
        table.rows += zip(chosen, summaries).map(row)
        let total = size(of: chosen)
        return (chosen.isEmpty ? ["No download\(scope) can be taken back."] : table.lines)
            + (total == 0
                ? []
                : [
                    "Old versions take \(UsageText.bytes(total)); to free that, run: \(forgetCommand)"
                ])
            + remarks(summaries)
    }

    /// Removes the journals and their versions, and says what that has freed.
    package func forget(isDryRun: Bool) -> [String] {
        let all = chosen.map { (download: $0, summary: JournalSummary(of: $0.file)) }
        // A follower needs the old versions, to put back what its task removes again.
        let spared = all.filter { $0.summary.isOpen && word == nil }.map(\.download)
        let due = chosen.filter { own in !spared.contains { $0.file.name == own.file.name } }
        if !isDryRun {
            records.folder.forget(due.map(\.file), wait: LockWait(quietTime: .zero).tell)
        }
        let count = due.count == 1 ? "1 download" : "\(due.count) downloads"
        let size = UsageText.bytes(size(of: due))
        let reached = Set(due.filter { sizes[$0.file.name] != nil }.map(\.header.root))
        let unreached = due.map(\.header.root).distinct.filter {
            !reached.contains($0) && !Files.exists($0)
        }
        let outcome =
            due.isEmpty && spared.isEmpty
            ? "No download\(scope) is kept."
            : isDryRun
                ? "Would forget \(count), and free \(size)." : "Forgot \(count), and freed \(size)."
        return [outcome]
            + spared.map {
                "Kept the download of \($1.label), whose task may still send files; to forget it too, "
                    + "run: client undo --forget \($1.task)"
            }
            + unreached.prefix(3).map {
                "\(Shell.quoted($0)) is gone; if it has moved and has a .magpie/undo, run there: client undo --forget"
            } + remarks(all.map(\.summary))
    }

    private var scope: String { takesAll ? "" : " into \(Shell.quoted(user.start))" }

    private var forgetCommand: String {
        Shell.line(
            ["client", "undo", "--forget"] + (takesAll ? ["--all"] : []) + (word.map { [$0] } ?? [])
        )
    }

    private func size(of downloads: [Download]) -> UInt64 {
        downloads.flatMap { sizes[$0.file.name]?.values.map { $0 } ?? [] }.reduce(0, +)
    }

    private func row(_ download: Download, _ summary: JournalSummary) -> [String] {
        let (file, header) = download
        let stores = (sizes[file.name] ?? [:]).keys.map(user.place(ofStore:))
        let places = (stores + summary.backupFolders.map(user.brief)).sorted()
        let lost = summary.lostCount == 0 ? [] : ["\(summary.lostCount) no longer kept"]
        let first = summary.paths.first.map {
            $0.lies(in: header.root) && takesAll ? LocalPath($0).below(header.root) : user.brief($0)
        }
        return [header.label, file.roughAge] + (takesAll ? [user.homeRelative(header.root)] : [])
            + [
                first.map { [$0].listed(of: summary.paths.count) } ?? "-",
                stores.isEmpty ? "-" : UsageText.bytes(size(of: [download])),
                (places + lost).nonEmpty?.joined(separator: ", ") ?? "-", header.program,
            ]
    }

    /// Names what else takes room: other folders' versions, and backups.
    private func remarks(_ summaries: [JournalSummary]) -> [String] {
        guard word == nil else { return [] }
        let otherBytes = size(of: records.all) - size(of: chosen)
        let tops = [user.start, user.home].compactMap { $0 } + chosen.map(\.header.root)
        let folders = Set(
            tops.map { "\($0)/.magpie/replaced" } + summaries.flatMap(\.backupFolders))
        return
            (otherBytes == 0
            ? []
            : [
                "Downloads into other folders keep \(UsageText.bytes(otherBytes)); see: client undo --list --all"
            ])
            + (records.foreign.first.map {
                ["Not included: \(RecordedDownloads.text(onForeign: $0.header))"]
            } ?? [])
            + folders.sorted().compactMap { folder in
                Self.size(ofBackupsIn: folder).map {
                    "Backups take \(UsageText.bytes($0)), and never expire; to delete them, run: "
                        + "rm -r \(Shell.quoted(user.shown(folder)))"
                }
            }
    }

    /// The size of the backups in a `.magpie/replaced`; `nil` if it has none.
    private static func size(ofBackupsIn folder: String) -> UInt64? {
        guard Files.names(in: folder).contains(where: { $0 != ".gitignore" }) else { return nil }
        var walk = TreeWalk(Array(folder.utf8), opensDirectories: false)
        var total: UInt64 = 0
        while let step = walk.next() {
            if !step.status.isDirectory { total += UInt64(step.status.st_blocks) * 512 }
        }
        return total
    }
}
