import Console
import ControlAPI
import FileTrees

/// Collects what a download must tell the user about a task's home.
struct HomeNotices {
    /// The files that are not part of the run, and wait for `command`.
    private var waiting: Set<TreePath> = []
    /// The files that may not go to their places in the home.
    private var refused: Set<TreePath> = []
    /// A file that was copied into `.magpie-home`, and the local folder that contains that.
    private var inside: (file: TreePath, folder: String)?
    private var deleted: Set<TreePath> = []
    /// The results that are links into the node's cache, by their targets.
    private var cacheLinks: [String: String] = [:]

    /// The earlier attempt whose files are copied.
    var attempt: Int?
    /// Whether a line has said that files of the home were not copied.
    private(set) var hasNamedUncopied = false

    /// The command that copies the files of a task's home to their places.
    static func command(for task: String, attempt: Int? = nil) -> String {
        "client cp \(attempt.map { "--attempt \($0) " } ?? "")'\(task):~'"
    }

    /// Notes what the task deleted in its home, and what it wrote there besides its outputs.
    mutating func add(_ marks: OutputMarks, isHomeCopied: Bool) {
        guard !isHomeCopied else { return }
        deleted.formUnion(marks.deleted.filter { TreePath.taskHome.contains($0) && !$0.isJournal })
        waiting.formUnion(marks.unnamed)
    }

    /// Notes what a result tree has in the home; `folder` is where its `.magpie-home` has landed.
    mutating func add(_ found: HomeTargets.Found, copiedTo folder: String?) {
        if let folder, let file = found.waiting.first {
            inside = inside ?? (file, folder)
        } else {
            waiting.formUnion(found.waiting)
        }
        refused.formUnion(found.refused)
        for (path, target) in found.cacheLinks { addCacheLink(path, to: target) }
    }

    /// Notes a link into `~/.cache`, unless it is an experiment tracker's link to its own log.
    mutating func addCacheLink(_ path: String, to target: String) {
        if !KnownTools.isTrackers(target) || !target.hasSuffix(".log") { cacheLinks[target] = path }
    }

    /// The lines for all that was noted since the last call.
    mutating func take(for task: String) -> [String] {
        let hasUncopied = hasNamedUncopied || !waiting.isEmpty || !refused.isEmpty
        defer {
            self = HomeNotices()
            hasNamedUncopied = hasUncopied
        }
        let command = Self.command(for: task, attempt: attempt)
        var lines: [String] = []
        if let names = Self.names(deleted) {
            lines.append(
                "kept \(names), which the task deleted; nothing is deleted outside the project")
        }
        if let (file, folder) = inside {
            let copy = LocalMerge.shown("\(folder)/\(TreePath.taskHome)".replacing("//", with: "/"))
            lines.append(
                "the files of the task's home, such as \(file.shownFromHome), are in \(copy)")
        }
        if let names = Self.names(waiting) {
            let them = waiting.count == 1 ? "it" : "them"
            lines.append(
                "did not copy \(names), which no command here has named; to get \(them), run: "
                    + "\(command); next time, name \(them) with --home-path, or as home-path in \(ProjectFile.name)"
            )
        }
        if let names = Self.names(refused) {
            lines.append(
                "did not copy \(names), since a link or a dot folder lies on the way; to get the "
                    + "task's home, run: \(command) FOLDER")
        }
        if let links = cacheLinks.map({ "\($1) -> \($0)" }).sorted().nonEmpty {
            lines.append(
                "only the link came back of \(links.abridged), since ~/.cache stays on the node; "
                    + "to get the content, let the task copy it, as 'cp -L' does")
        }
        return lines
    }

    private static func names(_ paths: Set<TreePath>) -> String? {
        paths.sorted().map(\.shownFromHome).nonEmpty?.abridged
    }
}
