package import Model

/// What a node could take, and when it asks for it: stealing without table, lock and membership.
///
/// `Scheduler` tells it of tasks on which nobody works, and asks the lock for what it names. Studies of
/// many nodes drive the same value (`Docs/Studies.md`, "Fidelity"): what is decided about stealing
/// belongs here.
package struct Stealer: Sendable {
    /// How long the node waits before it asks.
    private let policy: StealPolicy
    /// What it gives to tasks.
    private let capacity: Resources
    /// What the machine has left beside all bookkeeping, as its driver said last.
    package private(set) var pressure: MachinePressure?
    /// For each of the last reports of it, the memory that the machine had for tasks: what was
    /// available, and what they had reserved.
    private var memoryForTasks: [UInt64] = []
    /// How many reports there were.
    package private(set) var reportCount = 0
    /// The memory that was reserved since the last one and is not free again, in bytes.
    private var newlyReservedBytes: UInt64 = 0
    /// Where the node stands among those who could take tasks.
    package var ring: CandidateRing
    /// The tasks that it could claim.
    private var queue = StealQueue()
    /// What its tasks reserve, and those that the lock was asked for.
    private var reserved = HolderIndex.Usage()
    /// What its tasks use beyond that.
    private var overuse = Overuse()
    /// Tasks that the lock was asked for, what they reserve, and how many reports there were by then.
    private var asked: [TaskID: (resources: Resources, reports: Int)] = [:]
    /// Until when the node takes no tasks, since it could not make a container.
    private var restEnd: Instant?
    /// How many such rests there were since it last made one.
    private var restCount = 0
    /// What it keeps free for a task that does not fit yet.
    private var kept: KeptRoom?
    /// When it looks again for a task that needs that.
    private var nextLook = Instant.zero
    /// When the first wait or rest that is not over ends, as far as the last pass has seen.
    package private(set) var nextPass: Instant?
    /// Whether something has changed since then that may let the node ask.
    package private(set) var isPassNeeded = false

    /// How many claims one request to the lock may hold.
    package static let batchMax = 64
    /// How many of the oldest candidates a pass looks at, of those that find room and are not put off.
    package static let windowCount = StealQueue.windowCount
    /// For so many reports of the machine a program may go without the memory that it has asked for,
    /// and nobody else gets it: half a minute, with one every two seconds.
    package static let reportsMax = 15
    /// The shortest time after which a denied claim is tried again.
    package static let retryAfterMin: Duration = .milliseconds(50)

    /// A node without tasks.
    package init(
        policy: StealPolicy, capacity: Resources, ring: CandidateRing = CandidateRing()
    ) {
        self.policy = policy
        self.capacity = capacity
        self.ring = ring
    }

    // MARK: Candidates

    /// How many tasks the node could claim if it had room.
    package var candidateCount: Int { queue.count }

    /// Whether the task is among them, or the lock was asked for it.
    package func knows(_ task: TaskID) -> Bool { queue[task] != nil || asked[task] != nil }

    /// What a candidate would reserve; `nil` when the task is none.
    package func resources(of task: TaskID) -> Resources? { queue[task]?.resources }

    /// How far the node is behind the first candidate of a task, in ranks.
    package func lag(for task: TaskID) -> Double { policy.lag(at: ring.place(for: task)) }

    /// Nobody works on a task, as of `now`; it must not be known yet.
    package mutating func offer(
        _ task: TaskID, resources: Resources, at now: Instant, generator: SeededGenerator
    ) {
        queue.insert(task, resources: resources, at: now, generator: generator)
        isPassNeeded = true
    }

    /// Offers a chunk of an array that could have been claimed for some time already.
    ///
    /// Only a few of an array's chunks are candidates at once. The wait counts from that earlier
    /// time, as it would in a backlog of plain tasks, but the place in the order counts from `now`.
    mutating func offer(
        chunk: TaskID, resources: Resources, waited: Duration, at now: Instant,
        generator: SeededGenerator
    ) {
        queue.insert(chunk, resources: resources, at: now, generator: generator)
        queue.markChunk(chunk, claimableSince: now - waited)
        isPassNeeded = true
    }

    /// The task is not to be claimed before `instant`.
    package mutating func postpone(_ task: TaskID, until instant: Instant) {
        queue.postpone(task, until: instant)
    }

    /// Somebody works on the task, or nobody needs to any more.
    package mutating func remove(_ task: TaskID) {
        queue.remove(task)
        guard kept?.task == task else { return }
        kept = nil
        isPassNeeded = true
    }

    /// The lock has not granted a claim, and names the time after which there is any sense in another.
    package mutating func denied(_ task: TaskID, retryAfter: Duration, at now: Instant) {
        queue.postpone(task, until: now + max(retryAfter, Stealer.retryAfterMin))
        if kept?.task == task { kept = nil }
    }

    /// Somebody holds a task, whose node is perhaps away: no room is kept for it until it is offered anew.
    package mutating func markHeld(_ task: TaskID) { queue.markHeld(task) }

    // MARK: Asking

    /// A task whose wait is over, and what it reserves.
    package struct Choice: Hashable, Sendable {
        /// The task.
        package let task: TaskID
        fileprivate let resources: Resources
    }

    /// A look at the candidates that the node has room for, in the order in which it prefers them.
    package struct Pass: Sendable {
        fileprivate var candidates: [(task: TaskID, candidate: StealQueue.Candidate)]
        /// The one of them that came first.
        fileprivate var oldest: StealQueue.Candidate?
        fileprivate var next = 0
    }

    /// Begins a look at the oldest candidates; `nil` when the node is to ask for none of them.
    ///
    /// At most one request is under way: while it is, more candidates gather, and the next request
    /// takes them together. Nor does a node ask while it has no lease, or the like: `mayAsk`.
    package mutating func beginPass(mayAsk: Bool, at now: Instant) -> Pass? {
        isPassNeeded = false
        nextPass = nil
        guard mayAsk, asked.isEmpty, queue.count > 0 else { return nil }
        queue.endRests(at: now)
        if let end = restEnd, end <= now { restEnd = nil }
        nextPass = queue.rests.next
        nextPass.bringForward(to: restEnd)
        var fitting = queue.window(fitting: room)
        // By the members of now: a node that starts is offered its whole backlog before it has heard
        // of anybody, and all nodes would ask for the same tasks.
        for index in fitting.indices {
            fitting[index].candidate.lag = lag(for: fitting[index].task)
        }
        if let kept, kept.end <= now || !kept.resources.fits(within: room(beside: .zero)) {
            self.kept = nil
        }
        nextPass.bringForward(to: kept?.end)
        var candidates = fitting.sorted { $0.candidate.precedes($1.candidate) }
        if let task = kept?.task, var favored = queue[task] {
            favored.lag = lag(for: task)
            // Many older ones may fit as well, now that there is room.
            candidates.removeAll { $0.task == task }
            candidates.insert((task, favored), at: 0)
        }
        return Pass(candidates: candidates, oldest: fitting.first?.candidate)
    }

    /// The next task whose wait is over; `nil` when there is no other.
    package mutating func next(of pass: inout Pass, at now: Instant) -> Choice? {
        while pass.next < pass.candidates.count {
            let (task, candidate) = pass.candidates[pass.next]
            pass.next += 1
            guard mayTake(task, candidate.resources) else { continue }
            let due = earliestClaim(of: candidate)
            if due <= now { return Choice(task: task, resources: candidate.resources) }
            nextPass = min(nextPass ?? due, due)
        }
        return nil
    }

    /// The lock is asked for a task that a pass has named.
    package mutating func ask(for choice: Choice) {
        reserve(choice.resources)
        asked[choice.task] = (choice.resources, reportCount)
    }

    /// The lock has answered for a task that it was asked for, or will not.
    ///
    /// - Returns: What was reserved for the request; `nil` when there was none.
    @discardableResult
    package mutating func answered(_ task: TaskID) -> Resources? {
        guard let (resources, reports) = asked.removeValue(forKey: task) else { return nil }
        release(resources, reservedAfter: reports)
        return resources
    }

    /// Whether the lock has still to answer.
    package var isAsking: Bool { !asked.isEmpty }

    /// The tasks for which it has, in rising order.
    package var askedTasks: [TaskID] { asked.keys.sorted() }

    /// When a task may be claimed with the load that the node has now.
    private func earliestClaim(of candidate: StealQueue.Candidate) -> Instant {
        // Who had to wait for the lock waits for its turn after that: else all would ask at once.
        candidate.notBefore
            + wait(for: candidate.resources, lag: candidate.lag, candidate.generator)
    }

    /// How long the node waits with a task, with the load that it has now.
    ///
    /// - Parameters:
    ///   - resources: What the task reserves.
    ///   - lag: See `lag(for:)`.
    ///   - generator: The one with which the task is offered.
    /// - Returns: The wait from the moment when the node hears of the task.
    package func wait(
        for resources: Resources, lag: Double, _ generator: SeededGenerator
    ) -> Duration {
        var generator = generator
        let offer = StealOffer(
            load: (taken + resources).dominantShare(of: capacity), lag: lag,
            taskCount: reserved.count, cores: Double(capacity.cpuMillis) / 1_000)
        return policy.wait(for: offer, using: &generator)
    }

    // MARK: Room

    /// What the node's tasks count for: each the larger of its reservation and its measured use.
    private var taken: Resources { reserved.resources + overuse.total }

    /// Whether a task would fit if the running tasks used no more than they reserve.
    package func isBlockedByOveruse(_ resources: Resources) -> Bool {
        (reserved.resources + resources).fits(within: capacity)
            && !(taken + resources).fits(within: capacity)
    }

    /// What the node has left for one more task.
    private var room: Resources {
        var room = room(beside: taken)
        guard let pressure else { return room }
        // What a task has given back it may not have used: the next report tells.
        let available = pressure.memoryAvailableBytes
        room.memoryBytes = min(
            room.memoryBytes, available - min(available, newlyReservedBytes))
        return room
    }

    /// What the node would have for one more task if others reserved so much.
    private func room(beside taken: Resources) -> Resources {
        var room = capacity.left(after: taken)
        guard !isResting, pressure?.isDiskFull != true else { return .zero }
        guard let forTasks = memoryForTasks.min() else { return room }
        room.memoryBytes = min(
            room.memoryBytes, forTasks - min(forTasks, taken.memoryBytes))
        return room
    }

    /// Whether there is room for one more task that asks for so much.
    package func hasRoom(for resources: Resources) -> Bool { resources.fits(within: room) }

    /// Whether there is room for a candidate beside what is kept for another one.
    private func mayTake(_ task: TaskID, _ resources: Resources) -> Bool {
        guard let kept, kept.task != task else { return hasRoom(for: resources) }
        return resources.fits(within: room.left(after: kept.resources))
    }

    /// The task for which the node keeps room until others have ended.
    package var favored: TaskID? { kept?.task }

    /// The tasks before which the node would go on with others in this look, the oldest of each size; none
    /// while room is kept already, or shortly after the last answer.
    package mutating func passedTasks(in pass: Pass, at now: Instant) -> [PassedTask] {
        guard kept == nil, now >= nextLook, let next = pass.oldest else { return [] }
        nextLook = now + Stealer.lookInterval
        return queue.passed(by: next, PassedTask.lead).compactMap { task, candidate in
            PassedTask(task, candidate.resources, waitingSince: candidate.since, at: now)
        }
    }

    /// It is this node's turn: it takes nothing else until the task fits, or the turn ends.
    package mutating func keepRoom(for passed: PassedTask) {
        kept = KeptRoom(task: passed.task, resources: passed.resources, end: passed.end)
        nextPass.bringForward(to: passed.end)
    }

    /// How often the node looks for tasks that are passed over, at most.
    package static let lookInterval: Duration = .seconds(1)

    /// The node has a task, and keeps room for it.
    package mutating func reserve(_ resources: Resources) {
        reserved.add(resources)
        newlyReservedBytes =
            newlyReservedBytes.addingReportingOverflow(resources.memoryBytes)
            .partialValue
    }

    /// What was reserved, once for each task, is free again; `reports` is what `reportCount` was by then.
    package mutating func release(_ resources: Resources, reservedAfter reports: Int) {
        reserved.subtract(resources)
        if reports == reportCount {
            newlyReservedBytes -= min(newlyReservedBytes, resources.memoryBytes)
        }
        isPassNeeded = true
    }

    /// Sets how far each running container exceeds its reservation.
    package mutating func setOveruse(_ excess: [MeasuredUse]) {
        overuse.replace(with: excess)
        isPassNeeded = true
    }

    /// A container has ended: it uses nothing any more.
    package mutating func endOveruse(of container: ContainerID) { overuse.remove(container) }

    /// The driver says what the machine has left.
    ///
    /// Programs take their memory some time after they were given it, and until then it looks
    /// available. So the least counts that the machine had for all tasks in the last reports: who has
    /// just begun is in none of the earlier ones, and who uses less than he reserves leaves the rest to
    /// others once he is in all of them.
    package mutating func felt(_ pressure: MachinePressure) {
        self.pressure = pressure
        reportCount += 1
        newlyReservedBytes = 0
        let available = Resources(cpuMillis: 0, memoryBytes: pressure.memoryAvailableBytes)
        memoryForTasks.append((available + taken).memoryBytes)
        if memoryForTasks.count > Stealer.reportsMax { memoryForTasks.removeFirst() }
        isPassNeeded = true
    }

    /// Whether the node takes no tasks for a while, since it could not make a container.
    package var isResting: Bool { restEnd != nil }

    /// The node could not make a container: it takes no more tasks for a second, and for twice as long
    /// each time after that, up to a minute.
    ///
    /// With room again at once it would be the least loaded node, and go through the whole queue.
    ///
    /// - Returns: How long it rests; `nil` when it did so already.
    package mutating func couldNotMake(at now: Instant) -> Duration? {
        // What was claimed before the rest says nothing new.
        if let end = restEnd, end > now { return nil }
        let rest = RestartBackoff.delay(doublings: restCount)
        restEnd = now + rest
        restCount += 1
        isPassNeeded = true
        return rest
    }

    /// The node has made a container: nothing hinders it any more.
    package mutating func made() {
        restCount = 0
        guard restEnd != nil else { return }
        restEnd = nil
        isPassNeeded = true
    }

    /// Something outside has changed that may let the node ask.
    package mutating func wake() { isPassNeeded = true }
}
