package import Messaging
package import Model
package import Table

/// Reports the status of a task's dependencies and start time to users.
package struct DependencyReport {
    /// The most parents that a wait reason names.
    private static let namesMax = 4

    let record: TaskRecord
    let gate: StartGate
    let arrays: TaskArrays
    let table: TaskTable
    /// Why the task's schedule holds it back, if it does.
    let scheduleObstacle: String?
    /// How this node's clock differs from its peers', if that stops it from starting timed tasks.
    let clockProblem: String?
    /// This node's time of day; `nil` to omit the remaining time from the report.
    let wallTime: WallTime?

    /// Creates the report for one task.
    package init(
        record: TaskRecord, gate: StartGate, arrays: TaskArrays, table: TaskTable,
        scheduleObstacle: String?, clockProblem: String?, wallTime: WallTime?
    ) {
        (self.record, self.gate, self.arrays, self.table) = (record, gate, arrays, table)
        (self.scheduleObstacle, self.clockProblem) = (scheduleObstacle, clockProblem)
        self.wallTime = wallTime
    }

    /// The status of each dependency.
    package var statuses: [DependencyStatus] {
        let wasMet = record.latestAttempt != nil || gate.verdict(of: record) == .met
        return record.spec.dependencies.map { dependency in
            let parent = table.record(dependency.parent)
            let isMet =
                dependency.condition == .start
                ? parent.map { ParentProgress(parent: $0, table: table).hasStarted }
                : parent?.outcome.map { dependency.condition.isMet(by: $0.kind) }
            return DependencyStatus(
                dependency: dependency, parentState: parent.map(arrays.state),
                isMet: isMet ?? wasMet)
        }
    }

    /// Which start time, parents and hold keep a queued task from starting; `nil` when none does.
    package var wait: WaitReason? {
        guard record.state == .queued, !record.isCancelRequested else { return nil }
        if let scheduleObstacle { return WaitReason(.schedule, scheduleObstacle) }
        let parents = WaitReason(allOf: [awaitedParents.map { WaitReason(.parents, $0) }, hold])
        guard let time = gate.delays.awaitedTime(of: record) else { return parents }
        let start = WaitReason(
            .startTime, "the task waits until \(time.secondsText)",
            timeLeft: wallTime.map { max(time - $0, .zero) })
        let clock = clockProblem.map {
            WaitReason(.startTime, $0, remedy: "synchronize the nodes' clocks")
        }
        return WaitReason(allOf: [start, parents, clock])
    }

    private var hold: WaitReason? {
        guard record.spec.isHeld else { return nil }
        let author = record.updates?[.hold].map { " by \($0.author)" } ?? ""
        return WaitReason(
            .held, "the task is held\(author)",
            remedy: "run: client update \(record.listedID.shortText) --release")
    }

    private var awaitedParents: String? {
        switch gate.verdict(of: record) {
        case .met: return nil
        case .never(let outcome):
            return "\(outcome.reason.message); the task is about to be canceled"
        case .parentCollected(let outcome): return outcome.reason.message
        case .waiting: break
        }
        let task = record.listedID
        var seen: Set<TaskID> = []
        let awaited = record.spec.dependencies.filter {
            gate.awaits(task, parent: $0.parent) && seen.insert($0.parent).inserted
        }
        guard !awaited.isEmpty else { return nil }
        var list = awaited.prefix(DependencyReport.namesMax).map(wait).joined(separator: ", ")
        if awaited.count > DependencyReport.namesMax {
            list += ", and for \(awaited.count - DependencyReport.namesMax) more tasks"
        }
        return "the task waits \(list)"
    }

    private func wait(for dependency: Dependency) -> String {
        let parent = table.record(dependency.parent)
        let name = "\(dependency.parent)" + (parent?.spec.name.map { " (\($0))" } ?? "")
        if parent?.outcome != nil { return "for the results of array \(name)" }
        let verb =
            switch dependency.condition {
            case .success: "succeed"
            case .any, .member: "end"
            case .start: "start"
            case .failure: "fail"
            }
        return "for task \(name) to \(verb)"
            + (parent == nil ? " (not known on this node yet)" : "")
    }
}

extension WallTime {
    /// The time as RFC 3339 in UTC, without its milliseconds.
    fileprivate var secondsText: String { description.dropLast(5) + "Z" }
}

/// The status of one of a task's dependencies.
package struct DependencyStatus: Hashable, Sendable {
    /// The dependency.
    package var dependency: Dependency
    /// The parent's state; `nil` when this node does not know the parent.
    package var parentState: TaskState?
    /// Whether the parent's committed outcome lets the task start.
    package var isMet: Bool
}
