package import Model

/// All that one node knows about the progress of an array.
package struct ArrayStatus: Hashable, Sendable {
    /// How many members are in each state; they add up to the array's size.
    ///
    /// A chunk that a node holds counts as one running member, and its others as queued.
    package var counts: [TaskState: Int]
    /// Why no more chunks start, if the array was stopped before its last one.
    package var stopReason: String?
}

/// Names a chunk of an array.
package struct ChunkID: Hashable, Sendable {
    /// The array.
    package var array: TaskID
    /// The chunk's number in it, from 0.
    package var number: Int

    /// Names a chunk.
    package init(array: TaskID, number: Int) {
        self.array = array
        self.number = number
    }
}

/// What one of a task's dependencies has come to.
package struct DependencyStatus: Hashable, Sendable {
    /// The dependency.
    package var dependency: Dependency
    /// The parent's state; `nil` when this node does not know the parent.
    package var parentState: TaskState?
    /// Whether the parent's committed outcome lets the task start.
    package var isMet: Bool
    /// The parent's name, if it has one.
    package var parentName: String?
    /// The parent's command; `nil` when this node does not know the parent.
    package var parentCommand: [String]?
}
