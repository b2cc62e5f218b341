import Glibc
import Model

/// The `/work` of a head job, whose received files count as tracked by Git.
struct ReceivedFolder: Sendable {
    let path = Array(TaskFiles.directory.utf8)
    /// A time after the files were unpacked, and before the program began.
    private let creation: timespec

    /// Marker files of Python environments, which are sent separately.
    private static let environmentMarks = ["pyvenv.cfg", "conda-meta"]

    /// `nil` outside a task that can submit others.
    init?() {
        guard access(TaskClient.folder, F_OK) == 0, let devices = Self.status(Array("/dev".utf8))
        else { return nil }
        creation = devices.st_ctim
    }

    func contains(_ other: [UInt8]) -> Bool { (other + [.slash]).starts(with: path + [.slash]) }

    /// Whether a file is unchanged since the task received it.
    func has(_ file: [UInt8]) -> Bool {
        guard let changed = Self.status(file)?.st_ctim else { return false }
        return (changed.tv_sec, changed.tv_nsec) <= (creation.tv_sec, creation.tv_nsec)
    }

    /// Whether a folder may hold received files; a mount or an environment does not.
    func mayHave(below folder: [UInt8]) -> Bool {
        Self.status(folder)?.st_dev == Self.status(path)?.st_dev
            && Self.environmentMarks.allSatisfy { Self.status(folder + [.slash] + $0.utf8) == nil }
    }

    private static func status(_ path: [UInt8]) -> stat? {
        Descriptor.workingDirectory.rawStatus(of: FileName(path))
    }
}
