import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// A path outside the project whose results come back; it may be sent too (decisions 117 and 146).
struct HomePath: Hashable, Sendable {
    /// The path below the home, as the task sees it; empty for the home itself, and absolute outside it.
    let name: String
    /// The local path with symlinks resolved, except for a `link` itself; it need not exist yet.
    let real: String
    /// Set if the path is a symlink that stays one in the task.
    var link: Link?
    /// Whether the user has named the path, so that the task was sent it.
    var isNamed = true

    /// A symlink that is a home path.
    struct Link: Hashable, Sendable {
        /// The link's target in the task.
        let target: String
        /// Whether a task made the link, and it may not bring its target along.
        var isForeign = false
    }

    /// The path as the source of an upload.
    var source: PackSource {
        var source = PackSource(path: real, destination: place ?? .root)
        source.linkTarget = link?.target
        return source
    }

    /// Where this home-folder path is in the task's input and output trees.
    var place: TreePath? {
        name.isAbsolutePath
            ? (try? TreePath("\(TreePath.outside)\(name)")).flatMap {
                TreePath.outside.contains($0.parent) ? $0 : nil
            }
            : name.isEmpty ? .taskHome : Self.place(of: name)
    }

    static func place(of name: String) -> TreePath? {
        (try? TreePath("\(TreePath.taskHome)/\(name)")).flatMap {
            TreePath.taskHome.contains($0.parent) ? $0 : nil
        }
    }
}

/// Finds the home-folder paths in a project's command, which are uploaded and copied back.
struct HomePaths: Sendable {
    /// All selected home-folder paths; none is inside another.
    private(set) var all: [HomePath] = []
    /// The paths that already exist locally, and are therefore uploaded.
    private(set) var sent: [HomePath] = []

    /// The arguments with placeholders that were expanded into one path per array member.
    var patterns: [String] = []

    init() {}

    /// Selects the home-folder paths among a command's `words` and the explicitly `named` paths.
    ///
    /// Only `named` paths may have components that start with a dot.
    ///
    /// - Throws: `ClientFailure` if there are too many paths.
    init(among words: [String], named: [String] = [], _ finder: HomePathFinder) throws {
        var seen: Set<String> = []
        let candidates =
            named.flatMap { finder.paths(for: $0, allowsDots: true) }
            + words.flatMap(finder.home.pieces).flatMap { finder.paths(for: $0) }
        let found = candidates.filter { seen.insert($0.name).inserted }
        let names = Set(found.map(\.name))
        all = found.filter { path in
            !LocalPath("/\(path.name)").ancestry.dropFirst().contains {
                names.contains(String($0.dropFirst()))
            }
        }
        guard all.count < TaskSpec.homePathsMax else {
            throw ClientFailure(
                run:
                    "the command names \(all.count) paths in your home, and fewer than \(TaskSpec.homePathsMax) "
                    + "can go along; name their folder too, with --home-path FOLDER")
        }
        sent = all.filter { path in
            guard let link = path.link else { return LocalPath(path.real).type != nil }
            return !link.isForeign || contains(HomeLinks.end(of: path.real))
        }
    }

    /// Says which links stay at home, although the task may replace them.
    func notices(in home: UserHome) -> [String] {
        all.filter { $0.link != nil && !sent.contains($0) }.map {
            let end = HomeLinks.end(of: $0.real)
            let isNameable = home.name(of: end).map { !$0.lies(in: ".cache") } == true
            return
                "the task will not see ~/\($0.name), a link that a task made to \(Shell.quoted(end))"
                + (isNameable ? "; to send both, add: --home-path \(Shell.quoted(end))" : "")
        }
    }

    /// Adds a tool's output folder, which is copied back; its current contents are not uploaded.
    mutating func addOutput(_ name: String, in home: UserHome) {
        all.append(HomePath(name: name, real: LocalPath("\(home.real)/\(name)").destination))
    }

    /// The upload sources for the paths that exist and for `others`, including the journal files of databases.
    func sources(beside others: [HomePath]) -> [PackSource] {
        let sent = sent + others
        let places = Set(sent.compactMap(\.place))
        return sent.flatMap { path -> [PackSource] in
            guard let place = path.place else { return [] }
            let journals = place.journals.filter { !places.contains($0) }.map {
                PackSource(path: path.real + "\($0)".dropFirst("\(place)".count), destination: $0)
            }
            return [path.source]
                + journals.filter { LocalPath($0.path).type == S_IFREG }
        }
    }

    /// Whether `real` is one of the selected home paths, or is inside one.
    func contains(_ real: String) -> Bool { all.contains { real.lies(in: $0.real) } }

    /// The option that would send `path` with the task and copy it back; `nil` if none can.
    static func option(
        for path: String, in home: UserHome, _ visible: VisiblePaths, allowsDots: Bool = false
    ) -> String? {
        let finder = HomePathFinder(home: home, visible: visible)
        return finder.paths(for: path, allowsDots: allowsDots).first.flatMap {
            $0.link?.isForeign == true
                || home.isHidden($0.real) && LoginSearch.sizeBytes(of: $0, isStrict: true) ?? 0 == 0
                ? nil : "--home-path \(Shell.quoted("\(home.link ?? home.real)/\($0.name)"))"
        }
    }
}
