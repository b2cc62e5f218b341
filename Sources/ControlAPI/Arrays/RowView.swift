/// One line of the reply to `GET /v1/tasks/{id}/rows`: a task, or a member of an array.
package struct RowView: Codable, Hashable, Sendable {
    /// The array member's index; absent for a single task.
    package var index: UInt32?
    /// The array member's `--grid` values, in the order of the grid's parameter names.
    package var values: [String]?
    /// The array member's input text; absent if it has none, or no reachable node stores it.
    package var entry: String?
    /// The state of the task or array member.
    package var state: RunState
    /// The program's exit code, once there is one.
    package var exitCode: Int32?
    /// How long the last attempt ran, or has run so far.
    package var seconds: Double?
    /// Peak memory in bytes, once the run has ended; absent in a chunk of several array members.
    package var memoryPeak: UInt64?
    /// The last line of output that is not blank, as a terminal would show it.
    package var lastLine: String?
    /// Why the output could not be read.
    package var logError: String?

    /// The most characters of `lastLine`.
    package static let lineLengthMax = 300
    /// The most rows in a reply that is one JSON list; a stream has no limit.
    package static let listedMax = 1_000

    enum CodingKeys: String, CodingKey {
        case index, values, entry, state, seconds
        case exitCode = "exit_code"
        case memoryPeak = "memory_peak"
        case lastLine = "last_line"
        case logError = "log_error"
    }

    /// Makes a row that has only a state.
    package init(state: RunState) { self.state = state }
}
