package import APIClient
package import Console
import ControlAPI

/// Follows a task until it ends, and prints its output.
package struct Attachment {
    private let connection: Connection
    private let task: String
    private let selection: LogSelection
    private let lines: LogLines
    /// Whether a user is waiting in this process for a task that it has just submitted.
    var isInteractive = false

    /// Prepares to show the selected output of a task, given its full ID.
    package init(to task: String, _ selection: LogSelection, _ lines: LogLines, _ node: Connection)
    {
        (self.task, self.selection, self.lines, connection) = (task, selection, lines, node)
    }

    /// Prints the output so far, or with `follows`, until the task ends.
    package func print(follows: Bool) async throws -> LogFeed.Ending {
        var (feed, lines) = (LogFeed(of: task, selection, connection), lines)
        defer { try? deliver(lines.finish()) }
        return try await feed.read(follows: follows) { try show($0, &lines) }
    }

    private func show(_ frame: LogFrame, _ lines: inout LogLines) throws {
        Output.notice(frame.notice)
        try deliver(lines.take(frame))
        if frame.end != nil { try deliver(lines.finish()) }
        if frame.isNewAttempt == true, isInteractive {
            Output.notice(
                "the task runs again, and the output of its new attempt follows; to learn "
                    + "why, run: client status \(task)")
        }
    }

    private func deliver(_ pieces: [LogLines.Piece]) throws {
        do {
            for (isError, bytes) in pieces where selection.isError ?? isError == isError {
                try Output.deliver(bytes, to: isError ? 2 : 1)
            }
        } catch {
            throw isInteractive
                ? Attachment.failure(of: error, task: task) : error.ending(errorCode: 1)
        }
    }

    /// The error with which an attached run exits when the task's output cannot be written.
    static func failure(of write: WriteFailure, task: String) -> ClientFailure {
        guard !Output.isHungUp(write.descriptor) else {
            return ClientFailure(
                "the terminal was closed; the task continues; see: client logs \(task)",
                code: WriteFailure.closedPipeExitCode)
        }
        // `SignalForwarder.heedTerminal` stops the task, as this message promises.
        return write.ending(
            errorCode: 125,
            advice: "stopping the task if it is still running; see its output with: client "
                + "logs \(task)")
    }
}
