/// An archive or wheel installation, which bundles its own dependencies.
///
/// `Scripts/lib/portable.sh` writes this layout.
package struct PortableBuild: Sendable {
    /// The folder with the programs and all shared libraries.
    package let folder: String

    /// The build that this process runs from; `nil` for any other installation.
    package static let current =
        Files.exists("\(Programs.ownFolder)/BUILD")
        ? PortableBuild(folder: Programs.ownFolder) : nil

    /// The folder of crun, conmon and the other bundled third-party programs.
    var helpers: String { "\(folder)/helpers" }

    /// Returns `path` if it exists on the host, whose copy gets updates; else the bundled copy.
    package static func hostOrBundled(_ path: String) -> String {
        guard let current, !Files.exists(path), let name = path.split(separator: "/").last
        else { return path }
        return "\(current.folder)/\(name)"
    }

    /// Whether a program is one of this build's helpers.
    package static func contains(_ program: String) -> Bool {
        current.map { Files.realPath(program).hasPrefix("\($0.helpers)/") } ?? false
    }

    /// The variables that a bundled OCI runtime needs, even when conmon starts it.
    ///
    /// crun runs from a copy in memory, so it cannot find its libraries through `$ORIGIN`. Neither
    /// containers nor hooks inherit its environment.
    package static func environment(for runtime: String) -> [String] {
        guard let current, contains(runtime) else { return [] }
        return ["LD_LIBRARY_PATH=\(current.folder)"]
    }
}
