import Console
import FileTrees
import Model

/// Finds known tools' per-run output folders, whose names collide between array members and runs.
///
/// On a shared disk, the tool would have given each one's folder a different number.
struct RunFolders {
    private lazy var patterns = KnownTools.runFolders.map { try? Regex("(^|/)(\($0.pattern))$") }

    /// The `FileOrigins` entry which says that a run's folder, or a member's, has not got the local `path`.
    static func renamingFact(of run: String, isSweep: Bool, at path: String) -> String {
        "renamed \(run) \(isSweep) \(path)"
    }

    /// The per-run folders at or below `subpath`.
    mutating func find(
        in manifest: TreeManifest, _ source: some BlobSource, below subpath: TreePath
    ) throws -> [TreePath] {
        let markers = KnownTools.runFolders.map { $0.marker.map { Array($0.utf8) } }
        var found: [TreePath] = []
        try manifest.forEachEntry(from: source) { entry in
            let marker = entry.kind == .folder ? nil : entry.path.name
            guard markers.contains(marker), found.last?.contains(entry.path) != true else { return }
            let folder = marker == nil ? entry.path : entry.path.parent
            // Most downloads have no such folder, and need not compile the patterns.
            guard subpath.contains(folder), case let text = "\(folder)",
                text.last?.isNumber == true || text.contains("runs/")
            else { return }
            if zip(markers, patterns).contains(where: {
                $0 == marker && $1.map { text.contains($0) } == true
            }) {
                found.append(folder)
            }
        }
        return found
    }
}
