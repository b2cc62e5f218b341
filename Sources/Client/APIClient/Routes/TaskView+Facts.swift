import Console
package import ControlAPI
package import Model

extension TaskView {
    /// When the task finished; `nil` if it has not, or no node knows when.
    package var endTime: WallTime? { isTerminal ? WallTime(api: ended) : nil }

    /// How long the task's newest attempt ran, or has run so far.
    package func runTime(at now: WallTime) -> Duration? {
        guard let start = WallTime(api: started) else { return nil }
        if state == .running { return now - start }
        // Use the attempt's end time: the task may be marked lost or canceled much later.
        let end = attempts.isEmpty ? ended : attempts.last?.ended
        return isTerminal ? WallTime(api: end).map { $0 - start } : nil
    }

    /// The tasks that this one is a retry of, oldest first.
    ///
    /// A retry that was stored before 0.8.0, and one of a member, names only the arrays whose files it inherits.
    package var earlierRuns: [String] {
        let replaced = replaces ?? []
        return (array?.retryOf ?? []).filter { !replaced.contains($0) } + replaced
    }

    /// Why the outputs are unavailable, when no reachable node has them.
    package var lossText: String { results?.absence ?? "no reachable node has them" }

    /// The task's outputs: one entry for each rank, if it has ranks.
    package var allOutputs: [OutputsView] { (ranks?.map(\.outputs) ?? [outputs]).compactMap { $0 } }

    /// Throws if the task has no rank `number`.
    package func check(rank number: Int?) throws(InvalidInput) {
        guard let number else { return }
        guard let ranks else {
            throw InvalidInput("--rank needs a task with --nodes, and \(id) is not one")
        }
        guard ranks.indices.contains(number) else {
            throw InvalidInput(
                "--rank: task \(id) has no rank \(number); use 0 to \(ranks.count - 1)")
        }
    }
}

extension ResultsView {
    /// Why the results may be gone from all nodes, if that is known.
    package var absence: String? {
        if let removal {
            let cause =
                removal.cause == "files_max"
                ? "unfetched results took more than its --files-max" : "its disk was nearly full"
            return "node \(removal.node) removed the last copy at "
                + "\(ClockZone.local.text(removal.time)), because \(cause)"
        }
        return switch state {
        case .fetched: "they were fetched, and nodes remove such files when they need room"
        case .discarded: "they were given up with 'client discard'"
        case .outdated: "newer runs of the schedule have taken their place"
        default: nil
        }
    }
}
