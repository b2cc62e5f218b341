import ControlAPI
import FileTrees
import Glibc

/// A local folder that becomes one read-only tree, with the other wanted folders that lie in it.
struct SoftwareFolder: Sendable {
    /// A local folder or file that a task needs.
    struct Part: Sendable {
        /// Its real path.
        let path: String
        /// The Python that imports from it.
        var interpreter: String?
        /// Whether it is the source of an editable install, which is sent as `--here` would.
        var isSource = false
    }

    /// Its real path.
    let path: String
    /// Its path in the container.
    let place: String
    /// The Python that compiles its files; `nil` if it is sent just as it is.
    let interpreter: String?
    private(set) var sources: [PackSource] = []

    /// What a conda installation holds for other environments.
    private static let condaStores = ["pkgs", "envs"]

    /// Gathers those of the parts that lie at or below `path`.
    init(at path: String, place: String, parts all: [Part], rules: IgnoreContext) throws {
        let parts = all.filter { $0.path.lies(in: path) }
        (self.path, self.place) = (path, place)
        interpreter = parts.lazy.compactMap(\.interpreter).first
        for part in parts {
            // Ignore rules add nothing to a folder that goes whole, or by those of an outer one.
            let isCovered = parts.contains {
                part.path.lies(in: $0.path) && ($0.path != part.path || !$0.isSource)
            }
            guard !(part.isSource && isCovered), !sources.contains(where: { $0.path == part.path })
            else { continue }
            var source = PackSource(
                path: part.path, destination: try destination(of: part.path),
                usesIgnoreRules: part.isSource)
            if part.isSource { source.ignoreContext = rules }
            if PythonEnvironment(at: part.path)?.kind == .conda {
                source.omittedPaths = try Self.condaStores.map {
                    try destination(of: "\(part.path)/\($0)")
                }
            }
            sources.append(source)
        }
    }

    /// Sends other content for one of its files.
    mutating func replace(_ file: String, with content: String) throws {
        sources.append(
            PackSource(
                path: file, destination: try destination(of: file), content: Array(content.utf8)))
    }

    private func destination(of part: String) throws -> TreePath {
        try TreePath(LocalPath(part).below(path))
    }
}
