import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// A path in the user's home that is sent with a task and copied back (decision 117).
struct HomePath: Hashable, Sendable {
    /// The path below the home, as the task sees it.
    let name: String
    /// The local path with symlinks resolved; it need not exist yet.
    let real: String

    /// Where this home-folder path is in the task's input and output trees.
    var place: TreePath? { Self.place(of: name) }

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

    /// The home subfolders that are never sent: `.cache`, which the node provides, and the folders
    /// with the client's logins and records.
    private static let ownFolders = [".cache", ".config/magpie", ".local/state/magpie"]
    /// Characters that start a placeholder, glob or variable, which is expanded only at run time.
    private static let openCharacters: Set<Character> = ["{", "*", "?", "[", "$"]

    init() {}

    /// Selects the home-folder paths among a command's `words` and the explicitly `named` paths.
    ///
    /// Only `named` paths may have components that start with a dot. `taken` lists the paths that
    /// the task gets in another way; any path that overlaps them is skipped.
    ///
    /// - Throws: `ClientFailure` if there are too many paths.
    init(
        among words: [String], named: [String] = [], in home: UserHome, _ visible: VisiblePaths,
        taken: [String]
    ) throws {
        var seen: Set<HomePath> = []
        let candidates =
            words.flatMap(home.pieces).compactMap { Self.path(for: $0, in: home, visible) }
            + named.compactMap { Self.path(for: $0, in: home, visible, allowsDots: true) }
        let found = candidates.filter { path in
            guard seen.insert(path).inserted else { return false }
            let typed = "\(home.real)/\(path.name)"
            return !taken.contains {
                $0.lies(in: typed) || typed.lies(in: $0) || path.real.lies(in: $0)
            }
        }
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
        sent = all.filter { LocalPath($0.real).type != nil }
    }

    /// Adds a tool's output folder, which is copied back; its current contents are not uploaded.
    mutating func addOutput(_ name: String, in home: UserHome) {
        all.append(HomePath(name: name, real: LocalPath("\(home.real)/\(name)").destination))
    }

    /// The upload sources for the paths that exist, including the journal files of databases.
    var sources: [PackSource] {
        let places = Set(sent.compactMap(\.place))
        return sent.flatMap { path -> [PackSource] in
            guard let place = path.place else { return [] }
            let journals = place.journals.filter { !places.contains($0) }.map {
                PackSource(path: path.real + "\($0)".dropFirst("\(place)".count), destination: $0)
            }
            return [PackSource(path: path.real, destination: place)]
                + journals.filter { LocalPath($0.path).type == S_IFREG }
        }
    }

    /// Whether `real` is one of the selected home paths, or is inside one.
    func contains(_ real: String) -> Bool { all.contains { real.lies(in: $0.real) } }

    /// The option that would send `path` with the task and copy it back; `nil` if none can.
    static func option(for path: String, in home: UserHome, _ visible: VisiblePaths) -> String? {
        Self.path(for: path, in: home, visible).map {
            "--home-path \(Shell.quoted("\(home.link ?? home.real)/\($0.name)"))"
        }
    }

    private static func path(
        for word: String, in home: UserHome, _ visible: VisiblePaths, allowsDots: Bool = false
    )
        -> HomePath?
    {
        let project = visible.project
        var text = VisiblePaths.path(in: word)
        if text.hasPrefix("../") {
            // The current folder's path has no symlinks, so leading `..` can be resolved lexically.
            let names = LocalPath(text).names
            let rest = names.drop { $0 == ".." }
            text =
                "/"
                + (LocalPath(project.folder).names.dropLast(names.count - rest.count) + rest)
                .joined(separator: "/")
        }
        guard let whole = home.name(of: text) else { return nil }
        let exists = LocalPath("\(home.real)/\(whole)").type != nil
        let names = LocalPath(whole).names.prefix {
            exists || !$0.contains(where: openCharacters.contains)
        }
        let typed = ([home.real] + names).joined(separator: "/")
        // Reject paths that must not be sent, and words that only look like home paths: the
        // project's path cut at a space, and lists like `a:/b`.
        guard !names.isEmpty,
            !names.contains(where: { allowsDots ? $0 == ".." : $0.hasPrefix(".") }),
            !ownFolders.contains(where: {
                "\(home.real)/\($0)".lies(in: typed) || typed.lies(in: "\(home.real)/\($0)")
            }),
            exists || !whole.contains(":/"),
            !project.top.hasPrefix(typed + " "), let real = visible.missing(typed),
            !project.top.lies(in: real), !home.real.lies(in: real), SoftwareView.isFree(real),
            allowsDots || home.name(of: real).map({ "/\($0)".contains("/.") }) != true,
            [nil, S_IFREG, S_IFDIR].contains(LocalPath(real).type),
            NamedLinks.links(on: typed).allSatisfy(FileOrigins().isUsersLink)
        else { return nil }
        return HomePath(name: names.joined(separator: "/"), real: real)
    }
}
