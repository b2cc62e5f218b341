import Glibc
import CShims
import Foundation
import Model

/// Sends a client's input to a task's main program, through conmon's attach socket.
///
/// Output comes from the task's log, where it can be read again. Input is delivered once.
final class AttachSession: SessionEndpoint {
    /// What a task's program reads.
    enum Kind: String {
        /// What its client sends, up to its end.
        case stream
        /// What is typed at its terminal.
        case terminal
    }

    private let paths: ContainerPaths
    private let kind: Kind

    init(_ paths: ContainerPaths, _ kind: Kind) {
        self.paths = paths
        self.kind = kind
    }

    func open() throws(ContainerFailure) -> SessionPump.Ends {
        // The path itself may be longer than the address of a socket.
        let directory = Glibc.open(paths.bundle, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { if directory >= 0 { Glibc.close(directory) } }
        let socket = magpie_connect("/proc/self/fd/\(directory)/attach", 1)
        guard socket >= 0 else {
            throw ContainerFailure(
                "could not connect to the task's input: \(String(cString: strerror(errno)))")
        }
        var ends = SessionPump.Ends()
        ends.input = socket
        ends.inputKind = kind == .stream ? .packets : .terminal
        ends.outputs = [(socket, nil)]
        return ends
    }

    func ended() -> ExecSessionEnd { .exited(0) }

    func close() {}

    func resize(_ size: TerminalSize) {
        guard kind == .terminal else { return }
        let request = "1 \(size.rows) \(size.columns)\n"
        Files.send(request.utf8, to: "\(paths.bundle)/ctl", flags: O_NONBLOCK)
    }
}
