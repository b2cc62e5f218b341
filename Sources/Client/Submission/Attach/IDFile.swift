import Console
import Glibc
import OperatingSystem

/// The file of `--id-file`, from which a program learns the ID of an attached task.
///
/// It is opened before the submission, so that no task is submitted if the path is wrong.
struct IDFile {
    private let path: String
    private let descriptor: Int32

    init(path: String) throws {
        self.path = Shell.quoted(path)
        descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o666)
        guard descriptor >= 0 else {
            throw ClientFailure(run: "--id-file: cannot write \(self.path): \(errorText())")
        }
    }

    /// Writes one line and closes the file; the task runs whether or not that works.
    func write(_ id: String) {
        defer { close(descriptor) }
        guard Output.write("\(id)\n".utf8, to: descriptor) != nil else { return }
        Output.notice("cannot write the ID \(id) to \(path): \(errorText())")
    }
}
