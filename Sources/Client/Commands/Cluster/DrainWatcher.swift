import APIClient
import Console
import ControlAPI

/// Follows a drain until it is complete, and reports each change on standard error.
struct DrainWatcher {
    private static let pollInterval: Duration = .milliseconds(250)
    /// The maximum number of task IDs listed in one message.
    private static let idsMax = 5

    let connection: Connection
    /// The node as the user named it.
    let node: String

    /// Returns the status once the node is drained.
    func wait(from first: DrainStatusView) async throws -> DrainStatusView {
        let name = first.node
        let interruption = Interruption()
        interruption.begin()
        let goesOn =
            "the drain goes on: wait for it with 'client nodes drain \(name)', or undo it with "
            + "'client nodes resume \(name)'"
        var status = first
        var shown: Set<String> = []
        while status.state == .draining {
            if status.stalled == true { throw DrainWatcher.failure(ofStalled: status) }
            let lines = DrainWatcher.progress(status)
            for line in lines where !shown.contains(line.topic) { Output.error(line.text) }
            shown = Set(lines.map(\.topic))
            do {
                guard let next = try await poll(until: interruption) else {
                    let code = 128 + (interruption.signal ?? 0)
                    throw ClientFailure("interrupted; \(goesOn)", code: code)
                }
                status = next
            } catch let error where error.isAway {
                throw ClientFailure("\(ClientFailure(error).message); \(goesOn)")
            }
        }
        guard status.state == .drained else {
            throw ClientFailure("node \(name) was resumed before it was drained")
        }
        return status
    }

    /// Fetches the drain status after a pause; `nil` if a signal comes first.
    private func poll(until interruption: Interruption) async throws -> DrainStatusView? {
        try await withThrowingTaskGroup(of: DrainStatusView?.self) { group in
            group.addTask {
                try await Task.sleep(for: DrainWatcher.pollInterval)
                return try await connection.drainStatus(of: node)
            }
            group.addTask {
                while interruption.signal == nil { try await Task.sleep(for: .milliseconds(50)) }
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
    }

    /// Progress lines for a draining node; a line is reprinted only when its topic changes.
    static func progress(_ status: DrainStatusView) -> [(topic: String, text: String)] {
        let prefix = "draining \(status.node): "
        guard status.waitingFor == "tasks" else {
            let text =
                switch status.waitingFor {
                case "results": "storing and confirming the results of its tasks"
                case "quorum": "waiting for a lease from the lock; see 'client health'"
                case "files": "copying task files to other nodes"
                case "task_table": "waiting until other nodes have all unfinished tasks"
                case "leadership": "handing over the lock's leadership"
                case "gossip": "telling the other nodes"
                default: "finishing"
                }
            return [(text, prefix + text)]
        }
        let isOver = status.secondsLeft == 0
        let stopping = status.running - status.unmovable.count
        let tasks = count(status.running)
        var lines: [(topic: String, text: String)] = []
        if !isOver {
            let plan =
                status.secondsLeft.map {
                    "deadline in \(DurationText.rough(.seconds($0.rounded(.up))))"
                }
                ?? "no deadline; set one with --deadline"
            lines.append(
                ("\(tasks) \(status.deadline ?? "")", prefix + "waiting for \(tasks) (\(plan))"))
        } else if stopping > 0 {
            let text = "the deadline has passed; stopping \(count(stopping))"
            lines.append((text, prefix + text))
        }
        let unsaved = status.unsaved ?? []
        for task in unsaved.prefix(idsMax) {
            let text = "trying to save task \(task.task) before it is stopped: \(task.message)"
            lines.append(("\(task.task) \(task.cause)", prefix + text))
        }
        let last = status.unmovable.filter { id in !unsaved.contains { $0.task == id } }
        guard status.secondsLeft != nil, !last.isEmpty else { return lines }
        let ids = last.prefix(idsMax).joined(separator: " ")
        let text =
            "\(count(last.count)) may not run again, and will not be moved: \(ids)"
            + "\(last.count > idsMax ? " ..." : ""); wait, use 'client cancel', or "
            + "repeat this command with --force"
        return lines + [(text, prefix + text)]
    }

    private static func failure(ofStalled status: DrainStatusView) -> ClientFailure {
        let unsaved = status.unsaved ?? []
        let tasks = unsaved.prefix(idsMax).map { "task \($0.task): \($0.message)" }
        return ClientFailure(
            "node \(status.node) is not drained: it cannot store or copy the checkpoints of "
                + "\(count(unsaved.count)), and leaves \(unsaved.count == 1 ? "it" : "them") running"
                + " (\(tasks.joined(separator: ". ")))"
                + ". The node stays draining, and moves a task once its checkpoint is safe. Repeat "
                + "this command to try again, or add --force to lose the work since the last checkpoint."
        )
    }

    private static func count(_ tasks: Int) -> String { "\(tasks) task\(tasks == 1 ? "" : "s")" }
}
