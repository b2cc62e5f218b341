import Model

/// Which tasks without a close depend on each parent, and which parents are kept only for them.
struct DependentIndex: Sendable {
    private var dependents: [TaskID: Set<TaskID>] = [:]
    /// Parents that are due for collection; they have no timer meanwhile.
    private var held: Set<TaskID> = []

    /// Adds an open task.
    mutating func insert(_ task: TaskID, dependingOn dependencies: [Dependency]) {
        for dependency in dependencies { dependents[dependency.parent, default: []].insert(task) }
    }

    /// Forgets a task that has a close or is gone.
    ///
    /// - Returns: The parents that were held, and that no other task needs.
    mutating func remove(_ task: TaskID, dependingOn dependencies: [Dependency]) -> [TaskID] {
        dependencies.map(\.parent).filter { parent in
            guard dependents[parent]?.remove(task) != nil, dependents[parent]?.isEmpty == true
            else { return false }
            dependents[parent] = nil
            return held.remove(parent) != nil
        }
    }

    /// Holds a parent that is due if a task needs it; returns whether one does.
    mutating func hold(_ parent: TaskID) -> Bool {
        guard isNeeded(parent) else { return false }
        held.insert(parent)
        return true
    }

    func isNeeded(_ parent: TaskID) -> Bool { dependents[parent] != nil }

    /// The open tasks that depend on a parent, in rising order.
    func tasks(dependingOn parent: TaskID) -> [TaskID] { dependents[parent]?.sorted() ?? [] }
}
