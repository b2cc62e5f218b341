import Glibc
import CShims
import Model

/// Sends a client's input to a task's main program, through conmon's attach socket.
///
/// Input is delivered only once. The client reads output from the task's log, so output can be
/// replayed.
final class AttachSession: SessionEndpoint {
    enum Kind: String {
        /// A byte stream from the client, up to EOF.
        case stream
        /// Keystrokes at a terminal.
        case terminal
    }

    private let paths: ContainerPaths
    private let kind: Kind

    init(_ paths: ContainerPaths, _ kind: Kind) {
        self.paths = paths
        self.kind = kind
    }

    func open() throws(ContainerFailure) -> SessionPump.Ends {
        guard let socket = Descriptor(magpie_connect("\(paths.bundle)/attach", 1)) else {
            throw ContainerFailure("could not connect to the task's input: \(errorText())")
        }
        return SessionPump.Ends(
            input: socket, inputKind: kind == .stream ? .packets : .terminal,
            outputs: [(socket, nil)])
    }

    func ended() -> ExecSessionEnd { .exited(0) }

    func close() {}

    func resize(_ size: TerminalSize) {
        guard kind == .terminal else { return }
        let request = "1 \(size.rows) \(size.columns)\n"
        Files.send(request.utf8, to: "\(paths.bundle)/ctl", flags: O_NONBLOCK)
    }
}
