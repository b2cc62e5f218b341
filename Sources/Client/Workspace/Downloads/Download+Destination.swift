import Console
import ControlAPI
import FileTrees
import Glibc
import Model

extension Download {
    /// The local folder, with its cache and sync state.
    struct Destination {
        /// The folder to copy into, or the new path of the copied file or folder.
        var path: String
        /// The folder's upload cache, which records the written files.
        var cache: UploadCache?
        /// Compares the local folder with the task's final files, if the folder was uploaded.
        var comparison: LocalComparison?
        /// The rules of `--follow` or live sync, if this is one of their rounds or their final download.
        var rounds: (any Rounds)?
        /// Whether each member of an array gets its own folder in `path`.
        var isApart = false
        /// Where files from the task's home folder go; if `nil`, they are copied as a subfolder.
        var home: HomeTargets?
        /// Whether local files are replaced even if they have changed.
        var force = false
        /// Whether results count as fetched only if no folder, such as a venv, was skipped.
        var needsAll = false
        /// Where replaced files are backed up, if `path` is a member's folder or a path in the home.
        var backups: (folder: String, names: [String])?
        /// Whether `path` is the place in the home from which the task was sent these files.
        var isHomePath = false

        /// Whether `path` is the new name of the copied item, rather than a folder to copy into.
        var namesCopy: Bool {
            !isApart && LocalPath(path).type != S_IFDIR && path.utf8.last != UInt8(ascii: "/")
        }
    }
}

extension Download.Destination {
    /// Chooses where a copy of the task's `subpath` puts its backups; outside the project, all files get one.
    func placeBackups(of subpath: TreePath, in options: inout MergeOptions) {
        let user = LocalUser.current
        if let place = backups ?? (TreePath.taskHome.contains(subpath) ? backupsInHome(user) : nil)
        {
            (options.scope.backups, options.policy.protectsAll) = (place, true)
        } else if let names = user.linkedNames(of: path) {
            // A loader would take a `.magpie` in a linked data folder for data.
            options.scope.backups = (
                user.start, names.dropLast(namesCopy && !subpath.isRoot ? 1 : 0)
            )
        }
    }

    /// The home's own place for backups, if a path of the task's home is copied to a folder there.
    private func backupsInHome(_ user: LocalUser) -> (folder: String, names: [String]) {
        let real = LocalPath(user.real(path))
        let folder = namesCopy ? real.parent : real
        guard let home = user.home, folder.path.lies(in: home) else { return (folder.path, []) }
        return (home, LocalPath(folder.below(home)).names)
    }
}
