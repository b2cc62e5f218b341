import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// A path in the user's home that is part of a run (`Docs/Internals/Decisions/0117`).
struct HomePath: Hashable, Sendable {
    /// The path below the home, as the task sees it.
    let name: String
    /// Where it leads on this machine; there may be nothing yet.
    let real: String

    /// Its path among the task's inputs and outputs.
    var place: TreePath? { Self.place(of: name) }

    static func place(of name: String) -> TreePath? {
        (try? TreePath("\(TreePath.taskHome)/\(name)")).flatMap {
            TreePath.taskHome.contains($0.parent) ? $0 : nil
        }
    }
}

/// Finds the paths in the home that a project's command names: they go along, and come back.
struct HomePaths: Sendable {
    /// The paths, none of which lies in another.
    private(set) var all: [HomePath] = []
    /// Those among them that exist, and are therefore sent.
    private(set) var sent: [HomePath] = []

    /// The words with placeholders whose paths, one for each member, are among them.
    var patterns: [String] = []

    /// The cache, which is the node's, and the client's logins and records.
    private static let ownFolders = [".cache", ".config/magpie", ".local/state/magpie"]
    /// Characters after which a name is not known until the task runs.
    private static let openCharacters: Set<Character> = ["{", "*", "?", "[", "$"]

    init() {}

    /// Chooses among `words` and `named`, which may have dot components; `taken` are the paths that the task gets in another way.
    ///
    /// - Throws: `ClientFailure` if there are too many.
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

    /// Adds a folder in which a tool leaves results; what is in it now is not sent.
    mutating func addOutput(_ name: String, in home: UserHome) {
        all.append(HomePath(name: name, real: LocalPath("\(home.real)/\(name)").destination))
    }

    /// The uploads of the paths that exist, with the journals of a database.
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

    /// Whether a path is one of these, or lies in one.
    func contains(_ real: String) -> Bool { all.contains { real.lies(in: $0.real) } }

    /// The option that makes a path part of the run; `nil` if it cannot be.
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
            // The current folder is a real path, so leading `..` can be resolved by name.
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
        // A quoted path with a space may have been split, and `a:b` may be a list.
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
