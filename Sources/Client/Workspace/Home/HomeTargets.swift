import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// Where a download puts the files that a task wrote in its home.
struct HomeTargets: Sendable {
    /// The home paths that were recorded on this machine when the task was submitted.
    let paths: [HomePath]
    /// Whether the files go into `.magpie-home` in the destination, instead of the user's home.
    var staysInside = false

    /// The entries of a result tree that belong in the user's home, outside the project.
    struct Found {
        /// The recorded home paths that occur in the tree, unless a symlink now redirects them.
        var paths: [HomePath] = []
        /// The first file in the task's home that is outside the recorded home paths, formatted as
        /// `~/PATH`.
        var stranded: String?
    }

    /// Finds which of the recorded home paths occur under the task's home folder in `manifest`.
    ///
    /// Blocks the calling thread.
    func find(in manifest: TreeManifest, from source: some BlobSource) throws -> Found {
        // Skip paths that now pass through a symlink, which a task's download may have planted.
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
