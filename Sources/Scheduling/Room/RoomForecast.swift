import Model
import Table

/// Estimates from the table when a node will have room for a task, if it claims nothing new.
///
/// Source: the "shadow time" of EASY backfill (Lifka, JSSPP 1995), with guesses where tasks have no
/// timeout.
package struct RoomForecast {
    private struct Blocker {
        let task: TaskID
        let resources: Resources
        let card: NodeLoad.Card?
        /// The time until the task's timeout, or a guess if it has none.
        let timeLeft: Duration
        /// The task's grace period; `nil` if it has no timeout.
        var grace: Duration?
        /// The time from the task's claim to its start.
        var setUpTime = Duration.zero
    }

    /// The estimated wait for room, for comparing nodes.
    let estimate: Duration
    /// The longest wait for room; `nil` if a task without a timeout must end first.
    package let limit: Duration?
    /// How long tasks with a timeout may block the room, even if all tasks without one end now.
    let blockedTime: Duration
    /// The tasks without a timeout that must end to make room.
    let untimedTasks: [TaskID]
    /// The number of waits of unknown length before the room is free: one for each of
    /// `untimedTasks`, and one more if tasks are queued ahead.
    let unknownCount: Int
    /// The time until the latest timeout among the tasks that must end to make room.
    let timedWait: Duration
    /// The time until this node has room, during which the task's other keepers may backfill their
    /// kept room.
    ///
    /// Set-up times are excluded, since each backfilled task would otherwise extend this time.
    let lendingTime: Duration
    /// The longest grace period of the tasks that may have to be stopped.
    let victimGrace: Duration

    /// The estimated wait for room, ignoring tasks' ages, so that only new claims can increase it.
    var agelessEstimate: Duration { max(timedWait, Self.guessMin * unknownCount) }

    /// A task without a timeout is assumed to run this much longer, plus an eighth of its age.
    ///
    /// A node is thus preferred for keeping room if it runs fewer tasks without a timeout, unless
    /// they are very old.
    private static let guessMin: Duration = .seconds(600)
    /// Caps the age-based part of a task's guessed remaining time, in case a peer's clock is wrong.
    private static let guessMax: Duration = .seconds(30 * 86_400)

    /// Forecasts when a node will have room for `demand`; `nil` if services occupy it for ever.
    ///
    /// `held` are the node's tasks, and `queued` is a task that will start on the node first.
    init?(
        for demand: Resources, among held: [TaskRecord], behind queued: TaskRecord? = nil,
        on idle: NodeLoad, at now: WallTime, givesWay: (TaskRecord) -> Bool
    ) {
        var lasting = idle
        var blockers: [Blocker] = []
        victimGrace = held.filter(givesWay).map(\.spec.grace).max() ?? .zero
        for record in held where !givesWay(record) {
            let (spec, row) = (record.spec, record.latestAttempt)
            let age = max(row?.started.map { now - $0 } ?? .zero, .zero)
            if let timeout = spec.timeout {
                let setUpTime = max((row?.claimed.map { now - $0 } ?? age) - age, .zero)
                blockers.append(
                    Blocker(
                        task: record.listedID, resources: spec.resources, card: record.sharedCard,
                        timeLeft: max(timeout - age, .zero), grace: spec.grace,
                        setUpTime: setUpTime))
            } else if spec.isService {
                lasting.add(spec.resources, on: record.sharedCard)
            } else {
                let left = RoomForecast.guessMin + min(age / 8, RoomForecast.guessMax)
                blockers.append(
                    Blocker(
                        task: record.listedID, resources: spec.resources, card: record.sharedCard,
                        timeLeft: left))
            }
        }
        guard lasting.admits(demand) else { return nil }
        blockers.sort { $0.timeLeft > $1.timeLeft }
        /// The tasks that must end for `demand` to fit, preferring those that end soonest.
        func inTheWay(_ blockers: [Blocker]) -> ArraySlice<Blocker> {
            var taken = lasting
            return blockers.drop {
                taken.add($0.resources, on: $0.card)
                return taken.admits(demand)
            }
        }
        let awaited = inTheWay(blockers)
        let guesses = awaited.filter { $0.grace == nil }.map(\.timeLeft)
        estimate = max(awaited.first?.timeLeft ?? .zero, guesses.reduce(.zero, +))
        let ends = awaited.map { $0.timeLeft + ($0.grace ?? .zero) }
        untimedTasks = awaited.filter { $0.grace == nil }.map(\.task)
        unknownCount = guesses.count + (queued == nil ? 0 : 1)
        timedWait = awaited.first { $0.grace != nil }?.timeLeft ?? .zero
        lendingTime = awaited.reduce(.zero) { max($0, $1.timeLeft - $1.setUpTime) }
        limit = unknownCount == 0 ? ends.max() ?? .zero : nil
        blockedTime = inTheWay(blockers.filter { $0.grace != nil }).first?.timeLeft ?? .zero
    }
}

extension TaskSpec {
    /// Whether the task is assumed to run for ever; never for ranks, even with `--restart always`.
    var isService: Bool { restart == .always && timeout == nil && !isPreemptible && ranks == nil }
}
