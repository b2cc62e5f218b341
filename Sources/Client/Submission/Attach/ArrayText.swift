package import ControlAPI

/// Describes an array's progress and result for people.
package enum ArrayText {
    /// The states, most important first, since a narrow table truncates the last ones.
    private static let states: [RunState] = [
        .failed, .lost, .running, .claimed, .complete, .canceled, .queued,
    ]
    /// The maximum number of characters of failed indices in a summary.
    private static let indicesLengthMax = 200

    /// Formats an array's member counts by state, such as `3 failed, 997 complete`.
    package static func counts(_ array: ArrayProgressView) -> String {
        states.filter { array.counts[$0] > 0 }.map { "\(array.counts[$0]) \($0)" }.joined(
            separator: ", ")
    }

    /// The member counts that a table shows before an array's command; empty for other tasks.
    package static func prefix(of task: TaskView) -> String {
        task.array.map { "[\(counts($0))] " } ?? ""
    }

    /// Describes the outcome of an array that did not complete.
    static func summary(of task: TaskView, _ array: ArrayProgressView, subject: String) -> [String]
    {
        let end = task.state == .failed ? "failed" : "was \(task.state)"
        var lines = ["\(subject) \(end): \(counts(array))"]
        // A reason that only repeats the counts or the state is left out.
        let cause = array.stopReason ?? (array.failedIndices == nil ? task.reason : "")
        if !cause.isEmpty, !"the array \(end)".hasSuffix(cause) { lines[0] += " (\(cause))" }
        if let failed = array.failedIndices {
            let start = failed.prefix(indicesLengthMax).split(separator: ",").dropLast()
            lines.append(
                "failed members: "
                    + (failed.count <= indicesLengthMax
                        ? failed
                        : "\(start.joined(separator: ",")),...; see: client status \(task.id)"))
        }
        if let places = array.failedOn {
            lines.append("failed on: \(places)")
            // If no member has completed anywhere, the program is the likelier cause.
            if task.spec?.gpus != nil || task.spec?.gpuMemory != nil,
                array.counts["complete"] ?? 0 > 0
            {
                lines.append(
                    "to take a faulty card out: client cluster up NODE --set exclude-gpu+=INDEX")
            }
        }
        return lines
    }
}
