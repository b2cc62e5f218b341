import APIClient
import ControlAPI
import Model
import Workspace

/// A possibly corrupt checkpoint: the last attempt resumed from it, and failed without changing it.
///
/// Most such failures have another cause, so only the user decides to roll back.
struct SuspectCheckpoint {
    /// The attempt that resumed from the suspect checkpoint and failed.
    let attempt: Int
    /// The checkpoint to roll back to, and the task that has it, which for a retry may be the
    /// original task.
    var earlier: (name: String, task: String)?

    /// How many tasks are searched to find a retry's original task; the search covers the
    /// submitter's newest tasks with the same name.
    private static let searchedCountMax = 1_000
    /// The maximum number of tasks fetched to find which one took a checkpoint.
    ///
    /// Several tasks can have the same fencing token.
    private static let candidatesMax = 16

    /// `nil` unless the task's newest checkpoint is suspect.
    init?(of task: TaskView) {
        guard task.state != .complete, let newest = task.checkpoint,
            let last = task.attempts.last(where: { $0.started != nil && $0.ended != nil }),
            last.state == .failed, let began = last.began, began.unchanged == true,
            began.checkpoint == newest.time,
            task.setAside?.contains(where: { $0.token == last.token }) == false
        else { return nil }
        attempt = last.attempt
        earlier = task.previousCheckpoint?.name.map { ($0, task.id) }
    }

    /// Finds a task's possibly corrupt checkpoint.
    ///
    /// If the task is a retry that inherited the checkpoint, searches the original task for an
    /// earlier one to roll back to.
    static func find(in task: TaskView, _ connection: Connection) async -> SuspectCheckpoint? {
        guard var suspect = SuspectCheckpoint(of: task) else { return nil }
        guard suspect.earlier == nil, task.member == nil, let start = task.checkpoint,
            !task.attempts.contains(where: { $0.token == start.token })
        else { return suspect }
        let found = try? await connection.tasks(
            TaskFilter(names: task.name.map { [$0] } ?? []), submitter: task.submitter,
            window: TaskWindow(limit: searchedCountMax)
        ) { other in other.attempts.contains { $0.token == start.token } ? other.id : nil }
        for id in (found?.items ?? []).compactMap({ $0 }).prefix(candidatesMax) {
            guard let original = try? await connection.task(id),
                original.keptCheckpoints.contains(where: { $0.name == start.name })
            else { continue }
            // Pick the newest checkpoint older than the suspect one, `start`. There may be none,
            // since the current and the previous checkpoint may both be newer.
            let before = [original.checkpoint, original.previousCheckpoint].compactMap { $0 }.first
            {
                $0.name != start.name && $0.time <= start.time
            }
            suspect.earlier = before?.name.map { ($0, id) }
            break
        }
        return suspect
    }
}
