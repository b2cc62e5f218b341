package import Gossip
import Messaging
package import Model
package import Scheduling
package import Table

/// What has come of the updates of a task, as far as this node knows.
package struct UpdateReport {
    /// What has come of one setting.
    package struct Effect: Hashable, Sendable {
        /// How far an update has got.
        package enum State: Sendable {
            case inEffect
            /// A node has yet to answer.
            case open
            /// The update came too late, or a node has refused it.
            case void
        }

        /// The setting.
        package let setting: TaskUpdates.Setting
        /// How far the update has got.
        package let state: State
        /// The result for the user, in lower case and without a full stop.
        package let message: String
    }

    private let record: TaskRecord
    /// The records of the task, ranks or chunks that nodes hold.
    private let live: [TaskRecord]
    private let membership: Membership
    private let hasMembersLeft: Bool
    /// Whether this node reaches the nodes that can start tasks.
    private let isInTouch: Bool
    private let wall: WallTime

    /// Describes a task at one instant.
    package init(
        _ record: TaskRecord, _ table: TaskTable, _ arrays: TaskArrays, _ membership: Membership,
        isInTouch: Bool, at wall: WallTime
    ) {
        live = ([record] + table.parts(of: record)).filter {
            [.claimed, .running].contains($0.state) && $0.latestAttempt?.isStoringOutputs == false
        }
        hasMembersLeft = arrays.report(record.id)?.status.counts[.queued] ?? 0 > 0
        (self.record, self.membership, self.isInTouch, self.wall) = (
            record, membership, isInTouch, wall
        )
    }

    /// What has come of each setting of an update.
    package func effects(of update: TaskUpdate) -> [Effect] {
        let asked = TaskUpdates(update, after: TaskUpdates(), at: wall)
        return TaskUpdates.Setting.allCases.compactMap { setting in
            guard let value = asked[setting]?.value, let register = record.updates?[setting] else {
                return nil
            }
            var (state, message) = outcome(of: setting, register)
            if register.value != value {
                (state, message) = (.void, "\(register.author) has changed it since: \(message)")
            } else if !isInTouch, state == .inEffect, setting != .timeLimit || live.isEmpty {
                state = .open
                message += ", but the other nodes do not know that yet: this one is cut off"
            }
            return Effect(setting: setting, state: state, message: message)
        }
    }

    private func outcome(of setting: TaskUpdates.Setting, _ register: TaskUpdates.Register)
        -> (Effect.State, String)
    {
        let spec = record.spec
        switch setting {
        case .timeLimit: return timeLimit(register)
        case .priority: return (.inEffect, "the priority is \(spec.priority)")
        case .first where spec.firstSince == nil: return (.inEffect, "it waits for its usual turn")
        case .first:
            let others = "\(spec.submitter ?? "its submitter")'s other tasks of its priority"
            return hasStarted
                ? (.void, "it has started; it goes first if it is queued again")
                : (.inEffect, "it goes ahead of \(others)")
        case .hold: return spec.isHeld ? hold : (.inEffect, "it is released")
        case .parallelMax:
            let limit = spec.array?.parallelMax ?? 0
            let rest = live.count > limit ? "; the \(live.count) that run go on" : ""
            return (
                .inEffect,
                "at most \(counted(limit, noun)) run\(limit == 1 ? "s" : "") at once\(rest)"
            )
        case .cancel: return (.inEffect, "it is canceled")
        }
    }

    private var noun: String { record.spec.array?.chunkSize == 1 ? "member" : "chunk" }

    /// Whether nothing of the task is left to start.
    private var hasStarted: Bool {
        record.spec.array == nil ? ![.queued, .claimed].contains(record.state) : !hasMembersLeft
    }

    private var hold: (Effect.State, String) {
        if let claimed = live.first(where: { $0.state == .claimed && $0.kind.standsForItself }) {
            return (.open, "node \(node(of: claimed)) has claimed it, and may start it")
        }
        if hasStarted {
            return (
                .void, "it has started, and is not stopped; the hold applies if it is queued again"
            )
        }
        let rest = live.filter { $0.kind.standsForItself }.count
        return (
            .inEffect,
            "it is held" + (rest == 0 ? "" : "; \(counted(rest, "running " + noun)) will finish")
        )
    }

    private func timeLimit(_ request: TaskUpdates.Register) -> (Effect.State, String) {
        let wanted = request.timeLimit?.shortText
        let subject = record.spec.array == nil ? "the time limit" : "each member's time limit"
        // A job that times itself does so on rank 0 alone.
        let timed = live.filter { $0.kind.standsForItself || !record.spec.timesItself }
        let refused = timed.filter { $0.timeLimitAnswer?.obstacle != nil }
        let silent = timed.filter {
            $0.timeLimitAnswer.map { !$0.isConfirmed || $0.stamp < request.stamp } ?? true
        }
        if let part = silent.first {
            return (
                .open,
                "node \(node(of: part)) has not confirmed the new time limit; the former one "
                    + "applies until it does"
            )
        }
        if let part = refused.first, let obstacle = part.timeLimitAnswer?.obstacle {
            let scope =
                record.spec.array == nil
                ? "the time limit"
                : "for \(counted(refused.count, "running " + noun)), the time limit"
            return (
                .void,
                "\(scope) stays at \(part.spec.timeLimit?.shortText ?? "none"): "
                    + text(of: obstacle, on: node(of: part))
            )
        }
        guard record.spec.timeLimit == request.timeLimit else {
            return (.void, "it ended before its node had the new time limit")
        }
        guard let limit = request.timeLimit, let wanted else {
            return (.inEffect, "it has no time limit")
        }
        let age = record.state == .running ? record.latestAttempt?.started.map { wall - $0 } : nil
        let left = age.flatMap { $0 < limit ? "; \((limit - $0).shortText) left" : nil } ?? ""
        return (.inEffect, "\(subject) is \(wanted)\(left)")
    }

    private func text(of obstacle: TimeLimitAnswer.Obstacle, on node: String) -> String {
        switch obstacle {
        case .stopping: "node \(node) is already stopping it"
        case .olderTimer:
            "it started before node \(node) was upgraded, and its own timer cannot be changed"
        case .keptRoom(let task):
            "node \(node) keeps room for task \(task.shortText), which would start later; try again "
                + "when that has started, or ask an admin"
        }
    }

    private func node(of part: TaskRecord) -> String {
        part.latestAttempt.map { membership.displayName(of: $0.node) } ?? ""
    }
}
