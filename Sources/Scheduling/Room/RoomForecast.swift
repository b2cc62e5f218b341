import Model
import Table

/// Says when a node that takes nothing new will have room for a task, going by the table.
///
/// Source: the "shadow time" of EASY backfill (Lifka, JSSPP 1995), with guesses where tasks have no timeout.
package struct RoomForecast {
    private struct Blocker {
        let resources: Resources
        /// Until its timeout, or a guess.
        let timeLeft: Duration
        /// Its grace period; `nil` if it has no timeout.
        let grace: Duration?
    }

    /// A guess, to compare nodes by.
    let estimate: Duration
    /// After this time the room is free; `nil` if a task without a timeout is in the way.
    package let limit: Duration?
    /// For how long tasks with a timeout may block the room, even if all others end now.
    let blockedTime: Duration

    /// What a task without a timeout is taken to have left, beside an eighth of its age.
    ///
    /// So a node with fewer such tasks is better, unless they are very old.
    private static let guessMin: Duration = .seconds(600)

    /// `nil` if there will never be room, because services hold it.
    ///
    /// `held` are the node's tasks, and `capacity` is what it has for them.
    init?(
        for demand: Resources, priority: Int32, among held: [TaskRecord], capacity: Resources,
        at now: WallTime
    ) {
        var needed = demand
        var blockers: [Blocker] = []
        for record in held where !record.spec.isPreemptible || record.spec.priority >= priority {
            let spec = record.spec
            let age = max(record.latestAttempt?.started.map { now - $0 } ?? .zero, .zero)
            if let timeout = spec.timeout {
                let left = max(timeout - age, .zero)
                blockers.append(
                    Blocker(resources: spec.resources, timeLeft: left, grace: spec.grace))
            } else if spec.isService {
                needed = needed + spec.resources
            } else {
                let left = RoomForecast.guessMin + age / 8
                blockers.append(Blocker(resources: spec.resources, timeLeft: left, grace: nil))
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
        limit = guesses.isEmpty ? ends.max() ?? .zero : nil
        blockedTime = inTheWay(blockers.filter { $0.grace != nil }).first?.timeLeft ?? .zero
    }
}

extension TaskSpec {
    /// Whether the task is taken never to give its room back; a rank has that policy for another reason.
    var isService: Bool { restart == .always && timeout == nil && !isPreemptible && ranks == nil }
}
