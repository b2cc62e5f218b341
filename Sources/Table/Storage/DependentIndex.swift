import Model

/// Maps each parent task to its unfinished dependents, so that it is not collected before they end.
///
/// It also keeps an array from being collected while a retry of that array is in the table.
struct DependentIndex: Sendable {
    private var dependents: [TaskID: Set<TaskID>] = [:]
    private var retries: [TaskID: Set<TaskID>] = [:]
    /// Parents that are due for collection but still needed; they have no timer meanwhile.
    private var held: Set<TaskID> = []

    /// Indexes an open task under each task that it depends on.
    mutating func insert(_ task: TaskID, dependingOn dependencies: [Dependency]) {
        for dependency in dependencies { dependents[dependency.parent, default: []].insert(task) }
    }

    /// Forgets the dependencies of a closed or removed task.
    ///
    /// - Returns: The parents whose deferred collection can now proceed.
    mutating func remove(_ task: TaskID, dependingOn dependencies: [Dependency]) -> [TaskID] {
        dependencies.map(\.parent).filter { parent in
            guard dependents[parent]?.remove(task) != nil, dependents[parent]?.isEmpty == true
            else { return false }
            dependents[parent] = nil
            return release(parent)
        }
    }

    /// Records that `retry` needs the earlier arrays that it continues.
    mutating func insert(_ retry: TaskID, continuing arrays: [RetriedArray]) {
        for array in arrays { retries[array.id, default: []].insert(retry) }
    }

    /// Removes the task `retry` from the index, so that it no longer blocks the collection of the
    /// arrays that it retries.
    ///
    /// - Returns: The arrays whose deferred collection can now proceed.
    mutating func remove(_ retry: TaskID, continuing arrays: [RetriedArray]) -> [TaskID] {
        arrays.map(\.id).filter { array in
            guard retries[array]?.remove(retry) != nil, retries[array]?.isEmpty == true
            else { return false }
            retries[array] = nil
            return release(array)
        }
    }

    /// Defers a parent's collection if a task needs it; returns whether it was deferred.
    mutating func hold(_ parent: TaskID) -> Bool {
        guard isNeeded(parent) || retries[parent] != nil else { return false }
        held.insert(parent)
        return true
    }

    func isNeeded(_ parent: TaskID) -> Bool { dependents[parent] != nil }

    /// The open tasks that depend on a parent, in rising order.
    func tasks(dependingOn parent: TaskID) -> [TaskID] { dependents[parent]?.sorted() ?? [] }

    private mutating func release(_ parent: TaskID) -> Bool {
        !isNeeded(parent) && retries[parent] == nil && held.remove(parent) != nil
    }
}
