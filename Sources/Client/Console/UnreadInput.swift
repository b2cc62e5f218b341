package import Glibc
import OperatingSystem

/// Data on standard input that nobody has read, and that may not reach a task.
package struct UnreadInput {
    /// The status of the file or pipe.
    package let status: stat

    /// Whether standard input is a file with content, of which nothing has been read.
    package static var isFile: Bool {
        Descriptor.input.rawStatus.map { $0.isFile && $0.st_size > 0 } == true
            && lseek(STDIN_FILENO, 0, SEEK_CUR) == 0
    }

    /// Looks at standard input; `nil` if it has no data.
    ///
    /// In a terminal session a pipe with no data yet counts too, since the user has set it up.
    package init?() {
        var waiting = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        guard let input = Descriptor.input.rawStatus,
            Self.isFile
                || input.st_mode & S_IFMT == S_IFIFO
                    && (poll(&waiting, 1, 0) > 0
                        ? waiting.revents & Int16(POLLIN) != 0 : isatty(2) != 0)
        else { return nil }
        status = input
    }

    /// The warning, with what the user can do.
    package func line(cure: String = "to send it, add -i") -> String {
        status.isFile
            ? "the file on standard input does not reach the task; \(cure)"
            : "the data in the pipe does not reach the task; \(cure); in a loop, add </dev/null"
    }
}
