import Model
import Table

/// Says when a node that takes nothing new will have room for a task, going by the table.
///
/// Source: the "shadow time" of EASY backfill (Lifka, JSSPP 1995), with guesses where tasks have no timeout.
package struct RoomForecast {
    private struct Blocker {
        let task: TaskID
        let resources: Resources
        /// Until its timeout, or a guess.
        let timeLeft: Duration
        /// Its grace period; `nil` if it has no timeout.
        var grace: Duration?
        /// From its claim to its start.
        var setUpTime = Duration.zero
    }

    /// A guess, to compare nodes by.
    let estimate: Duration
    /// After this time the room is free; `nil` if a task without a timeout is in the way.
    package let limit: Duration?
    /// For how long tasks with a timeout may block the room, even if all others end now.
    let blockedTime: Duration
    /// The tasks in the way that have no timeout.
    let untimedTasks: [TaskID]
    /// How many tasks in the way end at an unknown time: those, and one that is still queued.
    let unknownCount: Int
    /// Until the last timeout of the others.
    let timedWait: Duration
    /// For how long other nodes may lend their room while they wait for this one.
    ///
    /// Timeouts count from the claim here, or each backfilled task's start would make time for the next.
    let lendingTime: Duration
    /// The longest grace period of the tasks that may have to be stopped.
    let victimGrace: Duration

    /// Like `estimate`, but it never grows while the node takes nothing new.
    var agelessEstimate: Duration { max(timedWait, Self.guessMin * unknownCount) }

    /// What a task without a timeout is taken to have left, beside an eighth of its age.
    ///
    /// So a node with fewer such tasks is better, unless they are very old.
    private static let guessMin: Duration = .seconds(600)
    /// Bounds that eighth, whatever a peer's clock says.
    private static let guessMax: Duration = .seconds(30 * 86_400)

    /// `nil` if there will never be room, because services hold it.
    ///
    /// `held` are the node's tasks, and `capacity` is what it has for them. `queued` starts there first.
    init?(
        for demand: Resources, among held: [TaskRecord], behind queued: TaskRecord? = nil,
        capacity: Resources, at now: WallTime, givesWay: (TaskRecord) -> Bool
    ) {
        var needed = demand
        var blockers: [Blocker] = []
        victimGrace = held.filter(givesWay).map(\.spec.grace).max() ?? .zero
        for record in held where !givesWay(record) {
            let (spec, row) = (record.spec, record.latestAttempt)
            let age = max(row?.started.map { now - $0 } ?? .zero, .zero)
            if let timeout = spec.timeout {
                let setUpTime = max((row?.claimed.map { now - $0 } ?? age) - age, .zero)
                blockers.append(
                    Blocker(
                        task: record.listedID, resources: spec.resources,
                        timeLeft: max(timeout - age, .zero), grace: spec.grace,
                        setUpTime: setUpTime))
            } else if spec.isService {
                needed = needed + spec.resources
            } else {
                let left = RoomForecast.guessMin + min(age / 8, RoomForecast.guessMax)
                blockers.append(
                    Blocker(task: record.listedID, resources: spec.resources, timeLeft: left))
            }
        }
        guard needed.fits(within: capacity) else { return nil }
        blockers.sort { $0.timeLeft > $1.timeLeft }
        /// Those that must end, if the longest ones that leave room stay.
        func inTheWay(_ blockers: [Blocker]) -> ArraySlice<Blocker> {
            var taken = needed
            return blockers.drop {
                taken = taken + $0.resources
                return taken.fits(within: capacity)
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
    /// Whether the task is taken never to give its room back; a rank has that policy for another reason.
    var isService: Bool { restart == .always && timeout == nil && !isPreemptible && ranks == nil }
}
