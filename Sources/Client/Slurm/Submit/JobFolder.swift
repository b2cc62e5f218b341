import Console
import ControlAPI
import Glibc
import JobRuntime
import Model
import Workspace

/// The folder in which a job starts: one that the nodes share, one in a project, or a copy that is sent as `/work`.
struct JobFolder {
    /// The job folder's absolute path on this machine.
    let path: String
    /// All shared folders, if the job starts in one; otherwise none.
    let shared: [String]
    /// The project that the job goes with; `nil` in a shared folder.
    private(set) var project: Project?

    var isShared: Bool { !shared.isEmpty }
    /// The folder that an unshared job has as `/work`.
    var top: String { project?.top ?? path }

    var copyCause: String {
        "\(path) is not in a shared folder"
            + (Variables.own.listedTask == nil ? "" : " that this task mounts whole")
    }

    /// Resolves `--chdir`, or else the current folder, and checks if it is in the shared `folders`.
    init(_ wanted: String?, shared folders: [String]) throws {
        let folder = LocalPath(wanted ?? ".")
        guard folder.type == S_IFDIR, let real = folder.resolved else {
            throw ClientFailure("--chdir \(folder.text): there is no such folder")
        }
        // A shared folder may be a symlink here; the job sees it under its configured path.
        let place = folders.lazy.compactMap { top -> String? in
            guard let target = LocalPath(top).resolved, real.lies(in: target) else { return nil }
            return LocalPath("\(top)/\(LocalPath(real).below(target))").normalized
        }.first
        (path, shared) = (place ?? real, place == nil ? [] : folders)
    }

    /// Finds the folder's project.
    mutating func findProject() throws {
        if !isShared { project = try Project.ofJobs(in: path) }
    }

    /// Maps a local path to its path inside the job; `nil` if the job cannot reach it.
    func place(of file: String) -> String? {
        guard !["/dev/null", "none"].contains(file) else { return file }
        guard isShared else {
            let plain = Self.plain(file, in: path)
            // The shell may have reached the project through a link.
            if let place = project?.place(of: plain), place != plain { return place }
            return Self.place(of: plain, inCopyOf: top)
        }
        return shared.contains(where: Self.plain(file, in: path).lies) ? file : nil
    }

    /// The job's `SLURM_SUBMIT_DIR`: the submitter's folder if the job has that, or else its own.
    func submitPlace(of folder: String) -> String {
        guard let project else { return isShared ? folder : TaskFiles.directory }
        return project.pathInTask(of: folder.lies(in: top) ? folder : path)
    }

    /// Maps a local path into a job that has a copy of `folder`; `nil` if it is outside.
    static func place(of file: String, inCopyOf folder: String) -> String? {
        let plain = plain(file, in: folder)
        guard plain.lies(in: folder) else { return nil }
        return LocalPath("\(TaskFiles.directory)/\(LocalPath(plain).below(folder))").normalized
    }

    private static func plain(_ file: String, in folder: String) -> String {
        let whole = LocalPath(file, in: folder)
        let names = LocalPath(LocalPath(whole.path).names.joined(separator: "/")).namesInsideFolder
        return "/" + (names ?? []).joined(separator: "/")
    }

    /// Maps an option's path into the job; throws if the job cannot reach it.
    func place(of file: String, for option: String) throws -> String {
        if let place = place(of: file) { return place }
        throw ClientFailure(
            "--\(option) \(file): the job cannot reach this file; use a path in "
                + (isShared ? shared.joined(separator: " or ") : top))
    }
}

extension TaskView {
    /// The job's working folder; `/work` when called inside a job whose folder was uploaded.
    var jobFolder: String? {
        let isOwn = id == JobSite.current?.variables.listedTask
        return isOwn && spec?.files != nil && spec?.atHome != true
            ? TaskFiles.directory : self[.folder]
    }
}
