import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Finds the paths outside the project and the home that a command names; what is written there comes back.
struct OutsidePaths: Sendable {
    private(set) var all: [HomePath] = []
    /// The paths for the spec: those that end with a slash exist in the task from the start.
    private(set) var names: [String] = []
    /// The paths whose content goes with the task.
    private(set) var sent: [HomePath] = []

    /// The folders that hold no results.
    private static let temporaryFolders = ["/tmp", "/var/tmp", "/run"]

    /// The most that is sent of a path which does not hold results; a larger one may be a whole disk.
    private static let sizeBytesMax: UInt64 = 1 << 30

    init() {}

    /// Selects among a command's words; `taken` are the folders that the task gets in another way.
    init(among words: [String], _ visible: VisiblePaths, home: UserHome, taken: [String]) {
        for word in words where all.count < TaskSpec.homePathsMax {
            let isGlued = word.first == "-" && word.dropFirst(2).first == "/"
            let text = VisiblePaths.path(in: isGlued ? String(word.dropFirst(2)) : word)
            guard text.isAbsolutePath || text.hasPrefix("../"), !text.contains(":/") else {
                continue
            }
            let whole = LocalPath(HomePathFinder.joining(text, to: visible.project.folder))
            let literal = whole.names.prefix {
                whole.type != nil || !$0.contains(where: "{*?[$".contains)
            }
            let typed = "/" + literal.joined(separator: "/")
            guard !literal.contains(".."), let end = visible.missing(typed, mayBeMade: true) else {
                continue
            }
            // The task gets the folder above each path, and must lack those that are lacking here.
            let newCount = max(LocalPath(typed).ancestry.count { LocalPath($0).type == nil } - 1, 0)
            let (name, real) = (
                Files.path(literal.dropLast(newCount)),
                Files.path(LocalPath(end).names.dropLast(newCount))
            )
            guard home.name(of: name) == nil, !Self.temporaryFolders.contains(where: name.lies),
                !home.real.lies(in: real), !real.lies(in: home.real),
                !taken.contains(where: { real.lies(in: $0) || $0.lies(in: real) }),
                !visible.project.top.lies(in: real), !visible.project.top.hasPrefix(typed + " "),
                [nil, S_IFREG, S_IFDIR].contains(LocalPath(real).type)
            else { continue }
            let hasResults = Self.holdsResults(end)
            guard !all.contains(where: { $0.name == name }) else { continue }
            let path = HomePath(name: name, real: real)
            all.append(path)
            let isFilledIn = whole.names.dropFirst(literal.count).first?.contains(
                where: "{$".contains)
            if hasResults || isFilledIn != true && Self.isSmall(path) { sent.append(path) }
            // Other content is not sent, and an empty folder in its place would look like no data.
            let isMade =
                LocalPath(real).type == S_IFDIR
                && (isFilledIn == true || LocalPath(real).entries.isEmpty)
            names.append(name + (isMade ? "/" : ""))
        }
        let outer = sent
        sent.removeAll { path in outer.contains { $0 != path && path.name.lies(in: $0.name) } }
    }

    /// Whether a path has content that can go unasked: the user's own, not much, below no dot name, and no key.
    private static func isSmall(_ path: HomePath) -> Bool {
        let local = LocalPath(path.real)
        guard local.type == S_IFREG || !local.entries.isEmpty, !path.real.contains("/."),
            Files.status(path.real)?.st_uid == geteuid(),
            case .clean(let sizeBytes) = LoginSearch.search(
                path, isStrict: false, sizeBytesMax: sizeBytesMax)
        else { return false }
        return sizeBytes <= sizeBytesMax
    }

    /// Whether a path has content, and had none when a run named it before; notes one that has none now.
    private static func holdsResults(_ real: String) -> Bool {
        let (local, origins) = (LocalPath(real), UploadCacheFolder()?.origins(for: ""))
        guard local.type == S_IFREG || !local.entries.isEmpty else {
            origins?.claim("results at \(real)")
            return false
        }
        return origins?.knows("results at \(real)") == true
    }

    /// Whether what a task writes at this real path comes back.
    func contains(_ real: String) -> Bool { all.contains { real.lies(in: $0.real) } }
}
