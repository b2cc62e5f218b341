import Model

/// The tasks that this node could claim, in the order in which it first saw them.
///
/// Order is kept in an append-only array with holes, so that adding and removing cost O(1) on
/// average, however long the backlog is. What is put off keeps its place in it, and hides nothing;
/// nor does what finds no room: it is passed over a block at a time.
struct StealQueue: Sendable {
    /// What the node knows about a candidate.
    struct Candidate: Sendable {
        /// What the task reserves.
        var resources: Resources
        /// How far the node is behind the first candidate, in ranks: `StealPolicy.lag`.
        ///
        /// Not kept here, since it changes with the members: whoever looks at the candidate sets it.
        var lag = 0.0
        /// When the task became stealable for this node.
        var since: Instant
        /// The earliest time to claim it, whatever the load: the lock or a policy said so.
        var notBefore: Instant
        /// The share of `slope` and jitter that was drawn for it once, so that a recomputation
        /// does not draw again.
        var generator: SeededGenerator
        /// Whether somebody holds it, as a node that is away and that it waits for.
        ///
        /// Room is of no use then. Who frees the task offers it anew.
        fileprivate(set) var isHeld = false
        /// Whether it is a chunk from an array's window.
        ///
        /// Even nodes of one rank then prefer different ones, so that they do not all ask for the first.
        fileprivate var isChunk = false
        /// Where it stands in `order`.
        fileprivate var position: Int

        /// When it is this task's turn on this node: under a backlog each node prefers what others
        /// pass over, but none passes over a task for ever that fits.
        var turn: Instant {
            since + StealQueue.rankAge * Int(lag) + (isChunk ? fractionAge : .zero)
        }

        private var fractionAge: Duration { .milliseconds(Int((lag - lag.rounded(.down)) * 1_000)) }

        /// Whether its turn comes first; ties go to the one that this node saw first.
        func precedes(_ other: Candidate) -> Bool {
            (turn, position) < (other.turn, other.position)
        }
    }

    /// A candidate's place in the order.
    private struct Slot: Sendable {
        var task: TaskID
        /// What the task reserves.
        var resources: Resources
        /// Whether it is put off: nobody looks at it.
        var isResting = false
    }

    /// Until when a candidate is put off; void once it was put off for longer, or is gone.
    struct Rest: Sendable {
        var task: TaskID
        var end: Instant
    }

    private var candidates: [TaskID: Candidate] = [:]
    private var order: [Slot?] = []
    /// For each block of `order`, what none of its candidates that are not put off falls below.
    private var leasts: [Resources] = []
    /// How many blocks at the beginning hold nothing that fits into `headRoom` and is not put off.
    private var head = 0
    private var headRoom = Resources.zero
    private(set) var rests = TimerHeap<Rest>()
    /// The position of `order[0]` in the count of all insertions.
    private var base = 0

    /// How many of the oldest candidates that find room are weighed against each other; bounds the
    /// work of one look.
    static let windowCount = 256

    /// How many places in the order are passed over together when none of them can fit.
    static let blockCount = 256

    /// How much younger a task of a lower rank may be and still go first.
    ///
    /// Without a bound, a task whose first candidates are gone, or never have room, waits until there
    /// is no younger task at all.
    static let rankAge: Duration = .seconds(1)

    var count: Int { candidates.count }

    subscript(task: TaskID) -> Candidate? { candidates[task] }

    /// Adds a task behind all others; nothing happens when it is there already.
    mutating func insert(
        _ task: TaskID, resources: Resources, at now: Instant, generator: SeededGenerator
    ) {
        guard candidates[task] == nil else { return }
        candidates[task] = Candidate(
            resources: resources, since: now, notBefore: now, generator: generator,
            position: base + order.count)
        append(Slot(task: task, resources: resources))
    }

    /// Takes a task out; nothing happens when it is not there.
    mutating func remove(_ task: TaskID) {
        guard let candidate = candidates.removeValue(forKey: task) else { return }
        order[candidate.position - base] = nil
        compactIfSparse()
    }

    /// Puts off a task until `instant` at least; nothing happens when it is not there.
    mutating func postpone(_ task: TaskID, until instant: Instant) {
        guard let candidate = candidates[task], candidate.notBefore < instant else { return }
        candidates[task]?.notBefore = instant
        order[candidate.position - base]?.isResting = true
        rests.insert(Rest(task: task, end: instant), due: instant)
        guard rests.count > 2 * candidates.count + StealQueue.restsSlack else { return }
        rests.keep { [candidates] in candidates[$0.task]?.notBefore == $0.end }
    }

