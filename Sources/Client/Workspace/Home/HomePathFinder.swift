import Console
import ControlAPI
import FileTrees
import Glibc

/// Turns a word of a command into the home paths that the task needs for it.
struct HomePathFinder {
    let home: UserHome
    let visible: VisiblePaths
    /// The checkpoint folders, which must be real folders in the task.
    var checkpoints: [TreePath] = []
    /// The name in the home of a link to the project that the task has anyway.
    var projectLink: String?
    /// The paths that the task gets in another way; any path that overlaps them is skipped.
    var taken: [String] = []
    let links = HomeLinks()

    /// The home subfolders that are never sent: `.cache`, which the node provides, and the folders
    /// with the client's logins and records.
    private static let ownFolders = [".cache", ".config/magpie", ".local/state/magpie"]
    /// Characters that start a placeholder, glob or variable, which is expanded only at run time.
    private static let openCharacters: Set<Character> = ["{", "*", "?", "[", "$"]
    /// The longest chain of links that goes along as links.
    private static let linkDepthMax = 8

    /// The path that `word` names and, if that is a link, its targets; empty if it cannot be sent.
    func paths(for word: String, allowsDots: Bool = false, depth: Int = 0) -> [HomePath] {
        guard let name = name(in: word, allowsDots: allowsDots) else { return [] }
        let typed = "\(home.real)/\(name)"
        if let link = linkIntoProject(on: typed) { return [link] }
        guard !overlapsTaken(typed), let real = visible.missing(typed),
            !taken.contains(where: real.lies)
        else { return [] }
        let mayFollow = links.mayFollow(typed)
        if var own = link(at: typed), let target = own.link?.target, depth < Self.linkDepthMax {
            guard mayFollow else {
                own.link?.isForeign = true
                return [own]
            }
            // The task resolves a relative target from the typed folder, which is no link there.
            let next = Self.joining(target, to: LocalPath(typed).parent.path)
            if LocalPath(next).destination == HomeLinks.end(of: typed),
                let rest = paths(for: next, allowsDots: allowsDots, depth: depth + 1).nonEmpty
            {
                return [own] + rest
            }
        }
        guard mayFollow, !visible.project.top.lies(in: real), !home.real.lies(in: real),
            SoftwareView.isFree(real), allowsDots || !home.isHidden(real),
            [nil, S_IFREG, S_IFDIR].contains(LocalPath(real).type)
        else { return [] }
        return [HomePath(name: name, real: real)]
    }

    /// Why an absolute path cannot be a home path, and what to do instead.
    func obstacle(to path: String) -> String {
        let (real, oneWay) = (LocalPath(path).destination, "to send it one way, use --with")
        guard !home.real.lies(in: real) else {
            return "that would send your whole home; name a folder in it"
        }
        guard let name = home.name(of: path) else { return "it is outside your home; \(oneWay)" }
        if name.lies(in: ".cache") { return "~/.cache is the node's; \(oneWay)" }
        if let own = Self.ownFolders.first(where: { $0.lies(in: name) || name.lies(in: $0) }) {
            return "Magpie's own ~/\(own) must stay here; name another folder"
        }
        if visible.project.top.lies(in: real) {
            return "it contains the project; name a folder beside that"
        }
        if let other = taken.first(where: { $0.lies(in: real) || real.lies(in: $0) }) {
            return
                "the task gets \(Shell.quoted(other)) as installed software or a shared folder; name a folder beside that"
        }
        return links.mayFollow(path)
            ? "it is no ordinary file or folder of yours; copy it into the project"
            : "a task made a link on the way to it; name \(Shell.quoted(real))"
    }

    /// The path below the home that `word` names, up to its first wildcard.
    private func name(in word: String, allowsDots: Bool) -> String? {
        var text = VisiblePaths.path(in: word)
        // The current folder's path has no symlinks, so leading `..` can be resolved lexically.
        if text.hasPrefix("../") { text = Self.joining(text, to: visible.project.folder) }
        guard let whole = home.name(of: text) else { return nil }
        let exists = LocalPath("\(home.real)/\(whole)").type != nil
        let names = LocalPath(whole).names.prefix {
            exists || !$0.contains(where: Self.openCharacters.contains)
        }
        let name = names.joined(separator: "/")
        // Reject paths that must not be sent, and words that only look like home paths: the
        // project's path cut at a space, and lists like `a:/b`.
        guard !names.isEmpty,
            !names.contains(where: { allowsDots ? $0 == ".." : $0.hasPrefix(".") }),
            !Self.ownFolders.contains(where: { $0.lies(in: name) || name.lies(in: $0) }),
            exists || !whole.contains(":/"), !visible.project.top.hasPrefix("\(home.real)/\(name) ")
        else { return nil }
        return name
    }

    /// The link at `typed` as a home path; `nil` if there is none, or it cannot stay a link.
    private func link(at typed: String) -> HomePath? {
        let path = LocalPath(typed)
        guard let target = path.linkTarget, let name = home.name(of: typed), let last = path.name,
            let place = HomePath.place(of: name), !checkpoints.contains(where: place.contains),
            links.mayFollow(path.parent.path), case let real = "\(path.parent.destination)/\(last)",
            !real.lies(in: visible.project.top), home.isHidden(typed) || !home.isHidden(real)
        else { return nil }
        return HomePath(name: name, real: real, link: HomePath.Link(target: target))
    }

    /// The link by which `typed` enters the project; any link will do, since the task has the project.
    private func linkIntoProject(on typed: String) -> HomePath? {
        for path in LocalPath(typed).ancestry.reversed() {
            guard var own = link(at: path), case let end = HomeLinks.end(of: path),
                end.lies(in: visible.project.top)
            else { continue }
            own.link = HomePath.Link(target: visible.place(of: end))
            return own.name == projectLink || overlapsTaken(path) ? nil : own
        }
        return nil
    }

    private func overlapsTaken(_ path: String) -> Bool {
        taken.contains { $0.lies(in: path) || path.lies(in: $0) }
    }

    /// Makes `path` absolute, and resolves its leading `..` lexically.
    static func joining(_ path: String, to folder: String) -> String {
        guard !path.isAbsolutePath else { return path }
        let names = LocalPath(path).names
        let rest = names.drop { $0 == ".." }
        let above = LocalPath(folder).names.dropLast(names.count - rest.count)
        return "/" + (above + rest).joined(separator: "/")
    }
}
