import APIClient
import Console
import ControlAPI
import FileTrees
import Foundation
import Glibc
import Model
import Secrets

/// The user whose folders a download changes: where their records are, and how they are told.
package struct LocalUser: Sendable {
    /// The variables that name the home, and the folders for caches and state.
    package var variables = ProcessInfo.processInfo.environment
    /// The folder in which the command was typed.
    var folder = "."
    /// Identifies the command, whose downloads `undo` takes back together.
    var command = TaskID.new()
    var say: @Sendable (String) -> Void = Output.error
    /// The rule that a test has broken on purpose.
    var mutation: MergeRule?

    /// The user of this process, unless a test plays several.
    @TaskLocal package static var current = LocalUser()

    /// The real path of the home.
    var home: String? { variables["HOME"].flatMap { LocalPath($0).resolved } }

    /// The name of this host.
    var machine: String { HostIdentity().name }

    /// The folder for the records that must outlive a deleted cache.
    package var statePath: String? {
        LocalPath.base("XDG_STATE_HOME", or: ".local/state", variables).map { "\($0)/magpie" }
    }

    /// The journals of downloads; none inside a task, whose home ends with it.
    var journals: JournalFolder? {
        variables["MAGPIE_TASK_ID"] == nil
            ? statePath.map { JournalFolder(at: "\($0)/journal") } : nil
    }

    /// The real path of the project, or else of the folder, in which the command was typed.
    var start: String { Self.root(of: real(".")) }

    /// The real path that a path has, or would have if it were created.
    func real(_ path: String) -> String {
        LocalPath(path, in: LocalPath(folder).resolved ?? "/").destination
    }

    /// An absolute path as it is shown: relative if it lies in the project or the current folder.
    func shown(_ path: String) -> String {
        guard path.isAbsolutePath, path.lies(in: start) else { return DownloadNotices.shown(path) }
        return LocalPath(path).way(from: real("."))
    }

    /// An absolute path as a table shows it: as `shown` does, or else from `~`.
    func brief(_ path: String) -> String { path.lies(in: start) ? shown(path) : homeRelative(path) }

    /// An absolute path, written with `~` if it lies in the home.
    func homeRelative(_ path: String) -> String {
        guard let home, home != "/", path.lies(in: home) else { return path }
        return path == home ? "~" : "~/\(LocalPath(path).below(home))"
    }

    /// The folder that has a store of old versions.
    func place(ofStore store: String) -> String {
        let folder = LocalPath(store).parent.path
        return folder.lies(in: "\(start)/.magpie") ? shown(folder) : homeRelative(folder)
    }

    /// The names by which a path that was typed lies in the project, if a link leads it out of that.
    func linkedNames(of path: String) -> [String]? {
        let (typed, start) = (HomePathFinder.joining(path, to: real(".")), start)
        guard typed.lies(in: start), !LocalPath(typed).names.contains(".."),
            case let end = real(path), !end.lies(in: start),
            Files.exists("\(start)/\(ProjectFile.name)"),
            !Files.exists("\(Self.root(of: end))/\(ProjectFile.name)")
        else { return nil }
        return LocalPath(LocalPath(typed).below(start)).names
    }

    /// Describes a download of the task's `path` to `destination`, for its journal.
    func header(task: String, name: String?, path: String, to destination: String, isRenaming: Bool)
        -> JournalHeader
    {
        var header = JournalHeader()
        let target = real(destination)
        (header.task, header.name, header.path, header.command) = (task, name ?? "", path, command)
        let folder = isRenaming && !path.isEmpty ? LocalPath(target).parent.path : target
        header.root = linkedNames(of: destination) == nil ? Self.root(of: folder) : start
        (header.start, header.home, header.machine) = (start, home ?? "", machine)
        let (names, above) = (LocalPath(target).names, LocalPath(path).names.dropLast())
        header.top =
            names.suffix(above.count) == above ? Files.path(names.dropLast(above.count)) : target
        return header
    }

    /// The top of the project that has a folder, or else that folder.
    static func root(of folder: String) -> String {
        LocalPath(folder).ancestry.first { Files.exists("\($0)/\(ProjectFile.name)") } ?? folder
    }
}
