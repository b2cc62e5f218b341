package import Messaging
package import Model
package import Table

/// An array's progress, as reported to clients.
package struct ArrayReport {
    /// This node's state of the array.
    package let array: TrackedArray

    init(_ array: TrackedArray) {
        self.array = array
    }

    /// The number of array members in each state, and why the array was stopped.
    package var status: ArrayStatus {
        ArrayStatus(counts: array.progress.counts(rest: restState), stopReason: array.stopReason)
    }

    /// Whether the array's close and all its results are on this node.
    package var hasEnded: Bool { array.hasEnded }

    /// The chunks that have run, and whose results are on this node.
    package var endedChunks: [ClosedRange<Int>] {
        array.progress.readable.ranges.map(ClosedRange.init)
    }

    /// The first chunk from `number` on that is closed or has a record in the task table.
    package func firstBegunChunk(from number: Int) -> Int? {
        array.progress.begun.first(from: number)
    }

    /// The members in the given states.
    package func members(in states: Set<TaskState>) -> MemberIndices {
        array.progress.members(in: states, rest: restState)
    }

    /// The state of every array member.
    package var memberStates: MemberStates {
        MemberStates(progress: array.progress, rest: restState)
    }

    /// Why no further chunk can start, regardless of free capacity; `nil` if one can.
    package var obstacle: String? {
        guard array.outcome == nil else { return nil }
        if let reason = array.stopReason { return "\(reason); no more members will start" }
        guard array.progress.requeued.isEmpty else { return nil }
        return array.hasUnbegunChunks ? parallelLimit : "all members have started"
    }

    /// The first requeued chunk, which best shows why nodes do not run the array.
    package var requeuedChunk: ChunkID? {
        guard array.outcome == nil, let number = array.progress.requeued.first else { return nil }
        return ChunkID(array: array.names.array, number: number)
    }

    /// The first chunk that is not closed, while the array is open.
    package var lowestOpenChunk: ChunkID? {
        guard array.outcome == nil else { return nil }
        return ChunkID(
            array: array.names.array, number: array.progress.closed.firstMissing(from: 0))
    }

    /// The wait reason of the members that `--max-parallel` holds back.
    package var limitWait: WaitReason? {
        guard array.outcome == nil, !array.isStopped else { return nil }
        return parallelLimit.map { WaitReason(.arrayLimit, $0) }
    }

    /// The state of the members whose chunks have not begun.
    private var restState: TaskState { array.isOver ? .canceled : .queued }

    private var parallelLimit: String? {
        let progress = array.progress
        guard array.hasUnbegunChunks, progress.begun.firstMissing(from: 0) >= progress.throttleEnd
        else { return nil }
        return "--max-parallel \(progress.throttle) is reached; more members start when "
            + "running ones end"
    }
}

/// All that one node knows about the progress of an array.
package struct ArrayStatus: Hashable, Sendable {
    /// How many array members are in each state; the counts add up to the array's size.
    ///
    /// In a chunk that a node holds, one member counts as running and the rest as queued.
    package var counts: [TaskState: Int]
    /// Why no more chunks start, if the array was stopped before its last chunk.
    package var stopReason: String?
}
