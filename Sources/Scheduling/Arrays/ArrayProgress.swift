import Model
import Table

/// What one node knows about the chunks of an array, and which of them may start.
///
/// It combines the array's summary, its result pages and the chunks' rows. Committed closes only
/// accumulate, so a node that is behind starts a chunk late, never wrongly.
package struct ArrayProgress: Sendable {
    /// The members of one chunk that did not succeed.
    private struct Failure: Sendable {
        var isLost: Bool
        /// The failed array members; `nil` if all of the chunk's members failed.
        var members: MemberBitmap?
        var count: Int
        /// A lower bound on the failed members: 1 until the chunk's outcome arrives.
        var certainCount: Int
    }

    let spec: ArraySpec
    /// The chunks with a committed close.
    private(set) var closed = NumberSet()
    /// The closed chunks, except those closed because the array was stopped.
    private(set) var finished = NumberSet()
    /// The chunks that are closed or have a record in the task table.
    private(set) var begun = NumberSet()
    /// The closed chunks that ran, and whose result is on this node.
    private(set) var readable = NumberSet()
    /// The finished chunks whose result is not on this node.
    package private(set) var unreadable = NumberSet()
    /// The unclosed chunks that were claimed before and are queued again.
    private(set) var requeued = NumberSet()
    private var claimed = NumberSet()
    private var running = NumberSet()
    /// The finished chunks that did not succeed.
    private var failed = NumberSet()
    private var failures: [Int: Failure] = [:]
    private(set) var failedMemberCount = 0
    private(set) var lostMemberCount = 0
    /// The chunks that count as failed because their array member was canceled individually.
    private(set) var canceled = NumberSet()
    /// The array members that count as individually canceled, as listed in the array's close.
    private var finalCancels: FinalCancels?
    /// A lower bound on the number of failed or lost array members.
    private(set) var certainFailureCount = 0
    /// No chunk from this number on can have started on any node, whatever was updated.
    private(set) var gateEnd: Int
    /// The `--max-parallel` in force.
    private(set) var throttle: Int
    /// Only chunks numbered below this may start, so at most `throttle` are unfinished.
    private(set) var throttleEnd: Int

    /// Starts from no chunks; `spec.parallelMax` is the most that the throttle can be.
    init(_ spec: ArraySpec) {
        self.spec = spec
        gateEnd = min(spec.parallelMax, spec.chunkCount)
        (throttle, throttleEnd) = (spec.parallelMax, gateEnd)
    }

    // MARK: Changes

    /// Sets how many chunks may run at once; returns whether that has changed.
    mutating func throttle(to count: Int) -> Bool {
        let count = min(count, spec.parallelMax)
        guard count != throttle else { return false }
        (throttle, throttleEnd) = (count, end(from: 0, past: count))
        return true
    }

    /// Records committed closes; returns whether any is new.
    @discardableResult
    mutating func close(_ chunks: Range<Int>, as end: ChunkEnd) -> Bool {
        guard end == .failed, let start = finalCancels?.start, chunks.upperBound > start else {
            return count(chunks, as: end)
        }
        // The array never reached chunks from `start` on, so count them as stopped, not failed.
        // `settle` has already counted those that were really canceled.
        let isNew = count(max(chunks.lowerBound, start)..<chunks.upperBound, as: .stopped)
        return count(min(chunks.lowerBound, start)..<start, as: end) || isNew
    }

    /// Marks the array members in `cancels` as canceled, and undoes cancels that came too late.
    mutating func settle(_ cancels: FinalCancels) {
        guard finalCancels == nil else { return }
        for number in failed.ranges.joined() where cancels.excludes(number) {
            setFailure(nil, of: number)
            finished.remove(number)
            readable.remove(number)
            unreadable.remove(number)
            canceled.remove(number)
        }
        for number in cancels.chunks.joined() { read(.canceledMember, of: number) }
        finalCancels = cancels
    }

    private mutating func count(_ chunks: Range<Int>, as end: ChunkEnd) -> Bool {
        let chunks = chunks.clamped(to: 0..<spec.chunkCount)
        let isNew = !closed.insert(chunks).isEmpty
        if isNew {
            begun.insert(chunks)
            forgetRows(chunks)
        }
        guard end != .stopped else { return isNew }
        // A chunk that was given up as lost may turn out to be complete.
        let corrected = end == .complete ? failed.parts(of: chunks) : []
        for number in corrected.joined() { setFailure(nil, of: number) }
        let added = finished.insert(chunks)
        for range in added {
            for gap in readable.gaps(in: range) { unreadable.insert(gap) }
            for number in end == .complete ? 0..<0 : range {
                let failure = Failure(
                    isLost: end == .lost, count: size(of: number), certainCount: 1)
                setFailure(failure, of: number)
            }
        }
        func advanced(_ gate: Int) -> Int {
            self.end(from: gate, past: added.reduce(0) { $0 + $1.clamped(to: 0..<gate).count })
        }
        (gateEnd, throttleEnd) = (advanced(gateEnd), advanced(throttleEnd))
        return !added.isEmpty || !corrected.isEmpty
    }

    /// Records the committed outcome of a chunk that ran; returns whether it is new.
    @discardableResult
    mutating func read(_ outcome: TaskOutcome, of number: Int) -> Bool {
        close(number..<number + 1, as: ChunkEnd(outcome.kind))
        if outcome.kind == .failed, finalCancels?.excludes(number) == true { return false }
        guard number < spec.chunkCount, markReadable(number) else { return false }
        guard failed.contains(number) else { return true }
        if case .memberCanceled = outcome.reason.cause { canceled.insert(number) }
        var members = outcome.reason.outputs.failedMembers
        let all = 0..<size(of: number)
        var count = members.map { all.count(where: $0.contains) } ?? 0
        if outcome.kind != .failed || count == 0 { (members, count) = (nil, all.count) }
        let failure = Failure(
            isLost: outcome.kind == .lost, members: members, count: count, certainCount: count)
        setFailure(failure, of: number)
        return true
    }

    /// Records a result page; returns whether it has new results.
    mutating func read(_ page: ResultPage, number: Int) -> Bool {
        let first = number * ResultPage.chunkCount
        let chunks = (first..<first + ResultPage.chunkCount).clamped(to: 0..<spec.chunkCount)
        let news = readable.gaps(in: chunks).joined().filter { page.contains($0 - first) }
        // Skip decoding if all new results are of chunks known to have succeeded, as is usual.
        if news.allSatisfy({ finished.contains($0) && !failed.contains($0) }) {
            for chunk in news { markReadable(chunk) }
        } else {
            for (position, result) in page.entries { read(result.outcome, of: first + position) }
        }
        return !news.isEmpty
    }

    /// Records the state of an unclosed chunk's row; `nil` when the row is gone.
    mutating func setOpenRow(_ number: Int, to state: TaskState?) {
        guard number < spec.chunkCount, !closed.contains(number) else { return }
        forgetRows(number..<number + 1)
        switch state {
        case nil: begun.remove(number)
        case .queued: requeued.insert(number)
        case .claimed: claimed.insert(number)
        // A chunk counts as running until its close is committed.
        case .running, .complete, .failed, .canceled, .lost: running.insert(number)
        }
        if state != nil { begun.insert(number) }
    }

    // MARK: Queries

    /// Whether no chunk runs or can ever start, on any node.
    ///
    /// Either all chunks are closed, or stopped chunks fill all `parallelMax` slots permanently.
    var hasEnded: Bool { closed.firstMissing(from: 0) >= gateEnd }

    /// Whether a chunk was closed because the array was stopped.
    var hasStoppedChunks: Bool { closed.count > finished.count }

    /// The canceled array members to list in the array's outcome; chunks from `end` on never start.
    func cancels(from end: Int) -> FinalCancels {
        // Chunks beyond `end` can have run only if the results of earlier ones were lost.
        let lastRun = finished.parts(of: end..<spec.chunkCount).joined().last {
            !canceled.contains($0) && !(failed.contains($0) && unreadable.contains($0))
        }
        let start = lastRun.map { $0 + 1 } ?? end
        return FinalCancels(from: start, finished.parts(of: start..<spec.chunkCount))
    }

    /// The member count per state; members that have not started count under `rest`.
    func counts(rest: TaskState) -> [TaskState: Int] {
        let (finishedCount, closedCount) = (memberCount(in: finished), memberCount(in: closed))
        var counts: [TaskState: Int] = [
            .queued: 0, .claimed: claimed.count, .running: running.count,
            .complete: finishedCount - failedMemberCount - lostMemberCount,
            .failed: failedMemberCount, .lost: lostMemberCount,
            .canceled: closedCount - finishedCount,
        ]
        counts[rest, default: 0] += spec.indices.count - closedCount - claimed.count - running.count
        return counts
    }

    /// The members in the given states, classified as in `counts`.
    func members(in states: Set<TaskState>, rest: TaskState) -> MemberIndices {
        var found: [Range<Int>] = []
        forEachRun(rest: rest) { positions, state in
            if states.contains(state) { found.append(positions) }
        }
        var members = MemberIndices()
        for positions in found.sorted(by: { $0.lowerBound < $1.lowerBound }) {
            members.append(contentsOf: spec.indices.part(positions))
        }
        return members
    }

    /// Calls `add` with ranges of array members' positions and their common state, covering each
    /// array member once, in no particular order.
    func forEachRun(rest: TaskState, _ add: (Range<Int>, TaskState) -> Void) {
        for chunks in finished.ranges.flatMap(failed.gaps) { add(positions(of: chunks), .complete) }
        for chunks in closed.ranges.flatMap(finished.gaps) { add(positions(of: chunks), .canceled) }
        for number in failed.ranges.joined() { listMembers(ofFailed: number, add) }
        for chunks in closed.gaps(in: 0..<spec.chunkCount).flatMap(claimed.gaps).flatMap(
            running.gaps)
        {
            add(positions(of: chunks), rest)
        }
        for (held, state) in [(claimed, TaskState.claimed), (running, .running)] {
            for number in held.ranges.joined() {
                let all = positions(of: number..<number + 1)
                add(all.prefix(1), state)
                add(all.dropFirst(), rest)
            }
        }
    }

    // MARK: Helpers

    private func listMembers(ofFailed number: Int, _ add: (Range<Int>, TaskState) -> Void) {
        guard let failure = failures[number] else { return }
        let all = positions(of: number..<number + 1)
        guard let members = failure.members else {
            return add(all, failure.isLost ? .lost : .failed)
        }
        var start = all.lowerBound
        while start < all.upperBound {
            let hasFailed = members.contains(start - all.lowerBound)
            let run = all[start...].prefix { members.contains($0 - all.lowerBound) == hasFailed }
            add(run, hasFailed ? .failed : .complete)
            start = run.upperBound
        }
    }

    private func positions(of chunks: Range<Int>) -> Range<Int> {
        (chunks.lowerBound * spec.chunkSize..<chunks.upperBound * spec.chunkSize)
            .clamped(to: 0..<spec.indices.count)
    }

    private func size(of number: Int) -> Int { positions(of: number..<number + 1).count }

    private func memberCount(in chunks: NumberSet) -> Int {
        let last = spec.chunkCount - 1
        return chunks.count * spec.chunkSize
            - (chunks.contains(last) ? spec.chunkSize - size(of: last) : 0)
    }

    @discardableResult
    private mutating func markReadable(_ number: Int) -> Bool {
        unreadable.remove(number)
        return readable.insert(number)
    }

    private mutating func forgetRows(_ chunks: Range<Int>) {
        requeued.remove(chunks)
        claimed.remove(chunks)
        running.remove(chunks)
    }

    private mutating func setFailure(_ failure: Failure?, of number: Int) {
        for (counted, sign) in [(failures[number], -1), (failure, 1)] {
            guard let counted else { continue }
            certainFailureCount += sign * counted.certainCount
            lostMemberCount += counted.isLost ? sign * counted.count : 0
            failedMemberCount += counted.isLost ? 0 : sign * counted.count
        }
        failures[number] = failure
        if failure == nil { failed.remove(number) } else { failed.insert(number) }
    }

    /// The number after the first `count` unfinished chunks from `first` on.
    private func end(from first: Int, past count: Int) -> Int {
        var (end, left) = (first, count)
        while left > 0, end < spec.chunkCount {
            let start = finished.firstMissing(from: end)
            let step = min(left, (finished.first(from: start) ?? spec.chunkCount) - start)
            end = start + step
            left -= step
        }
        return end
    }
}
