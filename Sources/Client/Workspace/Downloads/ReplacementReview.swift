import Console
import ControlAPI
import FileTrees
import Model

/// Warns of replaced files that no longer fit the folder: its Git branch, or what was built in it.
struct ReplacementReview {
    /// The project that has the destination, or else the destination.
    private let root: String
    /// The commit that was checked out at the submission; `nil` once the user has been told.
    private var commit: String?
    /// The Unix time of the submission; `nil` once the user has been told.
    private var submittedNanoseconds: Int64?
    private let origins: FileOrigins
    private let user = LocalUser.current

    /// The most files that the `touch` command names.
    private static let touchedCountMax = 20
    /// The most folders in which a build file is looked for.
    private static let buildFolderCountMax = 100

    init(of task: TaskView, in root: String, _ origins: FileOrigins) {
        (self.root, self.origins, commit) = (
            root, origins, task.spec?.sync == true ? nil : task.spec?.localCommit
        )
        submittedNanoseconds = Lineage.submissionTime(of: task.id)
    }

    /// The lines about a download's replaced files; `isGitTold` if another line has named Git.
    mutating func lines(about files: [(path: String, nanoseconds: Int64)], isGitTold: Bool)
        -> [String]
    {
        let inside = "\(root)/".utf8
        let files = files.filter { $0.path.utf8.starts(with: inside) }
        guard !files.isEmpty else { return [] }
        return [isGitTold ? nil : lineOnBranch(files.map(\.path)), lineOnBuild(files)]
            .compactMap { $0 }
    }

    private mutating func lineOnBranch(_ paths: [String]) -> String? {
        guard let commit, LocalPath(root).ancestry.contains(where: { Files.exists("\($0)/.git") })
        else { return nil }
        let tracked = Set(
            GitCheckout.trackedFiles(in: root, ifApartFrom: commit, environment: user.variables)
                .map { "\(root)/\($0)" })
        guard !tracked.isEmpty else { return nil }
        var names = NamedFiles()
        for path in paths.sorted() where tracked.contains(path) { names.add(user.shown(path)) }
        guard let text = names.text else { return nil }
        self.commit = nil
        return
            "replaced the tracked \(text), but the task ran at commit \(commit.prefix(8)), which is not "
            + "in the history of your checkout; to take that back, run: client undo"
    }

    private mutating func lineOnBuild(_ files: [(path: String, nanoseconds: Int64)]) -> String? {
        let parents = Set(
            files.map { $0.path.utf8.dropLast($0.path.utf8.reversed().prefix { $0 != 0x2F }.count) }
                .map(Array.init))
        let folders = parents.map { String(decoding: $0, as: UTF8.self) }.sorted()
            .flatMap { LocalPath($0).ancestry }.filter { $0.lies(in: root) }
        let builds = folders.distinct.prefix(Self.buildFolderCountMax).filter(KnownTools.hasBuild)
        guard let submittedNanoseconds, let oldest = files.map(\.nanoseconds).min(),
            !builds.isEmpty,
            let (product, nanoseconds) = LocalProducts(
                in: root, after: max(submittedNanoseconds, oldest), origins,
                isProduct: { name in builds.contains { KnownTools.mayBuild(name, in: $0) } }
            ).newest
        else { return nil }
        let older = files.filter { $0.nanoseconds < nanoseconds }.map { user.shown($0.path) }
            .sorted()
        guard !older.isEmpty else { return nil }
        self.submittedNanoseconds = nil
        let rest = older.count > Self.touchedCountMax ? " ('client undo --dry-run' lists all)" : ""
        return
            "\(user.shown(product)) was made here since the submission, and is newer than the task's "
            + "\(older.abridged)\(rest), so make will not notice; if it is built from that, run: "
            + Shell.line(["touch"] + older.prefix(Self.touchedCountMax))
    }
}