    /// Somebody holds a task; nothing happens when it is not there.
    mutating func markHeld(_ task: TaskID) { candidates[task]?.isHeld = true }

    /// A task that was just inserted is a chunk, whose wait has begun earlier.
    mutating func markChunk(_ task: TaskID, claimableSince start: Instant) {
        candidates[task]?.isChunk = true
        candidates[task]?.notBefore = start
    }

    /// So many void rests are not worth the work.
    static let restsSlack = 4_096

    /// Shows the tasks again that were put off until now at most; the next rest is not void then.
    mutating func endRests(at now: Instant) {
        while let rest = rests.first {
            if let candidate = candidates[rest.task], candidate.notBefore == rest.end {
                guard rest.end <= now else { return }
                let index = candidate.position - base
                order[index]?.isResting = false
                show(candidate.resources, at: index)
            }
            _ = rests.popDue(at: rest.end)
        }
    }

    /// The oldest candidates that fit into `room` and are not put off, oldest first, `windowCount` at
    /// most.
    mutating func window(fitting room: Resources) -> [(task: TaskID, candidate: Candidate)] {
        if !room.fits(within: headRoom) { head = 0 }
        headRoom = room
        var found: [(task: TaskID, candidate: Candidate)] = []
        var block = head
        while block < leasts.count, found.count < StealQueue.windowCount {
            if leasts[block].fits(within: room) { look(into: block, for: room, &found) }
            block += 1
            if found.isEmpty { head = block }
        }
        return found
    }

    /// The tasks before which `other`, the oldest that finds room, goes though they came so long before: of
    /// each size the oldest, `sizesMax` at most.
    ///
    /// Neither what is put off, nor what its own node holds. Looks at the first `placesMax` places alone.
    func passed(by other: Candidate, _ lead: Duration) -> [(task: TaskID, candidate: Candidate)] {
        var found: [(task: TaskID, candidate: Candidate)] = []
        for slot in order.prefix(min(other.position - base, StealQueue.placesMax)) {
            guard let slot, !slot.isResting,
                !found.contains(where: { $0.candidate.resources == slot.resources }),
                let candidate = candidates[slot.task], !candidate.isHeld
            else { continue }
            guard candidate.since + lead <= other.since, found.count < StealQueue.sizesMax
            else { break }
            found.append((slot.task, candidate))
        }
        return found
    }

    /// Bounds the work of one look at what is passed over.
    static let placesMax = 16_384
    /// Tasks of so many sizes may be passed over and get their turn.
    static let sizesMax = 16

    /// Adds what fits in a block, and learns what the block asks for at least.
    private mutating func look(
        into block: Int, for room: Resources,
        _ found: inout [(task: TaskID, candidate: Candidate)]
    ) {
        let begin = block * StealQueue.blockCount
        var least = Resources(cpuMillis: .max, memoryBytes: .max)
        for index in begin..<min(begin + StealQueue.blockCount, order.count) {
            guard let slot = order[index], !slot.isResting else { continue }
            least.lower(to: slot.resources)
            guard found.count < StealQueue.windowCount, slot.resources.fits(within: room),
                let candidate = candidates[slot.task]
            else { continue }
            found.append((slot.task, candidate))
        }
        leasts[block] = least
    }

    private mutating func append(_ slot: Slot) {
        order.append(slot)
        show(slot.resources, at: order.count - 1)
    }

    /// There may be a candidate of this size in this place, from now on.
    private mutating func show(_ resources: Resources, at index: Int) {
        let block = index / StealQueue.blockCount
        if block == leasts.count { leasts.append(resources) }
        leasts[block].lower(to: resources)
        head = min(head, block)
    }

    private mutating func compactIfSparse() {
        guard order.count > 64, order.count > 2 * candidates.count else { return }
        let kept = order.compactMap { $0 }
        base += order.count
        order = []
        leasts = []
        head = 0
        for slot in kept {
            candidates[slot.task]?.position = base + order.count
            append(slot)
        }
    }
}

extension Resources {
    /// Takes the smaller one of each dimension.
    fileprivate mutating func lower(to other: Resources) {
        cpuMillis = min(cpuMillis, other.cpuMillis)
        memoryBytes = min(memoryBytes, other.memoryBytes)
    }
}
