package import APIClient
import Console
package import ControlAPI
import Dispatch
import Glibc
import Model
import OperatingSystem
import Synchronization

/// Passes Ctrl-C to a command in a task of `--sync`, so that it can save, and its files come back.
///
/// A variable marks the command's processes, and the client in the task signals them. A second
/// Ctrl-C ends this client, and with it the command.
package final class CommandInterrupt: Sendable {
    /// The argument that makes the client in a task signal the processes with a mark.
    package static let argument = "--interrupt"

    private let mark = "MAGPIE_EXEC=\(UInt64.random(in: 0...UInt64.max))"
    /// Whether the next Ctrl-C goes to the command.
    private let isPassed = Atomic(true)
    private let source = Mutex<(any DispatchSourceSignal)?>(nil)

    /// Marks the command, and catches Ctrl-C from now on.
    package init(for request: inout ExecRequest, in task: String, _ connection: Connection) {
        request.environment = (request.environment ?? []) + [mark]
        let command = [TaskClient.program, Self.argument, mark]
        let pass: @Sendable () -> Void = { [self] in
            guard isPassed.exchange(false, ordering: .relaxed) else { exit(128 + SIGINT) }
            Task {
                do { _ = try await connection.exec(command, in: task) { [] } } catch {
                    exit(128 + SIGINT)
                }
            }
        }
        source.withLock { $0 = SignalSources.begin(SIGINT, pass) }
    }

    /// Lets Ctrl-C end the client again, since the command has ended.
    package func end() { isPassed.store(false, ordering: .relaxed) }

    /// Signals the processes that have `mark`; returns 1 if there is none.
    package static func signal(marked mark: String) -> Int32 {
        let marked = Files.names(in: "/proc").compactMap { pid_t($0) }.filter {
            Files.read("/proc/\($0)/environ")?.split(separator: 0).contains {
                $0.elementsEqual(mark.utf8)
            } == true
        }
        // Parents come first, so that a shell starts no further command when its child ends.
        return marked.sorted().count { kill($0, SIGINT) == 0 } > 0 ? 0 : 1
    }
}
