import Gossip
import Messaging
import Model
import Scheduling
import Table

/// Reports the capacity available to a queued multi-node task, and the task's latest start time.
struct OutlookReport {
    /// The most tasks listed in one message.
    private static let namesMax = 3

    let plan: RankPlan
    let membership: Membership
    /// The current time; `nil` to skip estimates of the time left.
    let now: WallTime?

    /// Why a multi-node task waits; `nil` for a single-node task.
    func wait(of task: TaskRecord) -> WaitReason? {
        let count = task.spec.rankCount
        guard count > 1 else { return nil }
        guard let outlook = plan.outlooks[task.id] else {
            return WaitReason(.turn, "the task waits for its turn among those on several nodes")
        }
        guard outlook.roomCount < count else {
            return WaitReason(.turn, "the task has room on \(count) nodes, and is being claimed")
        }
        if let wait = reservation(of: task) { return wait }
        if let rival = outlook.rival {
            return WaitReason(
                .ranks,
                "the task needs \(count) nodes; task \(rival) comes first, and a latest "
                    + "start is known once that has its nodes")
        }
        guard let possible = outlook.possibleCount else {
            return WaitReason(.ranks, room(of: task, outlook))
        }
        return WaitReason(
            .noRoom,
            "the task needs \(count) nodes, and tasks with --restart always, or programs outside "
                + "the cluster, leave room on only \(possible)",
            remedy: "end one of those, add nodes, or ask for less")
    }

    /// The wait reason for a multi-node task for which nodes keep room.
    func reservation(of task: TaskRecord) -> WaitReason? {
        guard let outlook = plan.outlooks[task.id], let reservation = outlook.reservation,
            outlook.roomCount < task.spec.rankCount
        else { return nil }
        let (room, meanwhile) = (room(of: task, outlook), "shorter tasks run meanwhile")
        if let (time, node) = reservation.promise {
            let proviso =
                outlook.yieldsToShares
                ? ", unless a submitter with a much smaller share goes first" : ""
            var wait = WaitReason(
                .ranks,
                "\(room); \(membership.displayName(of: node)) is free by \(Self.minute(of: time)) "
                    + "at the latest\(proviso); \(meanwhile)",
                timeLeft: now.map { max(time - $0, .zero) })
            wait.latestStart = time
            return wait
        }
        let names = Set(reservation.untimedTasks).sorted().map(\.description)
        let list = NameList(names, shownMax: Self.namesMax)
        let cause =
            switch names.count {
            case 0: "an earlier task waits for one of its nodes"
            case 1: "task \(list) has no timeout"
            default: "tasks \(list) have no timeout"
            }
        return WaitReason(.ranks, "\(room); its start is unknown, because \(cause); \(meanwhile)")
    }

    private func room(of task: TaskRecord, _ outlook: RankPlan.Outlook) -> String {
        "the task has room on \(outlook.roomCount) of \(task.spec.rankCount) nodes"
    }

    /// Formats a time like `2026-03-01 14:20 UTC`, rounded up.
    private static func minute(of time: WallTime) -> String {
        String((time + .seconds(60)).description.dropLast(8).map { $0 == "T" ? " " : $0 }) + " UTC"
    }
}
