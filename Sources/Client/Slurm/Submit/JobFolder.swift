import Console
import ControlAPI
import Glibc
import JobRuntime
import Model

/// The folder in which a job starts: one that the nodes share, or a copy that is sent as `/work`.
struct JobFolder {
    /// The job folder's absolute path on this machine.
    let path: String
    /// All shared folders, if the job starts in one; otherwise none.
    let shared: [String]

    var isShared: Bool { !shared.isEmpty }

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

    /// Maps a local path to its path inside the job; `nil` if the job cannot reach it.
    func place(of file: String) -> String? {
        guard !["/dev/null", "none"].contains(file) else { return file }
        let whole = LocalPath(file, in: path)
        let names = LocalPath(LocalPath(whole.path).names.joined(separator: "/")).namesInsideFolder
        let plain = "/" + (names ?? []).joined(separator: "/")
        guard !isShared else { return shared.contains(where: plain.lies) ? file : nil }
        guard plain.lies(in: path) else { return nil }
        return LocalPath("\(TaskFiles.directory)/\(LocalPath(plain).below(path))").normalized
    }

    /// Maps an option's path into the job; throws if the job cannot reach it.
    func place(of file: String, for option: String) throws -> String {
        if let place = place(of: file) { return place }
        throw ClientFailure(
            "--\(option) \(file): the job cannot reach this file; use a path in "
                + (isShared ? shared.joined(separator: " or ") : path))
    }
}

extension TaskView {
    /// The job's working folder; `/work` when called inside a job whose folder was uploaded.
    var jobFolder: String? {
        let isOwn = id == JobSite.current?.variables.listedTask
        return isOwn && spec?.files != nil ? TaskFiles.directory : self[.folder]
    }
}
