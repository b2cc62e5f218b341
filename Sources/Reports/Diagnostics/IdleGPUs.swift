package import Execution
package import Model
package import Scheduling
package import Table

/// Finds the tasks that leave a GPU of this node idle while colleagues wait for one.
package enum IdleGPUs {
    /// How long a GPU must have been idle.
    package static let timeMin: Duration = .seconds(3_600)

    /// For each such task or array, how long its GPU has been idle; it may scan the table.
    package static func holders(_ devices: DevicePool, _ dispatcher: Dispatcher, _ table: TaskTable)
        -> [TaskID: Duration]
    {
        let idle = devices.gpus.filter { .seconds($0.idleSeconds) >= timeMin }
        guard !idle.isEmpty else { return [:] }
        let waiters = Set(
            table.openTasks.compactMap(table.record).filter {
                $0.spec.resources.usesGPU && dispatcher.wouldClaim($0)
            }.map(\.spec.submitter))
        var holders: [TaskID: Duration] = [:]
        for reading in idle {
            for record in reading.holders.compactMap(table.record)
            where waiters.contains(where: { $0 != record.spec.submitter }) {
                holders[record.listedID] = .seconds(reading.idleSeconds)
            }
        }
        return holders
    }
}
