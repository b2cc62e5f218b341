import Execution
import Gossip
import Lock
import Messaging
package import Model
import Scheduling
import Table

/// The status of a paused attempt, which peers cannot tell from an attempt on a powered-off node.
package struct PauseStatus: Hashable, Sendable {
    /// The name of the attempt's node.
    package var node: String
    /// When the attempt was frozen; nodes other than its holder know this only to a few seconds.
    package var since: WallTime
    /// When the paused attempt's claim will be dropped; `nil` if the cluster waits indefinitely, or
    /// if the lock has no leader to time the wait.
    package var until: WallTime?
    /// Whether the task restarts once its paused claim is dropped, rather than ending as lost.
    package var startsOver: Bool
    /// Whether the paused attempt is on the reporting node.
    var isHere = false
    /// Whether no other member could run the task.
    var isBound = false
    /// Whether the paused attempt's claim is dropped only once another node has room for the task.
    var needsRoom = false
}

/// Says which tasks are paused, and what becomes of them.
struct PauseReport {
    let membership: Membership
    let lock: LockNode
    let table: TaskTable
    let clock: WallClock
    /// Since when each of this node's containers is frozen.
    let frozen: [ContainerID: Instant]

    /// The pause status of a task or of its first paused rank; `nil` if none is paused.
    func status(of task: TaskRecord) -> PauseStatus? {
        guard task.spec.onPartition == .pause, !task.isCancelRequested,
            task.state == .claimed || task.state == .running
        else { return nil }
        return ([task] + table.ranks(of: task)).lazy.compactMap { status(of: $0, in: task) }.first
    }

    /// The wait reason for a paused task; `outage` is the current lock outage, if any.
    func wait(of task: TaskRecord, outage: WaitReason?, at now: Instant?) -> WaitReason? {
        guard let pause = status(of: task) else { return nil }
        let name = pause.node
        let subject = task.spec.rankCount > 1 ? "its rank on \(name)" : "the task"
        if let outage {
            return WaitReason(
                .paused,
                "\(subject) is paused, and goes on by itself when the outage is over; \(outage.reason)",
                remedy: outage.remedy, timeLeft: outage.timeLeft)
        }
        guard !pause.isHere else {
            return WaitReason(
                .paused, "\(subject) is paused until \(name) is in touch with the cluster")
        }
        let start = "node \(name) is unreachable: \(subject) is paused, and goes on "
        let forget = "client nodes forget \(name)"
        guard !pause.isBound else {
            return WaitReason(
                .paused, start + "when it returns; no other node could run it",
                remedy: "start node \(name), or cancel the task")
        }
        if let now, pause.needsRoom, pause.until.map({ $0 <= clock.time(at: now) }) == true {
            return WaitReason(
                .paused, start + "if it returns before another node has room for the task",
                remedy: "start node \(name); to give up all of its tasks now, run '\(forget)'")
        }
        return WaitReason(
            .paused,
            start + "if it returns in time; otherwise the task "
                + (pause.startsOver ? "starts over elsewhere" : "is lost"),
            remedy: "start node \(name); to give up all of its tasks now, run '\(forget)'",
            timeLeft: now.flatMap { now in pause.until.map { max($0 - clock.time(at: now), .zero) }
            })
    }

    private func status(of record: TaskRecord, in task: TaskRecord) -> PauseStatus? {
        guard let row = record.latestAttempt, !row.phase.isTerminal,
            let holder = membership.member(row.node), NodeAbilities.mayPause(holder.metadata)
        else { return nil }
        let count = task.latestAttempt?.count ?? .first
        let own = frozen[ContainerID(task: record.id, token: row.token)]
        let absence = row.node == membership.id ? nil : lock.absence(of: row.node)
        guard let since = own ?? absence else { return nil }
        var status = PauseStatus(
            node: holder.name, since: clock.time(at: since),
            startsOver: task.spec.runsAgain(after: .loss, count), isHere: own != nil)
        guard let absence else { return status }
        // A new leader counts the holder's absence only from the election, so the pause may have
        // begun earlier.
        if let silence = lock.silence(of: row.node) {
            status.since = clock.time(at: min(absence, silence + lock.leaseLength))
        }
        let patience = Patience(table, membership, lock, clock)
        let length = patience.length(of: record, row.token, on: row.node, absentSince: absence)
        status.needsRoom = patience.needsRoom(record, row.token, on: row.node)
        status.until = length.map { clock.time(at: absence + $0) }
        status.isBound = length == nil
        return status
    }
}
