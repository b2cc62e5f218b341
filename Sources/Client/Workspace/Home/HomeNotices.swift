import Console
import ControlAPI
import FileTrees

/// Collects what a download must tell the user about a task's files outside the project.
struct HomeNotices {
    /// The files that this machine has no record for.
    private var waiting: Set<TreePath> = []
    /// The files that may not go to their places in the home.
    private var refused: Set<TreePath> = []
    /// A file that was copied into `.magpie-home`, and the local folder that contains that.
    private var inside: (file: TreePath, folder: String)?
    /// The files that no download writes.
    private var guarded: Set<TreePath> = []
    /// The results that are links into the node's cache, by their targets.
    private var cacheLinks: [String: String] = [:]

    /// The earlier attempt whose files are copied.
    var attempt: Int?
    /// Whether a line has said that files of the home were not copied.
    private(set) var hasNamedUncopied = false
    /// Whether a result did not go to its place.
    private(set) var isWrong = false

    /// The command that copies the files of a task's home to their places.
    static func command(for task: String, attempt: Int? = nil) -> String {
        "client cp \(attempt.map { "--attempt \($0) " } ?? "")'\(task):~'"
    }

    /// Notes the files of the home that an earlier release has stored beside the outputs.
    mutating func add(_ marks: OutputMarks) { waiting.formUnion(marks.unnamed) }

    /// Notes what a result tree has outside the project; `folder` is where that has landed instead.
    mutating func add(_ found: HomeTargets.Found, copiedTo folder: String?) {
        let (unrecorded, blocked) = (
            found.waiting.filter { !$0.isHidden }, found.refused.filter { !$0.isHidden }
        )
        if let folder {
            inside = inside ?? unrecorded.first.map { ($0, folder) }
        } else {
            waiting.formUnion(unrecorded)
            isWrong = isWrong || !unrecorded.isEmpty || !blocked.isEmpty
        }
        refused.formUnion(blocked)
        guarded.formUnion(found.guarded)
        for (path, target) in found.cacheLinks { addCacheLink(path, to: target) }
    }

    /// Notes a link into `~/.cache`, unless it is an experiment tracker's link to its own log.
    mutating func addCacheLink(_ path: String, to target: String) {
        if !KnownTools.isTrackers(target) || !target.hasSuffix(".log") {
            cacheLinks[target] = path
            isWrong = true
        }
    }

    /// The lines for all that was noted since the last call.
    mutating func take(for task: String) -> [String] {
        let hasUncopied =
            hasNamedUncopied || !waiting.isEmpty || !refused.isEmpty || !guarded.isEmpty
        defer {
            let wasWrong = isWrong
            self = HomeNotices()
            (hasNamedUncopied, isWrong) = (hasUncopied, wasWrong)
        }
        let command = Self.command(for: task, attempt: attempt)
        var lines: [String] = []
        if let (file, folder) = inside {
            let top = TreePath.taskHome.contains(file) ? TreePath.taskHome : .outside
            let copy = DownloadNotices.shown("\(folder)/\(top)".replacing("//", with: "/"))
            lines.append(
                "the files of the task's \(top == .taskHome ? "home" : "other folders"), such as \(file.shownFromHome), are in \(copy)"
            )
        }
        if let names = Self.names(waiting.filter(TreePath.taskHome.contains)) {
            lines.append(
                "did not copy \(names), since this machine has no record that allows it; to get "
                    + "that, run: \(command)")
        }
        if let names = Self.names(waiting.filter(TreePath.outside.contains)) {
            let all = command.replacing(":~'", with: ":/'")
            lines.append(
                "did not copy \(names), which no command here has named; to get such files, run: \(all) FOLDER"
            )
        }
        if let names = Self.names(refused) {
            lines.append(
                "did not copy \(names), since a link lies on the way; to get the task's home, run: "
                    + "\(command) FOLDER")
        }
        if let names = Self.names(guarded) {
            lines.append(
                "did not copy \(names), since no task may change your settings, keys or programs; to "
                    + "get the task's home, run: \(command) FOLDER")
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
