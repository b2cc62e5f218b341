/// Finds known tools' per-run output folders, whose names collide between array members and runs.
///
/// On a shared disk, the tool would have given each one's folder a different number.
package struct RunFolders {
    private lazy var patterns = Self.known.map { try? Regex("(^|/)(\($0.pattern))$") }

    /// The per-run output folders that tools name with a counter or a timestamp.
    ///
    /// Each has a pattern for the end of the folder's path, and optionally a file it must contain.
    private static let known: [(pattern: String, marker: String?)] = [
        (#"version_\d+"#, nil),  // Lightning
        (#"(outputs|multirun)/\d{4}-\d\d-\d\d/\d\d-\d\d-\d\d"#, nil),  // Hydra
        (#"runs/[a-z-]+/(train|val|predict|track|tune|exp)-?\d*"#, nil),  // YOLO
        (#"\d+"#, "run.json"),  // Sacred
    ]

    package init() {}

    /// The `FileOrigins` entry which says that a run's folder, or a member's, has not got the local `path`.
    package static func renamingFact(of run: String, isSweep: Bool, at path: String) -> String {
        "renamed \(run) \(isSweep) \(path)"
    }

    /// The per-run folders at or below `subpath`; with `isMade`, only those in which it accepts a file.
    package mutating func find(
        in manifest: TreeManifest, from source: some BlobSource, below subpath: TreePath,
        where isMade: ((TreePath) -> Bool)? = nil
    ) throws -> [TreePath] {
        let markers = Self.known.map { $0.marker.map { Array($0.utf8) } }
        var (found, made) = ([TreePath](), Set<TreePath>())
        try manifest.forEachEntry(from: source) { entry in
            defer {
                if let last = found.last, entry.kind != .folder, last.contains(entry.path),
                    isMade?(entry.path) == true
                {
                    made.insert(last)
                }
            }
            let marker = entry.kind == .folder ? nil : entry.path.name
            guard markers.contains(marker), found.last?.contains(entry.path) != true else { return }
            let folder = marker == nil ? entry.path : entry.path.parent
            // Most trees have no such folder, and need not compile the patterns.
            guard subpath.contains(folder), case let text = "\(folder)",
                text.last?.isNumber == true || text.contains("runs/")
            else { return }
            if zip(markers, patterns).contains(where: {
                $0 == marker && $1.map { text.contains($0) } == true
            }) {
                found.append(folder)
            }
        }
        return isMade == nil ? found : found.filter(made.contains)
    }
}
