import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// Finds the paths outside the project and the home that a command names; what is written there comes back.
struct OutsidePaths: Sendable {
    private(set) var all: [HomePath] = []
    /// The paths for the spec: those that end with a slash exist in the task from the start.
    private(set) var names: [String] = []
    /// The paths that were empty when a run first named them, and so hold results; they are sent.
    private(set) var sent: [HomePath] = []

    /// The folders that hold no results.
    private static let temporaryFolders = ["/tmp", "/var/tmp", "/run"]

    init() {}

    /// Selects among a command's words; `taken` are the folders that the task gets in another way.
    init(among words: [String], _ visible: VisiblePaths, home: UserHome, taken: [String]) {
        for word in words where all.count < TaskSpec.homePathsMax {
            let text = VisiblePaths.path(in: word)
            guard text.isAbsolutePath || text.hasPrefix("../"), !text.contains(":/") else {
                continue
            }
            let whole = LocalPath(HomePathFinder.joining(text, to: visible.project.folder))
            let literal = whole.names.prefix {
                whole.type != nil || !$0.contains(where: "{*?[$".contains)
            }
            let name = "/" + literal.joined(separator: "/")
            guard !literal.contains(".."), home.name(of: name) == nil,
                !Self.temporaryFolders.contains(where: name.lies),
                !all.contains(where: { $0.name == name }),
                let real = visible.missing(name, mayBeMade: true), !home.real.lies(in: real),
                !real.lies(in: home.real),
                !taken.contains(where: { real.lies(in: $0) || $0.lies(in: real) }),
                !visible.project.top.lies(in: real), !visible.project.top.hasPrefix(name + " "),
                [nil, S_IFREG, S_IFDIR].contains(LocalPath(real).type)
            else { continue }
            let path = HomePath(name: name, real: real)
            all.append(path)
            if Self.holdsResults(real) { sent.append(path) }
            // Other content is not sent, and an empty folder in its place would look like no data.
            let isFilledIn = whole.names.dropFirst(literal.count).first?.contains(
                where: "{$".contains)
            let isMade =
                LocalPath(real).type == S_IFDIR
                && (isFilledIn == true || LocalPath(real).entries.isEmpty)
            names.append(name + (isMade ? "/" : ""))
        }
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
