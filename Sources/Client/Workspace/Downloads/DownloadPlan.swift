import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// What a download takes, where it puts that, and what it may do there.
struct DownloadPlan: Sendable {
    /// The folder to copy into, or the new path of the copied file or folder.
    var path: String
    var request = FileSelection.Request.all(patterns: [])
    /// Whether each member of an array gets its own folder in `path`.
    var isApart = false
    /// Where files from outside the task's project go; if `nil`, they are copied as subfolders.
    var home: HomeTargets?
    /// Whether local files are replaced even if they have changed.
    var force = false
    /// Whether no local file is replaced, since the task was sent none.
    var onlyAdds = false
    /// Whether results count as fetched only if no folder, such as a venv, was skipped.
    var needsAll = false
    /// The folder's upload cache, which records the written files.
    var cache: UploadCache?
    /// The folder that is compared with the task's final files, if it was uploaded.
    var compared: LocalComparison.Scope?

    /// The place of a task's files, unless they go to a member's folder or outside the project.
    var place: MergePlace { MergePlace(path: path, isApart: isApart) }
}

/// The local path of one merge.
struct MergePlace {
    var path: String
    /// Whether `path` is a member's folder, or holds those.
    var isApart = false
    /// Where replaced files are backed up, if `path` is a member's folder or outside the project.
    var backups: (folder: String, names: [String])?
    /// Set if `path` is where the task had these files: in the home, or elsewhere outside the project.
    var beyondProject: HomePath?

    /// Whether `path` is the new name of the copied item, rather than a folder to copy into.
    var namesCopy: Bool {
        !isApart && LocalPath(path).type != S_IFDIR && path.utf8.last != UInt8(ascii: "/")
    }

    /// Where a copy of the task's `subpath` puts its backups, if every replaced file needs one.
    func protectingBackups(of subpath: TreePath) -> (folder: String, names: [String])? {
        guard backups == nil, subpath.isBeyondProject else { return backups }
        let user = LocalUser.current
        let real = LocalPath(user.real(path))
        let folder = namesCopy ? real.parent : real
        guard let home = user.home, folder.path.lies(in: home) else { return (folder.path, []) }
        return (home, LocalPath(folder.below(home)).names)
    }

    /// The project's place for backups, if a link leads `path` out of it.
    ///
    /// A loader would take a `.magpie` in a linked data folder for data.
    func linkedBackups(of subpath: TreePath) -> (folder: String, names: [String])? {
        let user = LocalUser.current
        return user.linkedNames(of: path).map {
            (user.start, $0.dropLast(namesCopy && !subpath.isRoot ? 1 : 0))
        }
    }
}

/// What a download has come to.
package struct DownloadOutcome: Sendable {
    /// How many parts had selected files.
    package var copiedCount = 0
    /// The `--download` patterns of an attached run that have matched nothing.
    package var unmatched: [String] = []
    /// Whether the files of any part are missing.
    package var isIncomplete = false
    /// Whether downloading a rank's or chunk's files failed, so that a retry may help.
    var hasFailed = false
    /// Whether a result is not where a local run would have left it; a line has said why.
    package var isWrong = false
}
