package import Cluster
package import Model

/// The outcomes that the lock has committed for one array's chunks, and the array's state as
/// derived from them.
package struct ArrayLedger: Sendable {
    /// The array's spec.
    package let spec: ArraySpec
    /// The committed close of each chunk that has one.
    package private(set) var closes: [Int: TaskOutcome] = [:]
    /// How many array members ended in each state: complete, failed or lost.
    package private(set) var endedCounts: [TaskState: Int] = [:]
    /// The numbers of the chunks that were closed as complete, failed or lost.
    private var finished: [Int] = []

    /// Makes a ledger in which none of the array's chunks is closed yet.
    package init(_ spec: ArraySpec) {
        self.spec = spec
    }

    /// Records the lock's close of a chunk.
    package mutating func closed(_ number: Int, _ outcome: TaskOutcome) {
        closes[number] = outcome
        guard outcome.kind != .canceled else { return }
        finished.append(number)
        for state in states(ofChunk: number) { endedCounts[state, default: 0] += 1 }
    }

    // MARK: Queries

    /// A copy of the ledger that omits the array members that were canceled too late to affect the
    /// array's outcome.
    ///
    /// All other chunks are kept, so the checks still notice if that outcome ignores a chunk.
    package func settled(by cancels: FinalCancels?) -> ArrayLedger {
        guard let cancels else { return self }
        var ledger = ArrayLedger(spec)
        for (number, outcome) in closes.sorted(by: { $0.key < $1.key }) {
            if case .memberCanceled = outcome.reason.cause, cancels.excludes(number) { continue }
            ledger.closed(number, outcome)
        }
        return ledger
    }

    /// The indices of a chunk's members.
    package func indices(ofChunk number: Int) -> [UInt32] {
        let end = min((number + 1) * spec.chunkSize, spec.indices.count)
        return (number * spec.chunkSize..<end).map { spec.indices[$0] }
    }

    /// Whether fewer than `parallelMax` chunks below this one are unfinished.
    package func isInWindow(_ number: Int, parallelMax: Int? = nil) -> Bool {
        number - finished.count { $0 < number } < parallelMax ?? spec.parallelMax
    }

    /// The chunks that are complete, have failed or were lost, in rising order.
    package var finishedChunks: [Int] { finished.sorted() }

    /// Whether every chunk has run to its end.
    package var isFinished: Bool { finished.count == spec.chunkCount }

    /// How many array members have failed or were lost.
    package var failureCount: Int { (endedCounts[.failed] ?? 0) + (endedCounts[.lost] ?? 0) }

    /// How many array members the failed chunks contain, including members that succeeded.
    package var failedChunkMemberCount: Int {
        finished.reduce(0) { $0 + (closes[$1]?.kind == .failed ? size(ofChunk: $1) : 0) }
    }

    /// Whether enough members have failed to stop the array.
    package var hasTooManyFailures: Bool { failureCount >= spec.failuresMax }

    /// How many members are in each state once the array has ended.
    package var finalCounts: [TaskState: Int] {
        var counts = endedCounts
        counts[.canceled] = spec.indices.count - endedCounts.values.reduce(0, +)
        return counts.filter { $0.value > 0 }
    }

    /// The indices of the array members that have failed or were lost.
    package var failedIndices: MemberIndices {
        MemberIndices(
            rising: finishedChunks.filter { closes[$0]?.kind != .complete }.flatMap { number in
                zip(indices(ofChunk: number), states(ofChunk: number))
                    .filter { $0.1 != .complete }.map(\.0)
            })
    }

    /// The outcomes, in chunk order, of the chunks in which a member succeeded; those chunks' files
    /// are the array's outputs.
    var closesWithCompleteMembers: [TaskOutcome] {
        finishedChunks.filter { states(ofChunk: $0).contains(.complete) }.compactMap { closes[$0] }
    }

    /// Why this outcome is impossible for the array; `nil` if it is possible.
    package func objection(to kind: TaskOutcome.Kind, isCancelDue: Bool) -> String? {
        switch kind {
        case .complete where endedCounts[.complete] != spec.indices.count:
            "only \(endedCounts[.complete] ?? 0) of its \(spec.indices.count) members are complete"
        case .failed where failureCount == 0: "no member has failed"
        case .failed where !isFinished && !hasTooManyFailures:
            "only \(finished.count) of its \(spec.chunkCount) chunks have ended"
        case .canceled where !isCancelDue: "no client canceled it"
        case .lost: "an array is never lost"
        default: nil
        }
    }

    /// Whether all open chunks are beyond the `parallelMax` window, so no node can start one.
    package var isSealed: Bool {
        let firstOpen = (0..<spec.chunkCount).first { closes[$0] == nil }
        return firstOpen.map { !isInWindow($0) } ?? true
    }

    private func size(ofChunk number: Int) -> Int {
        min(spec.chunkSize, spec.indices.count - number * spec.chunkSize)
    }

    private func states(ofChunk number: Int) -> [TaskState] {
        guard let outcome = closes[number] else { return [] }
        let size = size(ofChunk: number)
        guard outcome.kind == .failed, let failed = outcome.storedOutputs.failedMembers else {
            return Array(repeating: outcome.kind.shownState, count: size)
        }
        return (0..<size).map { failed.contains($0) ? .failed : .complete }
    }
}

extension TaskOutcome {
    /// The attempt's outputs as the lock recorded them when it closed the task.
    ///
    /// The checkpoint is omitted, since nodes show it separately.
    var storedOutputs: AttemptOutputs {
        var outputs = reason.outputs
        outputs.checkpoint = nil
        return outputs
    }
}

extension TaskOutcome.Kind {
    /// The task state that corresponds to this outcome.
    var shownState: TaskState {
        switch self {
        case .complete: .complete
        case .failed: .failed
        case .canceled: .canceled
        case .lost: .lost
        }
    }
}
