package import ControlAPI
import Model

/// Describes an array's progress and result for people.
package enum ArrayText {
    /// The states, most important first, since a narrow table truncates the last ones.
    private static let states: [RunState] = [
        .failed, .lost, .running, .claimed, .complete, .canceled, .queued,
    ]
    /// How many indices, or ranges of consecutive ones, a list of members shows.
    private static let itemsShownMax = 20

    /// Formats an array's member counts by state, such as `3 failed, 997 complete`.
    package static func counts(_ array: ArrayProgressView) -> String {
        states.filter { array.counts[$0] > 0 }.map { "\(array.counts[$0]) \($0)" }.joined(
            separator: ", ")
    }

    /// The member counts that a table shows before an array's command; empty for other tasks.
    package static func prefix(of task: TaskView) -> String {
        task.array.map { "[\(counts($0))] " } ?? ""
    }

    /// Spells out indices in the form of `--array` for people, as in `2, 4, 6, 10-20`.
    ///
    /// A long list is cut, and points to `place` for the rest.
    package static func members(_ ranges: String, moreAt place: String) -> String {
        guard let all = try? IndexRanges(ranges).indices else { return ranges }
        var (items, shownCount) = ([String](), 0)
        for range in ranges.fields(separatedBy: ",").prefix(itemsShownMax) {
            let room = itemsShownMax - items.count
            guard room > 0, let indices = try? IndexRanges(range).indices else { break }
            if indices.count > 2, indices[1] == indices[0] + 1 {
                items.append(range)
                shownCount += indices.count
            } else {
                items += indices.prefix(room).map { "\($0)" }
                shownCount += min(indices.count, room)
            }
        }
        let rest = all.count - shownCount
        return items.listed(of: items.count + rest) + (rest > 0 ? "; see \(place)" : "")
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
            let place = "'client status -o wide \(task.id)'"
            lines.append("failed members: \(members(failed, moreAt: place))")
        }
        if let places = array.failedOn {
            lines.append("failed on: \(places)")
            if task.spec?.gpus != nil || task.spec?.gpuMemory != nil {
                lines.append(
                    "to take a faulty card out: client cluster up NODE --set exclude-gpu+=INDEX")
            }
        }
        return lines
    }
}
