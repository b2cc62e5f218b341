import Glibc
import Model

/// The `/work` of a head job; the files that it received as inputs count as tracked by Git.
struct ReceivedFolder: Sendable {
    /// The folder's path: the project's original path if that also leads here, or else `/work`.
    let path: [UInt8]
    /// A time after the files were unpacked, and before the program began.
    private let creation: timespec

    /// Marker files of Python environments, which are sent separately.
    private static let environmentMarks = ["pyvenv.cfg", "conda-meta"]

    /// Finds the `/work` that contains the real path `inner`; `nil` if none, or outside a head job.
    init?(around inner: [UInt8]) {
        guard access(TaskClient.folder, F_OK) == 0, let devices = Self.status(Array("/dev".utf8))
        else { return nil }
        let (work, names) = (
            Self.status(Array(TaskFiles.directory.utf8)), inner.split(separator: .slash)
        )
        let folders = names.indices.map { names[...$0].flatMap { [.slash] + $0 } }
        guard
            let top = folders.first(where: {
                Self.status($0).map { $0.st_dev == work?.st_dev && $0.st_ino == work?.st_ino }
                    == true
            })
        else { return nil }
        (path, creation) = (top, devices.st_ctim)
    }

    /// Whether a file is unchanged since the task received it.
    func has(_ file: [UInt8]) -> Bool {
        guard let changed = Self.status(file)?.st_ctim else { return false }
        return (changed.tv_sec, changed.tv_nsec) <= (creation.tv_sec, creation.tv_nsec)
    }

    /// Whether a folder may hold the head job's input files; mounts and Python environments do not.
    func mayHave(below folder: [UInt8]) -> Bool {
        Self.status(folder)?.st_dev == Self.status(path)?.st_dev
            && Self.environmentMarks.allSatisfy { Self.status(folder + [.slash] + $0.utf8) == nil }
    }

    private static func status(_ path: [UInt8]) -> stat? {
        Descriptor.workingDirectory.rawStatus(of: FileName(path))
    }
}
