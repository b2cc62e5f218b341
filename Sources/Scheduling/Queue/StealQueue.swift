import Model

/// The tasks of one line that this node could claim, in the order in which it first saw them.
///
/// Order is kept in an append-only array with holes, so that adding and removing cost O(1) on
/// average, however long the backlog is. A postponed task keeps its place and hides no other one;
/// nor does a task that does not fit, which `SizeIndex` skips.
struct StealQueue: Sendable {
    /// What the node knows about a candidate.
    struct Candidate: Sendable {
        let task: TaskID
        /// What the task reserves.
        let resources: Resources
        /// When the task became stealable for this node.
        let since: Instant
        /// The earliest time to claim it, whatever the load: the lock or a policy said so.
        fileprivate(set) var notBefore: Instant
        /// The share of `slope` and jitter that was drawn for it once, so that a recomputation
        /// does not draw again.
        let generator: SeededGenerator
        /// Whether somebody holds it, as a node that is away and that it waits for.
        ///
        /// Keeping room is useless then. The task is offered again when it is released.
        fileprivate(set) var isHeld = false
        /// Whether it is a chunk from an array's window.
        ///
        /// Even nodes of one rank then prefer different ones, so that they do not all ask for the first.
        fileprivate(set) var isChunk = false
        /// Whether it is postponed: nobody looks at it.
        fileprivate(set) var isBackingOff = false
        /// Whether a `RankPlan` says when it is claimed: no query finds it.
        fileprivate(set) var isPlanned = false
        /// Whether it has left the queue, and is a hole in the order.
        fileprivate var isRemoved = false

        fileprivate var isVisible: Bool { !isBackingOff && !isRemoved && !isPlanned }

        /// When it is this task's turn on a node that is `lag` ranks behind its first candidate.
        ///
        /// Under a backlog each node prefers what others pass over, but none passes over a task for
        /// ever that fits.
        func turn(lag: Double) -> Instant {
            let fraction = isChunk ? Int((lag - lag.rounded(.down)) * 1_000) : 0
            return since + StealQueue.rankAge * Int(lag) + .milliseconds(fraction)
        }
    }

    /// Until when a candidate is put off; void once it was put off for longer, or is gone.
    struct Backoff: Sendable {
        var task: TaskID
        var end: Instant
    }

    /// Holes are marked rather than `nil`, since reading a field of an optional copies all of it.
    private var order: [Candidate] = []
    /// Where each candidate stands in `order`.
    private var positions: [TaskID: Int] = [:]
    /// For each block of `order`, the sizes of the candidates that are not postponed.
    private var sizes = SizeIndex()
    /// No candidate before this position fits into this room, unless it is postponed.
    ///
    /// A busy node asks about the same room again and again, and then needs no search.
    private var head = (position: 0, room: Resources.zero)
    private(set) var backoffs = TimerHeap<Backoff>()
    /// What limits leave to the line's submitter; no query finds a task that needs more.
    var allowance: LimitAllowance?

    /// How many of the oldest candidates that find room are weighed against each other; bounds the
    /// work of one choice.
    static let windowCount = 256
    /// How many places in the order are skipped together when none of them can fit.
    static let blockCount = 32
    /// How much younger a task of a lower rank may be and still go first.
    ///
    /// Without a bound, a task whose first candidates are gone, or never have room, waits until there
    /// is no younger task at all.
    static let rankAge: Duration = .seconds(1)
    /// So many void rests are not worth the work.
    static let backoffsSlack = 4_096
    /// Bounds the work of one look at what is passed over.
    static let placesMax = 16_384
    /// Tasks of so many sizes may be passed over and get their turn.
    static let sizesMax = 16

    // MARK: Changes

    /// Adds a task behind all others; nothing happens when it is there already.
    mutating func insert(
        _ task: TaskID, resources: Resources, at now: Instant, generator: SeededGenerator
    ) {
        guard positions[task] == nil else { return }
        append(
            Candidate(
                task: task, resources: resources, since: now, notBefore: now, generator: generator))
    }

    /// Takes a task out; nothing happens when it is not there.
    mutating func remove(_ task: TaskID) {
        guard let position = positions.removeValue(forKey: task) else { return }
        order[position].isRemoved = true
        guard order.count > 64, order.count > 2 * count else { return }
        let kept = order.filter { !$0.isRemoved }
        order = []
        sizes = SizeIndex()
        head.position = 0
        for candidate in kept { append(candidate) }
    }

    /// Puts off a task until `instant` at least; nothing happens when it is not there.
    mutating func postpone(_ task: TaskID, until instant: Instant) {
        guard let position = positions[task], order[position].notBefore < instant else { return }
        order[position].notBefore = instant
        order[position].isBackingOff = true
        backoffs.insert(Backoff(task: task, end: instant), due: instant)
        guard backoffs.count > 2 * count + StealQueue.backoffsSlack else { return }
        backoffs.keep { [positions, order] in
            positions[$0.task].map { order[$0].notBefore } == $0.end
        }
    }

    /// Somebody holds a task; nothing happens when it is not there.
    mutating func markHeld(_ task: TaskID) {
        if let position = positions[task] { order[position].isHeld = true }
    }

