package import Model

@testable package import Cluster
@testable import Gossip
@testable import Scheduling
@testable import Table

extension Node {
    /// A multi-node task whose claim this node is requesting, although too few nodes have room for
    /// the task.
    ///
    /// Free room is recounted from the table, independently of the scheduler's plan. The resources
    /// of preemptible tasks count as free.
    package var askedWithoutRoom: TaskID? {
        let (scheduler, table) = (dispatcher.scheduler, replica.table)
        return scheduler.stealer.askedTasks.compactMap(table.record).first { task in
            guard task.needsPlan, !task.isCancelRequested, task.state == .queued
            else { return false }
            var used: [NodeID: Resources] = [:]
            for other in table.records where other.state == .running && !other.spec.isPreemptible {
                guard let row = other.latestAttempt, !row.isStoringOutputs,
                    !scheduler.holders.exited.contains(other.id)
                else { continue }
                used[row.node] = used[row.node, default: .zero] + other.spec.resources.withoutPart
            }
            let roomCount = membership.members.count {
                (used[$0.id, default: .zero] + task.spec.resources).fits(
                    within: $0.metadata.capacity)
            }
            return roomCount < task.spec.rankCount
        }?.id
    }
}
