import Execution
import Model
import Table

/// The cluster's recent preemptions, according to the task table, and those that this node has begun.
///
/// They are tracked to keep two submitters from preempting each other in turn as their dominant
/// shares fluctuate.
struct RecentPreemptions: Sendable {
    private struct Stop: Sendable {
        let victim: QueueKey
        let preemptor: TaskID
        let time: WallTime
    }

    /// How many preemptions are remembered; with more, the older half is dropped.
    static let countMax = 4_096

    private var stops: [ContainerID: Stop] = [:]

    mutating func observe(_ record: TaskRecord) {
        guard record.spec.isPreemptible else { return }
        for row in record.attempts {
            guard let task = row.reason.preempted?.task, let time = row.ended else { continue }
            stops[ContainerID(task: record.id, token: row.token)] = Stop(
                victim: QueueKey(record.spec), preemptor: task, time: time)
        }
        guard stops.count > Self.countMax else { return }
        let middle = stops.values.map(\.time).sorted()[Self.countMax / 2]
        stops = stops.filter { $0.value.time > middle }
    }

    /// Records a victim that this node is stopping; its row says so only once its files are stored.
    mutating func begin(_ preemption: Preemption, _ table: TaskTable, at time: WallTime) {
        guard let record = table.record(preemption.victim.task),
            record.latestAttempt?.started != nil
        else { return }
        stops[preemption.victim] = Stop(
            victim: QueueKey(record.spec), preemptor: preemption.task, time: time)
    }

    /// The submitters that have preempted equal-priority tasks of `key`'s submitter after `since`.
    func winners(over key: QueueKey, since: WallTime, _ table: TaskTable) -> Set<String> {
        var winners: Set<String> = []
        for stop in stops.values where stop.time > since && stop.victim.submitter == key.submitter {
            guard let winner = table.record(stop.preemptor).map({ QueueKey($0.spec) }),
                winner.priority == stop.victim.priority, winner.submitter != key.submitter
            else { continue }
            winners.insert(winner.submitter)
        }
        return winners
    }
}
