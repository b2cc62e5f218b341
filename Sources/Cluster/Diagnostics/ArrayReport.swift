import Model

/// Tells clients how far an array has come.
struct ArrayReport {
    private let array: TrackedArray

    init(_ array: TrackedArray) {
        self.array = array
    }

    /// The counts of members, and why the array was stopped.
    var status: ArrayStatus {
        ArrayStatus(counts: array.progress.counts(rest: restState), stopReason: array.stopReason)
    }

    /// Whether the array's close and all its results are on this node.
    var hasEnded: Bool { array.hasEnded }

    /// The chunks that have run, and whose results are on this node.
    var endedChunks: [ClosedRange<Int>] { array.progress.readable.ranges.map(ClosedRange.init) }

    /// The first chunk from this one on that is closed or has a row.
    func firstBegunChunk(from number: Int) -> Int? { array.progress.begun.first(from: number) }

    /// The members in some states.
    func members(in states: Set<TaskState>) -> MemberIndices {
        array.progress.members(in: states, rest: restState)
    }

    /// The state of every member.
    var memberStates: MemberStates { MemberStates(progress: array.progress, rest: restState) }

    /// Why no node starts another chunk, whatever room it has; `nil` when one may.
    var obstacle: String? {
        guard array.outcome == nil else { return nil }
        if let reason = array.stopReason { return "\(reason); no more members will start" }
        guard array.progress.requeued.isEmpty else { return nil }
        return array.hasUnbegunChunks ? parallelLimit : "all members have started"
    }

    /// The chunk that best shows why nodes do not run the array: one that they have given back.
    var requeuedChunk: ChunkID? {
        guard array.outcome == nil, let number = array.progress.requeued.first else { return nil }
        return ChunkID(array: array.names.array, number: number)
    }

    /// The first chunk that is not closed, while the array is open.
    var lowestOpenChunk: ChunkID? {
        guard array.outcome == nil else { return nil }
        return ChunkID(
            array: array.names.array, number: array.progress.closed.firstMissing(from: 0))
    }

    /// The wait of the members that `--max-parallel` holds back.
    var limitWait: WaitReason? {
        guard array.outcome == nil, !array.isStopped else { return nil }
        return parallelLimit.map { WaitReason(.arrayLimit, $0) }
    }

    /// Completes the status of the array's record, or of one of its chunks.
    ///
    /// `row` gives the status of a chunk's row: the array shows why its lowest open one did not start.
    func complete(_ task: inout TaskStatus, row: (ChunkID) -> TaskStatus?) {
        if let chunk = task.spec.chunk { return complete(chunk: &task, number: chunk.number) }
        task.array = status
        task.started = array.started
        task.isUnconfirmed = array.outcome != nil && !array.hasEnded
        if array.isRunning { task.state = .running }
        if let chunk = lowestOpenChunk.flatMap(row), !chunk.state.isTerminal, chunk.started == nil {
            let last = chunk.attempts.last { $0.phase.isTerminal }
            task.reason = last.flatMap { $0.started == nil ? $0.reason : nil } ?? ""
        }
    }

    private func complete(chunk task: inout TaskStatus, number: Int) {
        task.isCancelRequested = array.isCanceled
        if array.progress.unreadable.contains(number) { task.isUnconfirmed = !array.hasEnded }
        guard task.state == .queued, array.isOver else { return }
        task.state = .canceled
        task.waitsFor = nil
        task.reason = array.stopReason ?? ""
    }

    /// The state of the members whose chunks have not begun.
    private var restState: TaskState { array.isOver ? .canceled : .queued }

    private var parallelLimit: String? {
        let progress = array.progress
        guard array.hasUnbegunChunks, progress.begun.firstMissing(from: 0) >= progress.gateEnd
        else { return nil }
        return "--max-parallel \(progress.spec.parallelMax) is reached; more members start when "
            + "running ones end"
    }
}
