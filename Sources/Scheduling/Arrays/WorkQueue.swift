import Model

/// A FIFO queue of tasks without duplicates.
struct WorkQueue: Sendable {
    private var front: [TaskID] = []
    private var back: [TaskID] = []
    private var members: Set<TaskID> = []

    var isEmpty: Bool { members.isEmpty }

    /// Adds a task at the end, unless it waits already.
    mutating func append(_ task: TaskID) {
        if members.insert(task).inserted { back.append(task) }
    }

    /// Takes out the task that has waited longest.
    mutating func popFirst() -> TaskID? {
        if front.isEmpty {
            swap(&front, &back)
            front.reverse()
        }
        return front.popLast().flatMap { members.remove($0) }
    }
}