    /// A task is a rank; nothing happens when it is not there.
    mutating func markPlanned(_ task: TaskID) {
        if let position = positions[task] { order[position].isPlanned = true }
    }

    /// A task that was just inserted is a chunk, whose wait has begun earlier.
    mutating func markChunk(_ task: TaskID, claimableSince start: Instant) {
        guard let position = positions[task] else { return }
        order[position].isChunk = true
        order[position].notBefore = start
    }

    /// Shows the tasks again that were put off until now at most; the next rest is not void then.
    mutating func endBackoffs(at now: Instant) {
        while let backoff = backoffs.first {
            if let position = positions[backoff.task], order[position].notBefore == backoff.end {
                guard backoff.end <= now else { return }
                order[position].isBackingOff = false
                head.position = min(head.position, position)
                sizes.add(order[position].resources, toBlock: position / StealQueue.blockCount)
            }
            _ = backoffs.popDue(at: backoff.end)
        }
    }

    // MARK: Queries

    var count: Int { positions.count }

    subscript(task: TaskID) -> Candidate? { positions[task].map { order[$0] } }

    /// Whether a candidate may fit; `false` is certain.
    func mayFit(within room: Resources) -> Bool {
        sizes.mayFit(within: allowance?.cap(room) ?? room)
    }

    /// The oldest candidate that fits and is not postponed; corrects the index on the way.
    mutating func oldest(fitting room: Resources) -> Candidate? {
        let room = allowance?.cap(room) ?? room
        guard sizes.mayFit(within: room) else { return nil }
        let first = firstPosition(fitting: room)
        if first < order.count, isClaimable(at: first, within: room) { return order[first] }
        var start = first / StealQueue.blockCount
        while let block = sizes.firstBlock(from: start, fitting: room) {
            let places = places(of: block)
            if let found = places.first(where: { $0 >= first && isClaimable(at: $0, within: room) })
            {
                head = (found, room)
                return order[found]
            }
            var floor = SizeFloor()
            for candidate in order[places] where candidate.isVisible {
                floor.lower(to: candidate.resources)
            }
            sizes.setFloor(floor, ofBlock: block)
            start = block + 1
        }
        return nil
    }

    /// Visits the oldest candidates that fit and are not postponed, oldest first.
    ///
    /// Stops after `windowCount` of them, or when `visit` returns `false`. Those that `isPassed` names
    /// by their task and `since` count without a visit, which saves copying them.
    ///
    /// It also stops where they use up the allowance together. So nodes compete for the same few
    /// tasks, and the lock keeps them within the limit.
    func scanWindow(
        fitting room: Resources, except isPassed: (TaskID, Instant) -> Bool = { _, _ in false },
        _ visit: (Candidate) -> Bool
    ) {
        let room = allowance?.cap(room) ?? room
        var unspent = allowance
        let first = firstPosition(fitting: room)
        var (start, left) = (first / StealQueue.blockCount, StealQueue.windowCount)
        while let block = sizes.firstBlock(from: start, fitting: room) {
            for position in places(of: block)
            where position >= first && isClaimable(at: position, within: room) {
                guard unspent?.admits(order[position].resources) != false else { return }
                unspent?.spend(order[position].resources)
                if !isPassed(order[position].task, order[position].since), !visit(order[position]) {
                    return
                }
                left -= 1
                guard left > 0 else { return }
            }
            start = block + 1
        }
    }

    /// The first candidates in the order, postponed ones included.
    func first(_ count: Int) -> [Candidate] {
        Array(order.lazy.filter { !$0.isRemoved && !$0.isPlanned }.prefix(count))
    }

    /// Of each size, the oldest candidate that has waited since `cutoff` or longer.
    ///
    /// Leaves out what is postponed or held. With `parts` above 1, the bounds on places and sizes
    /// are shared with that many lines.
    func oldestOfEachSize(since cutoff: Instant, parts: Int = 1) -> [Candidate] {
        var found: [Candidate] = []
        let first = order.firstIndex { !$0.isRemoved } ?? 0
        for candidate in order[first...].prefix(StealQueue.placesMax / parts)
        where !candidate.isRemoved {
            guard candidate.since <= cutoff, found.count * parts < StealQueue.sizesMax
            else { break }
            guard candidate.isVisible, !candidate.isHeld,
                allowance?.admits(candidate.resources) != false,
                !found.contains(where: { $0.resources == candidate.resources })
            else { continue }
            found.append(candidate)
        }
        return found
    }

    // MARK: Helpers

    private func firstPosition(fitting room: Resources) -> Int {
        room.fits(within: head.room) ? head.position : 0
    }

    private func isClaimable(at position: Int, within room: Resources) -> Bool {
        order[position].isVisible && order[position].resources.fits(within: room)
    }

    private func places(of block: Int) -> Range<Int> {
        block * StealQueue.blockCount..<min((block + 1) * StealQueue.blockCount, order.count)
    }

    private mutating func append(_ candidate: Candidate) {
        positions[candidate.task] = order.count
        sizes.add(candidate.resources, toBlock: order.count / StealQueue.blockCount)
        order.append(candidate)
    }
}
