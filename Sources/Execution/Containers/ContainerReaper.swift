import Model
import Table

/// Removes exited containers once their exit is on disk.
///
/// Until then the container is the only record from which a restarted daemon can learn the exit.
struct ContainerReaper: Sendable {
    private var exited: [TaskID: [ContainerID]] = [:]

    /// Queues a container for removal; call it once the attempt's final row is in the table.
    mutating func add(_ id: ContainerID, _ table: TaskTable) -> [Action] {
        exited[id.task, default: []].append(id)
        return reap(id.task, table)
    }

    /// Removes a task's exited containers, unless its record is still being written to disk.
    mutating func reap(_ task: TaskID, _ table: TaskTable) -> [Action] {
        guard let containers = exited[task], !table.isStoring(task) else { return [] }
        exited[task] = nil
        return containers.map { .container($0, .remove) }
    }

    /// Deletes what the exited programs wrote, which may be what has filled the disk.
    func freeDiskSpace() -> [Action] {
        exited.values.joined().sorted().map { .container($0, .removeLayer) }
    }
}
