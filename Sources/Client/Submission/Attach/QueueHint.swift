import APIClient
import Console
package import ControlAPI

/// Prints why an attached task is waiting, whenever the node reports a new reason.
struct QueueHint {
    /// The polling interval; shorter waits are not reported.
    private static let interval: Duration = .seconds(5)
    /// Wait reasons that every task has briefly; reported only if seen in two polls in a row.
    private static let passingKinds = ["turn", "fetch"]
    /// Wait reasons that are normal for an array's queued members while other members run.
    private static let busyKinds = [
        "turn", "fetch", "no_room", "kept_room", "array_limit", "user_limit",
    ]

    /// The last wait reason that was printed.
    private var told: WaitView?
    private var lastKind: String? = "turn"
    /// The task's attempt at the last poll.
    private var attempt = 0

    /// Creates a reporter; `told` is the wait reason already printed at submission, if any.
    init(told: WaitView?) { self.told = told }

    /// Polls a newly submitted task and prints why it waits, until the returned Swift task is
    /// canceled.
    static func begin(
        for task: TaskView, _ hasParents: Bool, _ node: Connection, _ checkpoints: CheckpointNotices
    )
        -> Task<Void, Never>
    {
        Task {
            var hint = QueueHint(told: task.waiting)
            if !hasParents { try? await Task.sleep(for: interval) }
            while !Task.isCancelled {
                if let view = try? await node.task(task.id) {
                    checkpoints.show(of: view)
                    Output.notice(hint.line(for: view))
                }
                try? await Task.sleep(for: interval)
            }
        }
    }

    /// The notice to print after a poll; `nil` if nothing changed.
    mutating func line(for task: TaskView) -> String? {
        let wait = task.shownWait
        defer { (lastKind, attempt) = (wait?.kind, task.attempt) }
        guard let wait, !task.isTerminal else {
            defer { told = nil }
            let goesOn = told?.kind == "paused" && task.state == .running && task.attempt == attempt
            return goesOn ? "the task goes on" : nil
        }
        if task.state == .running, Self.busyKinds.contains(wait.kind) { return nil }
        if Self.passingKinds.contains(wait.kind), lastKind != wait.kind { return nil }
        guard wait.reason != told?.reason else { return nil }
        told = wait
        let hasDetails = ["turn", "no_room", "kept_room", "ranks"].contains(wait.kind)
        return wait.text + (hasDetails ? "; see: client why \(task.id)" : "")
    }
}

extension TaskView {
    /// Why the task waits, with less detail if it comes from a list or an event.
    package var shownWait: WaitView? {
        if let waiting { return waiting }
        if let waitsFor { return WaitView(kind: "", reason: waitsFor) }
        guard state == .queued, !cancelRequested else { return nil }
        return WaitView(kind: "turn", reason: "no node has claimed the task yet")
    }
}
