/// An array's progress.
package struct ArrayProgressView: Codable, Hashable, Sendable {
    /// The number of array members.
    package var members: Int
    /// The number of chunks.
    package var chunks: Int
    /// How many array members are in each state; every state has a key, and the sum is `members`.
    package var counts: [String: Int]
    /// The indices of failed or lost array members, as ranges; only in single-task replies.
    package var failedIndices: String?
    /// The nodes and GPUs where members failed, as text, if they differ; only in single-task replies.
    package var failedOn: String?
    /// The GPU use of the chunk with the highest peak of memory, once the array has ended.
    package var gpuPeak: GPUUsageView?
    /// Why no more chunks start, if the array was stopped before its last one.
    package var stopReason: String?
    /// For a retry, the earlier arrays whose successful results it reuses, oldest first.
    package var retryOf: [String]?
    /// For a retry, how many of the original array's members are neither complete nor retried.
    package var omittedMembers: Int?

    enum CodingKeys: String, CodingKey {
        case members, chunks, counts
        case failedIndices = "failed_indices"
        case failedOn = "failed_on"
        case gpuPeak = "gpu_peak"
        case stopReason = "stop_reason"
        case retryOf = "retry_of"
        case omittedMembers = "omitted_members"
    }

    package init(
        members: Int, chunks: Int, counts: [String: Int], failedIndices: String? = nil,
        stopReason: String? = nil
    ) {
        self.members = members
        self.chunks = chunks
        self.counts = counts
        self.failedIndices = failedIndices
        self.stopReason = stopReason
    }

    /// How many members have ended, in any way.
    package var endedCount: Int { RunState.finished.reduce(0) { $0 &+ counts[$1] } }
}

/// An array member's place in its array.
package struct MemberView: Codable, Hashable, Sendable {
    /// The array's ID.
    package var array: String
    /// The array member's index.
    package var index: UInt32
    /// The number of the array member's chunk, from 0.
    package var chunk: Int
    /// The array member's input text; absent if it has none, or no reachable node stores it.
    package var entry: String?

    package init(array: String, index: UInt32, chunk: Int, entry: String? = nil) {
        self.array = array
        self.index = index
        self.chunk = chunk
        self.entry = entry
    }
}

/// How an array member ended, as reported in the array's log stream.
package struct MemberEndView: Codable, Hashable, Sendable {
    /// `complete`, `failed`, `canceled` or `lost`.
    package var state: RunState
    /// The array member's exit code, if any.
    package var exitCode: Int32?
    /// Details on why the array member ended, if any.
    package var reason: String
    /// `reason` in machine-readable form; absent if `reason` is empty.
    package var causes: [TaskCause]?

    enum CodingKeys: String, CodingKey {
        case state, reason, causes
        case exitCode = "exit_code"
    }

    package init(state: RunState, exitCode: Int32?, reason: String) {
        self.state = state
        self.exitCode = exitCode
        self.reason = reason
        causes = TaskCause.all(in: reason, exitCode: exitCode)
    }
}

/// A chunk that has ended.
package struct ChunkView: Codable, Hashable, Sendable {
    /// The chunk's number, from 0.
    package var number: Int
    /// The indices of the chunk's array members, as ranges.
    package var indices: String
    /// `complete`, `failed`, `canceled` or `lost`.
    package var state: RunState
    /// The indices of the array members that failed or were lost, as ranges.
    package var failedIndices: String?
    /// The container's exit code, if any.
    package var exitCode: Int32?
    /// Details on why the chunk ended, if any.
    package var reason = ""
    /// The node that ran the chunk, by name.
    package var node: String?
    /// The chunk's stored outputs.
    package var outputs: OutputsView?
    /// Whether the results were fetched or removed; absent until then.
    package var results: ResultsView?
    /// False if the log is known to be empty, so clients can skip requesting it.
    package var hasOutput = true
    /// The last attempt's number; absent for a first attempt.
    package var attempt: Int?

    enum CodingKeys: String, CodingKey {
        case number, indices, state, reason, node, outputs, attempt, results
        case failedIndices = "failed_indices"
        case exitCode = "exit_code"
        case hasOutput = "has_output"
    }

    package init(number: Int, indices: String, state: RunState) {
        self.number = number
        self.indices = indices
        self.state = state
    }
}

/// One line of the reply to `GET /v1/tasks/{id}/chunks`.
package struct ChunkFrame: Codable, Hashable, Sendable {
    /// A chunk that has ended.
    package var chunk: ChunkView?
    /// How many of the array's members are in each state.
    package var progress: ArrayProgressView?
    /// What the array waits for; sent with `progress`.
    package var waitsFor: String?
    /// The array's final state; only in the last frame.
    package var end: TaskView?

    enum CodingKeys: String, CodingKey {
        case chunk, progress, end
        case waitsFor = "waits_for"
    }

    package init(
        chunk: ChunkView? = nil, progress: ArrayProgressView? = nil, waitsFor: String? = nil,
        end: TaskView? = nil
    ) {
        self.chunk = chunk
        self.progress = progress
        self.waitsFor = waitsFor
        self.end = end
    }
}
