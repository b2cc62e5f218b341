package import ControlAPI
import NIOCore

/// Reads the end of a failed task's output, in which hints find their evidence.
package enum OutputTail {
    /// How many of the last lines are read.
    private static let lineCount = 30
    private static let sizeBytesMax = 256 << 10
    /// How long the log may be silent; a hint is not worth a long wait.
    private static let logWaitMax: Duration = .seconds(5)

    /// The last lines of a task, or of an array's first failed member; `nil` if they cannot be had.
    package static func of(_ task: TaskView, _ connection: Connection) async -> String? {
        let member = task.array?.failedIndices.map { "_" + $0.prefix(while: \.isNumber) } ?? ""
        var node = connection
        node.silenceMax = logWaitMax
        let path = "\(APIPaths.task(task.id + member))/logs?tail=\(lineCount)"
        guard let body = try? await node.stream(path, accept: "application/octet-stream"),
            let output = try? await body.collect(upTo: sizeBytesMax)
        else { return nil }
        return String(buffer: output)
    }
}
