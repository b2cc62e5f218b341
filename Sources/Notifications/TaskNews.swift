import Execution
import Model
import Table

/// One thing that a recipient has yet to be told.
struct News: Hashable, Sendable {
    /// What the news is about.
    enum Subject: Hashable, Comparable, Sendable {
        case health
        /// A task or schedule, whose record gets the mark.
        case task(TaskID)
    }

    let subject: Subject
    let topic: SentMarks.Topic
    /// The mark that says that the news was sent.
    let mark: UInt64
    /// What has happened, and the next command, on a line each.
    let text: String
    /// Whether something has gone wrong; such news comes first in a summary.
    var isBad = false
    /// The ended task that must stay in the table until the news is sent.
    var source: TaskID?
}

/// Finds what a submitter has yet to be told about one task or schedule.
///
/// It reads the table, so every node finds the same news, also after a restart. Only an idle GPU is
/// known to its node alone, and absent nodes come from the lock's leader.
struct TaskNews {
    /// By default, a success is told only if it comes this long after the submission.
    static let quickEnd: Duration = .seconds(60)
    /// By default, only a time limit of at least this length is warned of.
    static let warnedLimitMin: Duration = .seconds(300)
    /// How many generations of parents are searched for the owner's cancel.
    private static let ancestorsMax = 256
    /// How often a node without a lease looks again at a loss.
    private static let leaseInterval: Duration = .seconds(10)

    private let record: TaskRecord
    private let context: NotifyContext
    /// When the submitter's destination was set.
    private let since: WallTime
    private let text: NewsText

    /// What is to be told now.
    private(set) var news: [News] = []
    /// When more may be due, if nothing changes.
    private(set) var nextLook: WallTime?

    init(
        of record: TaskRecord, isExpiring: Bool, idleTime: Duration?, _ absent: AbsentNodes,
        since: WallTime, _ context: NotifyContext
    ) {
        (self.record, self.context, self.since) = (record, context, since)
        text = NewsText(record, context.table)
        if record.isSchedule { addRuns() }
        guard record.isListed, record.spec.notify != [] else { return }
        if let idleTime, record.outcome == nil, !record.isCancelRequested {
            // The mark is the day's number, so a task gets one such message a day.
            let day = UInt64(clamping: context.wall.milliseconds / 86_400_000) + 1
            let warning = text.idleGPU(on: context.nodeName, for: idleTime)
            add(.idleGPU, mark: day, warning, isBad: true)
        }
        let isQuiet = record.spec.submittingTask != nil || record.spec.owningSchedule != nil
        guard record.spec.notify != nil || !isQuiet else { return }
        if record.outcome != nil {
            addEnd()
        } else if !record.isCancelRequested {
            let chunks = context.table.openChunkRows(of: record.id)
            addProgress(chunks)
            if !record.state.isTerminal {
                addRequeue()
                addLostNode(chunks, absent)
            }
        }
        if isExpiring {
            let summary = context.table.resultSummary(of: record)
            let end = context.table.keptUntil(record, summary)
            let warning = text.expiry(in: end.map { $0 - context.wall })
            add(.results, mark: 1, warning, isBad: true)
        }
    }

    /// The events that the submitter has chosen, or else the usual ones.
    private var events: NotifyEvents {
        if let chosen = record.spec.notify { return chosen }
        var events: NotifyEvents = .fail
        if record.closed.map({ $0 - record.submitted >= Self.quickEnd }) == true {
            events.insert(.end)
        }
        if record.spec.timeLimit ?? .zero >= Self.warnedLimitMin { events.insert(.time90) }
        return events
    }

    private mutating func add(
        _ topic: SentMarks.Topic, mark: UInt64, _ text: @autoclosure () -> String,
        isBad: Bool = false, source: TaskID? = nil
    ) {
        guard record.sent[topic] < mark else { return }
        news.append(
            News(
                subject: .task(record.id), topic: topic, mark: mark, text: text(), isBad: isBad,
                source: source))
    }

    private mutating func addProgress(_ chunks: [TaskRecord]) {
        let (events, text) = (events, text)
        let running = ([record] + chunks).filter { $0.state == .running }
        if events.contains(.start), !running.isEmpty { add(.start, mark: 1, text.start) }
        // The start of a chunk is not that of its current member.
        let timed = running.filter { $0.spec.chunk?.hasSeveralMembers != true }.compactMap { part in
            part.latestAttempt?.started.flatMap { start in part.spec.timeLimit.map { (start, $0) } }
        }
        guard let (start, limit) = timed.min(by: { $0.0 + $0.1 < $1.0 + $1.1 }) else { return }
        let shares: [(NotifyEvents, Int)] = [(.time90, 90), (.time80, 80), (.time50, 50)]
        for (event, percent) in shares where events.contains(event) {
            let used = limit * percent / 100
            guard start + used <= context.wall else {
                nextLook = start + used
                continue
            }
            let left = start + limit - context.wall
            guard left > .zero else { return }
            let mark = UInt64(clamping: used.nanoseconds / 1_000_000)
            return add(.timeLimit, mark: mark, text.nearLimit(limit, left: left), isBad: true)
        }
    }

    private mutating func addRequeue() {
        guard events.contains(.requeue),
            let row = record.attempts.last(where: { $0.hasRunAndEnded || record.isLoss($0) })
        else { return }
        let (mark, text) = (UInt64(record.number(of: row)), text)
        guard record.isLoss(row) else { return add(.requeue, mark: mark, text.requeue) }
        addLoss(.requeue, mark: mark, text.restart)
    }

