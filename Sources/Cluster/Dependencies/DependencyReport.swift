import Model

/// Tells users what a task's dependencies have come to.
struct DependencyReport {
    /// How many parents a sentence names.
    private static let namesMax = 4

    let record: TaskRecord
    let gate: StartGate
    let arrays: TaskArrays
    let table: TableReplica

    /// Adds the dependencies to a status, and those that the task waits for.
    func complete(_ status: inout TaskStatus) {
        guard !record.spec.dependencies.isEmpty else { return }
        status.dependencies = statuses
        guard let obstacle else { return }
        status.waitsFor = status.waitsFor.map { "\(obstacle); \($0)" } ?? obstacle
    }

    private var statuses: [DependencyStatus] {
        let wasMet = record.latestAttempt != nil || gate.verdict(of: record) == .met
        return record.spec.dependencies.map { dependency in
            let parent = table.record(dependency.parent)
            let isMet = parent?.outcome.map { dependency.condition.isMet(by: $0.kind) }
            return DependencyStatus(
                dependency: dependency, parentState: parent.map(arrays.state),
                isMet: isMet ?? wasMet)
        }
    }

    /// Which parents keep a queued task from starting; `nil` when none does.
    var obstacle: String? {
        guard record.state == .queued, !record.isCancelRequested else { return nil }
        switch gate.verdict(of: record) {
        case .met: return nil
        case .never(let outcome): return "\(outcome.reason); the task is about to be canceled"
        case .parentCollected(let outcome): return outcome.reason
        case .waiting: break
        }
        let task = record.spec.owningArray ?? record.id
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
        if parent?.outcome != nil { return "for the results of array \(dependency.parent)" }
        let verb =
            switch dependency.condition {
            case .success: "succeed"
            case .any: "end"
            case .failure: "fail"
            }
        return "for task \(dependency.parent) to \(verb)"
            + (parent == nil ? " (not known on this node yet)" : "")
    }
}
