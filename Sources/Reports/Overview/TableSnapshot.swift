import CRDT
package import Model
package import Table

/// A node's task table at one moment, to be scanned away from the node's thread.
///
/// Taking it copies no record. The table is copy-on-write, so the node copies only the parts that it
/// changes while the snapshot lives.
package struct TableSnapshot: Sendable {
    let tasks: TaskTable.Tasks
    let runningArrays: Set<TaskID>
    /// The ended tasks with unfetched results.
    let awaited: Set<TaskID>
    /// Each node's name.
    let names: [NodeID: String]

    /// Makes a snapshot of the task records, running arrays, unfetched tasks and node names.
    package init(
        tasks: TaskTable.Tasks, runningArrays: Set<TaskID>, awaited: Set<TaskID> = [],
        names: [NodeID: String]
    ) {
        self.awaited = awaited
        (self.tasks, self.runningArrays, self.names) = (tasks, runningArrays, names)
    }

    subscript(id: TaskID) -> TaskRecord? { tasks[id] }

    /// Visits every record in ID order, including chunks, result pages and schedules.
    func forEach(_ body: (TaskRecord) -> Void) {
        tasks.forEach(from: TableRange.whole.lower, to: nil) { _, record in
            body(record)
            return true
        }
    }

    /// A task's visible state; the table itself stores a running array as queued.
    func state(of record: TaskRecord) -> TaskState {
        let state = record.state
        return state == .queued && runningArrays.contains(record.id) ? .running : state
    }

    /// The nodes with this name or ID.
    func nodes(named name: String) -> Set<NodeID> {
        Set(names.filter { $0.value == name || "\($0.key)" == name }.keys)
    }
}