    /// Adds that the task waits for an absent node, or starts over without it.
    ///
    /// Both have one mark for each attempt, and one for a whole array.
    private mutating func addLostNode(_ chunks: [TaskRecord], _ absent: AbsentNodes) {
        guard record.spec.notify?.contains(.requeue) ?? true else { return }
        let isArray = record.spec.array != nil
        let parts = isArray ? chunks.filter { !$0.state.isTerminal } : [record]
        let ranks = record.state == .running ? context.table.ranks(of: record) : []
        let awaited = (parts + ranks).lazy.compactMap(\.latestAttempt)
            .compactMap { $0.phase.isTerminal ? nil : absent[$0.node] }.first
        // With `requeue`, `addRequeue` tells of each restart, except in an array.
        let losers = record.spec.notify == nil || isArray ? parts : []
        let loss = losers.lazy.compactMap { [since] in $0.lastLoss(since: since) }.first
        guard awaited != nil || loss != nil else { return }
        let row = awaited == nil ? loss : record.latestAttempt
        let mark = SentMarks.lossMark(ofAttempt: isArray ? 1 : row.map(record.number) ?? 1)
        addLoss(.start, mark: mark, awaited.map(text.wait) ?? text.restart)
    }

    /// Adds news of a loss, unless this node is cut off: the others then tell of its tasks.
    private mutating func addLoss(_ topic: SentMarks.Topic, mark: UInt64, _ text: String) {
        guard !context.hasLease else { return add(topic, mark: mark, text, isBad: true) }
        let soon = context.wall + Self.leaseInterval
        if record.sent[topic] < mark { nextLook = min(nextLook ?? soon, soon) }
    }

    private mutating func addEnd() {
        guard let outcome = record.outcome, let closed = record.closed,
            max(closed, record.submitted) >= since, record.skip == nil
        else { return }
        let isBad = outcome.kind != .complete
        var wanted: NotifyEvents = isBad ? [.end, .fail] : .end
        let parts = [record] + context.table.chunkRows(of: record.id)
        if parts.contains(where: { $0.hasTimedOut || $0.mayHideTimeout }) {
            wanted.insert(.timeout)
        }
        guard !events.isDisjoint(with: wanted), !isOwnersCancel else { return }
        let text = text
        add(.end, mark: 1, text.end, isBad: isBad, source: record.id)
    }

    /// Whether the task ended because its owner canceled it, or a task that it waited for.
    private var isOwnersCancel: Bool {
        var (open, seen) = ([record], Set([record.id]))
        while let task = open.popLast(), seen.count <= Self.ancestorsMax {
            guard task.outcome?.kind == .canceled else { continue }
            // An older node records no name, and a canceled chunk can stop an array without a flag.
            if task.isCancelRequested || !(task.outcome?.reason.hasText ?? false) {
                if task.canceler ?? task.spec.submitter == record.spec.submitter { return true }
                continue
            }
            open += task.spec.dependencies.filter { seen.insert($0.parent).inserted }
                .compactMap { context.table.record($0.parent) }
        }
        return false
    }

    /// Adds a schedule's first failure, or its recovery.
    ///
    /// The mark is twice the time of the last run that was told of, plus 1 if that run failed.
    private mutating func addRuns() {
        guard record.spec.notify == nil else { return }
        let told = record.sent[.end]
        let changes = context.table.runs(of: record.id).compactMap { run -> (UInt64, TaskRecord)? in
            guard let kind = run.outcome?.kind, kind != .canceled, let closed = run.closed,
                closed >= since
            else { return nil }
            let mark =
                UInt64(clamping: run.submitted.milliseconds) << 1 | (kind == .complete ? 0 : 1)
            return mark > told && mark % 2 != told % 2 ? (mark, run) : nil
        }
        guard let (mark, run) = changes.min(by: { $0.0 < $1.0 }) else { return }
        let text = text
        add(.end, mark: mark, text.change(at: run), isBad: mark % 2 == 1, source: run.id)
    }
}

extension SentMarks {
    /// The mark of a lost or absent node, under the topic `start`, whose own news has the mark 1.
    ///
    /// A node of 0.7.0 stores and merges such a mark, but finds no news in it.
    static func lossMark(ofAttempt number: Int) -> UInt64 { 1 + UInt64(max(number, 1)) }
}

extension TaskRecord {
    /// Whether an attempt ran and lost its node; a preemption or a lack of memory has a cause.
    fileprivate func isLoss(_ row: AttemptRow) -> Bool {
        guard row.phase == .running else {
            return row.started != nil && row.phase == .lost && row.reason.cause == nil
        }
        // If another node claims the task first, nobody marks the attempt as lost.
        return attempts.contains {
            $0.token > row.token && $0.count == row.count.next(after: .loss)
        }
    }

    /// The last attempt that lost its node, unless the next one was claimed before `time`.
    fileprivate func lastLoss(since time: WallTime) -> AttemptRow? {
        let rows = attempts
        guard let index = rows.lastIndex(where: isLoss) else { return nil }
        let restart = rows.dropFirst(index + 1).first?.claimed
        return max(restart ?? time, submitted) >= time ? rows[index] : nil
    }

    /// Whether this is a failed chunk of several members that ran for as long as one of them may.
    ///
    /// Only the chunk's log says why a member has failed.
    fileprivate var mayHideTimeout: Bool {
        guard outcome?.kind == .failed, spec.chunk?.hasSeveralMembers == true,
            let limit = spec.timeLimit, let start = latestAttempt?.started,
            let end = latestAttempt?.ended
        else { return false }
        return end - start >= limit
    }
}

extension AttemptRow {
    fileprivate var hasRunAndEnded: Bool { started != nil && phase.isTerminal }
}
