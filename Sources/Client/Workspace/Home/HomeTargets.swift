import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// Where a download puts the files that a task wrote in its home.
struct HomeTargets: Sendable {
    /// The paths that this machine's user has named for the task.
    let paths: [HomePath]
    /// Whether the files are copied as the folder `.magpie-home` instead, as to a destination of their own.
    var staysInside = false

    /// What of a tree belongs outside the project.
    struct Found {
        /// The named paths that the tree has, and that still lead where they did.
        var paths: [HomePath] = []
        /// A file that has no place, as the task named it.
        var stranded: String?
    }

    /// Sorts a tree's entries in the task's home; blocks.
    func find(in manifest: TreeManifest, from source: some BlobSource) throws -> Found {
        // A link on the way may be one that a task has sent home since.
        let usable = paths.filter {
            LocalPath($0.real).parent.destination == LocalPath($0.real).parent.path
        }
        let byPlace = Dictionary(usable.compactMap { path in path.place.map { ($0, path) } }) { $1 }
        var found = Found()
        var current: TreePath?
        try manifest.forEachEntry(from: source) { entry in
            guard TreePath.taskHome.contains(entry.path), current?.contains(entry.path) != true
            else { return }
            if let path = byPlace[entry.path] {
                found.paths.append(path)
                current = entry.path
            } else if entry.kind != .folder, entry.path.database.flatMap({ byPlace[$0] }) == nil {
                found.stranded = found.stranded ?? Self.shown(entry.path)
            }
        }
        return found
    }

    /// A path in the task's home, written with `~`.
    static func shown(_ path: TreePath) -> String {
        TreePath.taskHome.contains(path)
            ? "~" + "\(path)".dropFirst(TaskFiles.homeFolder.count) : "\(path)"
    }
}
