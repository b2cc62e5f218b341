import Glibc

/// Why the ignore rules leave an entry out of an upload.
package enum Exclusion: Sendable {
    /// Git ignores the entry, and the upload has no `magpie.toml`.
    case git
    /// A rule of `.magpieignore` matches the entry.
    case rule
    /// A virtual or conda environment, which is sent separately.
    case environment
    /// The entry is a CMake or Meson build folder that Git ignores.
    case build
    /// A cache folder, which programs regenerate.
    case cache
    /// Git ignores the entry, and the user lacks permission to read it.
    case unreadable

    private static let cacheNames: Set = ["__pycache__", ".ipynb_checkpoints", ".tox", ".nox"]

    /// Why the folder at an absolute path is left out of a project; `nil` if it is not.
    init?(ofFolder path: [UInt8], isIgnored: Bool) {
        let name = String(decoding: TreePath(unchecked: path).name, as: UTF8.self)
        // The Python package receives results in `.magpie-results-*`.
        let isCache = Self.cacheNames.contains(name) || name.hasPrefix(".magpie-results-")
        let folder = Descriptor.workingDirectory.openFolder(FileName(path), follows: true)
        switch isCache ? .cache : folder.flatMap(LocalOnlyFolder.marker)?.kind {
        case .virtualEnvironment, .condaEnvironment: self = .environment
        case .build where isIgnored: self = .build
        case .cache: self = .cache
        case nil where folder == nil && errno == EACCES && isIgnored: self = .unreadable
        default: return nil
        }
    }

    /// Whether the excluded folder is sent empty, so that a project's task can write into it.
    var leavesFolder: Bool { self == .rule || self == .build }
}
