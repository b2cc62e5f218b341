package import Model

/// Room that a node keeps free for a task which others would go before for ever.
///
/// Each node takes the oldest task that fits into what is free, and where small tasks keep coming, a large one
/// never fits. So those who could take it have turns, one after another: whose turn it is takes nothing else
/// until the task fits, except what outranks it (`LineOrder.outranks`).
struct KeptRoom: Sendable {
    /// Who it is for.
    var task: TaskID
    /// What that asks for.
    var resources: Resources
    /// Who submitted it.
    var submitter: String
    /// See `PassedTask.level`.
    var level: Int
    /// Until when it is kept at most.
    var end: Instant
}

/// A task that others go before, since they fit, though it came long before them; and the turn that somebody
/// has now to keep room for it.
///
/// A turn lasts for a quarter as long as the task has waited when it begins: the longer that is, the more time
/// others have to end.
package struct PassedTask: Hashable, Sendable {
    /// The task.
    package let task: TaskID
    /// What it asks for.
    package let resources: Resources
    /// The priority, with ageing, at which it comes first; higher ones may use its room.
    let level: Int
    /// How many turns there were before this one.
    package let turn: Int
    /// When the turn began, and when it ends.
    package let begin: Instant, end: Instant

    /// So much younger may tasks be that a node prefers because they fit.
    static let lead: Duration = .seconds(60)

    /// `nil` while nobody has a turn: the task has not waited for long.
    init?(
        _ task: TaskID, _ resources: Resources, level: Int = 0, waitingSince since: Instant,
        at now: Instant
    ) {
        guard now - since >= PassedTask.lead else { return nil }
        var (turn, begin, end) = (0, PassedTask.lead, PassedTask.lead * 5 / 4)
        while end <= now - since {
            (turn, begin, end) = (turn + 1, end, end * 5 / 4)
        }
        self.task = task
        self.resources = resources
        self.level = level
        self.turn = turn
        self.begin = since + begin
        self.end = since + end
    }

    /// What began before this has run for as long as the turn lasts, and is not expected to end in it.
    package var lastingSince: Instant { begin + (begin - end) }

    /// Who is asked first whether the turn is his, among so many who are large enough, in the order of their
    /// IDs; after him those that follow in the ring.
    func start(among count: Int) -> Int { (CandidateRing.turn(for: task, count) + turn) % count }
}

extension PassedTask {
    /// The tasks that do not fit into `room` and that a claim from the line `next` would overtake.
    ///
    /// These are the much older ones of that line, and those of lines that go before it.
    static func all(
        in lines: inout QueueLines, before next: LineOrder.Entry, _ order: LineOrder,
        priorityMin: Int, room: Resources, capacity: Resources, at now: Instant
    ) -> [PassedTask] {
        var ahead: [(line: Int, level: Int, since: Instant)] = []
        for line in lines.keys.indices {
            let key = lines.keys[line]
            guard Int(key.priority) >= priorityMin, key != .closing,
                let since = lines.oldest(in: line, fitting: capacity)?.since,
                since + lead <= (line == next.line ? next.since : now),
                let level = order.level(of: key, waitingSince: since, before: next)
            else { continue }
            ahead.append((line, level, since))
        }
        ahead.sort { (-$0.level, $0.since, $0.line) < (-$1.level, $1.since, $1.line) }
        let parts = min(ahead.count, StealQueue.sizesMax)
        return ahead.prefix(parts).flatMap { line, level, _ in
            let cutoff = (line == next.line ? next.since : now) - lead
            return lines.queues[line].oldestOfEachSize(since: cutoff, parts: parts)
                .filter { !$0.resources.fits(within: room) }
                .compactMap {
                    PassedTask($0.task, $0.resources, level: level, waitingSince: $0.since, at: now)
                }
        }
    }
}
