import Gossip
import Messaging
import Model
import Scheduling
import Table

/// Explains how kept room and preemption delay a task, based on what the nodes advertise.
struct RoomReport {
    /// The most names listed in one message.
    private static let namesMax = 4

    /// The waiting task; for an array, a representative chunk.
    let record: TaskRecord
    /// The task or array that this node keeps room for, with its priority after aging.
    ///
    /// This may be newer than what the node has announced to its peers.
    let favored: (task: TaskID, level: Int)?
    let plan: RankPlan
    let holders: HolderIndex
    let table: TaskTable
    let membership: Membership
    /// The current time; `nil` to skip estimates of the time left.
    let now: WallTime?

    private var owner: TaskID { record.queueID }

    /// The wait reason if any of `members` keeps room for the task.
    func wait(forRoomOn members: [NodeID]) -> WaitReason? {
        let keepers = members.filter(keepsRoom)
        guard !keepers.isEmpty else { return nil }
        var wait = WaitReason(
            .keptRoom, "room is kept on \(names(keepers)); the task starts when enough is free",
            timeLeft: timeUntilRoom(for: record, on: keepers))
        wait.latestStart = wait.timeLeft.flatMap { left in now.map { $0 + left } }
        return wait
    }

    /// The task's wait reason if a node in `members` is keeping room for another task.
    func wait(behindRoomOn members: [NodeID]) -> WaitReason? {
        guard let other = members.lazy.compactMap(rival).first else { return nil }
        let keepers = members.filter { rival(on: $0)?.id == other.id }
        return WaitReason(
            .keptRoom,
            "room is kept on \(names(keepers)) for task \(other.principalID), which comes first",
            remedy: "wait for that task to start; a task with --preemptible, or with a --timeout "
                + "\(backfillTimeout(behind: other)), may use the room meanwhile",
            timeLeft: timeUntilRoom(for: other, on: keepers))
    }

    /// If the task was preempted, extends `wait` with that fact and the time until room is free.
    func addingPreemption(to wait: WaitReason, members: [NodeID]) -> WaitReason {
        guard let task = record.latestAttempt?.reason.preempted?.task else { return wait }
        var wait = wait.prefixed("preempted for \(task); ")
        if wait.kind == .noRoom { wait.timeLeft = timeUntilRoom(for: record, on: members) }
        return wait
    }

    /// The wait reason if the task is claimed, but its victims have yet to stop.
    var waitForVictims: WaitReason? {
        guard record.state == .claimed, let node = record.latestAttempt?.node,
            let member = membership.member(node),
            !holders.load(of: member).admits(.zero),
            holders.tasks(of: node).contains(where: {
                $0 != record.id && table.record($0)?.spec.isPreemptible == true
            })
        else { return nil }
        return WaitReason(
            .preemption,
            "node \(member.name) has the task, and starts it when the tasks that it preempts have "
                + "ended")
    }

    /// Whether a member keeps room for the task.
    func keepsRoom(_ node: NodeID) -> Bool { kept(on: node) == owner }

    /// The queued task whose kept room on `node` blocks the reported task; `nil` if the reported
    /// task has a higher priority or both tasks fit.
    func rival(on node: NodeID) -> TaskRecord? {
        guard let other = kept(on: node).flatMap(table.record), other.id != owner,
            other.state == .queued, !QueueKey(record.spec).isPut(before: QueueKey(other.spec)),
            record.spec.priority <= max(other.spec.priority, level(on: node)),
            var load = membership.member(node).map(holders.load)
        else { return nil }
        load.add(other.spec.resources)
        return load.leavesRoom(for: record.spec.resources) ? nil : other
    }

    private func backfillTimeout(behind other: TaskRecord) -> String {
        let reservation = plan.outlooks[other.id]?.reservation
        guard let now, let longest = reservation?.timeoutMax(for: record, at: now),
            longest >= .seconds(60)
        else { return "that ends before the room is free" }
        let minutes = longest.components.seconds / 60
        return "of up to " + (minutes < 180 ? "\(minutes)m" : "\(minutes / 60)h")
    }

    private func kept(on node: NodeID) -> TaskID? {
        node == membership.id ? favored?.task : membership.member(node)?.metadata.report?.keptRoom
    }

    /// The priority, after aging, of the task that `node` keeps room for; it is known only for the
    /// local node, and `.min` for peers.
    private func level(on node: NodeID) -> Int32 {
        favored.flatMap { node == membership.id ? Int32(clamping: $0.level) : nil } ?? .min
    }

    private func timeUntilRoom(for task: TaskRecord, on members: [NodeID]) -> Duration? {
        guard let now else { return nil }
        guard task.spec.rankCount == 1 else {
            return plan.outlooks[task.id]?.reservation?.promise.map { max($0.time - now, .zero) }
        }
        let keepers = RoomKeepers(holders: holders, table: table, membership: membership, now: now)
        return members.compactMap(membership.member)
            .compactMap { keepers.forecast(for: task, on: $0)?.limit }.min()
    }

    private func names(_ members: [NodeID]) -> NameList {
        NameList(members.map { membership.displayName(of: $0) }.sorted(), shownMax: Self.namesMax)
    }
}
