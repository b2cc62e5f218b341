import Execution
package import Model
package import Table

/// Keeps the daily totals of what this node has run, which outlast the tasks' records.
///
/// An attempt is open from its claim on. Its end moves it into the totals, in one write that goes
/// to the disk with the attempt's row, so a crash neither loses nor repeats it
/// (`Docs/Internals/Decisions/0125`).
package struct UsageLedger: Sendable {
    private enum Key: Hashable, Sendable {
        case start
        case day(Int64, submitter: String)
        case open(ContainerID)
    }

    /// For how many days a report can be made.
    package static let daysCovered = 400
    /// How many days that have any use are kept.
    ///
    /// Days are dropped by their number, never by their age, so a clock that is years ahead drops
    /// nothing. An attempt during which the clock jumps adds `daysCovered` at most.
    private static let daysMax = 2 * daysCovered
    /// The most submitters of one day; further ones count as unknown.
    private static let submittersMax = 1_024
    /// How often the disk learns that the open attempts still run.
    package static let markInterval: Duration = .seconds(60)

    private let mutation: NodeMutation?
    /// When this node began to keep totals.
    private var start: WallTime
    private var days: [Int64: [String: DayUsage]] = [:]
    private var open: [ContainerID: OpenRun] = [:]
    /// The rows that no write in flight has, and those of each write in flight.
    private var dirty: Set<Key> = []
    private var unsaved: [PersistTicket: Set<Key>] = [:]
    private var nextMark: Instant

    /// Restores the totals, and learns what it can about the attempts that were open.
    package init(
        restored: DurableImage, _ table: TaskTable, _ containers: [AdoptedContainer],
        mutation: NodeMutation?, wall: WallTime, at now: Instant
    ) {
        (self.mutation, start, nextMark) = (mutation, wall, now + Self.markInterval)
        for row in restored[.usage] {
            switch try? UsageRow(decoding: row.value) {
            case .start(let time): start = time
            case .day(let day, let submitter, let usage): days[day, default: [:]][submitter] = usage
            case .open(let id, var run):
                run.start = run.start ?? table.attempt(id)?.started
                open[id] = run
            case nil: continue
            }
        }
        if restored[.usage].isEmpty { dirty = [.start] }
        for container in containers {
            let end = container.state == .started ? wall : container.ended
            open[container.id]?.learn(end: end, usage: container.usage)
        }
    }

    // MARK: Events

    /// Opens an attempt, or adds it to the totals if its row says that it has ended.
    package mutating func count(_ id: ContainerID, _ spec: TaskSpec, _ row: AttemptRow) {
        guard row.phase.isTerminal else { return begin(id, spec, row.reason.gpus, at: row.started) }
        guard open.removeValue(forKey: id) != nil else { return }
        if !mutation.isOn(.countsAttemptsAgain) { dirty.insert(.open(id)) }
        let members = spec.chunk?.indices.count ?? 1
        guard let run = EndedRun(UsedAttempt(row), of: spec, memberCount: members) else { return }
        add(run, of: spec.submitter ?? "")
    }

    /// Opens an attempt that has not ended, unless it is open; `start` is `nil` until it runs.
    package mutating func begin(
        _ id: ContainerID, _ spec: TaskSpec, _ gpus: GPUUsage?, at start: WallTime?
    ) {
        let reservation = Reservation(spec, card: gpus?.cardMebibytes)
        // A part that preempts other tasks gets its card after its claim.
        if open[id].map({
            $0.start == nil && $0.reservation.resources.gpuShare != reservation.resources.gpuShare
        }) ?? true {
            open[id] = OpenRun(submitter: spec.submitter ?? "", reservation: reservation)
            dirty.insert(.open(id))
        }
        guard let start, open[id]?.start == nil else { return }
        open[id]?.start = start
    }

    /// Ends the open attempts that the node no longer holds, and notes that the others still run.
    ///
    /// After a power cut, an attempt thus counts until its last `markInterval`.
    package mutating func keepHouse(isHeld: (ContainerID) -> Bool, wall: WallTime, at now: Instant)
    {
        let isMarkDue = nextMark <= now
        if isMarkDue { nextMark = now + Self.markInterval }
        for (id, run) in open.sorted(by: { $0.key < $1.key }) {
            if !isHeld(id) {
                open[id] = nil
                if let ended = run.ended { add(ended, of: run.submitter) }
            } else if isMarkDue, run.start != nil {
                open[id]?.learn(end: wall, usage: nil)
            } else {
                continue
            }
            dirty.insert(.open(id))
        }
    }

    // MARK: Disk

    /// Whether rows wait for a write.
    package var hasWrites: Bool { !dirty.isEmpty }

    /// The changed rows, for the write with this ticket.
    package mutating func takeWrites(for ticket: PersistTicket) -> [DurableWrite] {
        guard !dirty.isEmpty else { return [] }
        defer { (unsaved[ticket], dirty) = (dirty, []) }
        return dirty.map(write).sorted { $0.key.lexicographicallyPrecedes($1.key) }.map {
            key, row in
            row.map { .put(.usage, key: key, value: $0.encoded) } ?? .delete(.usage, key: key)
        }
    }

    /// Records the result of any disk write; the rows of a failed one are written again.
    package mutating func persisted(_ ticket: PersistTicket, isDone: Bool) {
        guard !unsaved.isEmpty, let keys = unsaved.removeValue(forKey: ticket), !isDone else {
            return
        }
        // All later writes fail too, so the next one must have their rows.
        dirty.formUnion(keys.union(unsaved.values.joined()))
    }

    // MARK: Queries

    /// The totals of the days that a period touches.
    package func usage(in period: UsagePeriod) -> NodeUsage {
        var usage = NodeUsage(start: start)
        for (index, run) in period.dayRuns.enumerated() {
            var sums: [String: DayUsage] = [:]
            for day in days.keys.sorted() {
                guard let time = UsagePeriod(day: day).since, run.overlaps(from: time, to: time)
                else { continue }
                sums.merge(days[day] ?? [:]) { $0.joined(with: $1) }
            }
            usage.parts += sums.sorted { $0.key < $1.key }.map {
                NodeUsage.Part(run: index, submitter: $0, usage: $1)
            }
        }
        usage.parts = Array(usage.parts.prefix(NodeUsage.partsMax))
        return usage
    }

    /// Whether the disk has every change, and no attempt is open.
    var isSettled: Bool { dirty.isEmpty && unsaved.isEmpty && open.isEmpty }

    // MARK: Helpers

    private mutating func add(_ run: EndedRun, of submitter: String) {
        let last = UsagePeriod.day(of: run.end)
        let first = max(UsagePeriod.day(of: run.start), last - Int64(Self.daysCovered - 1))
        for day in first...last {
            let known = days[day] ?? [:]
            let name = known[submitter] != nil || known.count < Self.submittersMax ? submitter : ""
            let usage = DayUsage(run, on: UsagePeriod(day: day))
            days[day, default: [:]][name] = known[name]?.joined(with: usage) ?? usage
            dirty.insert(.day(day, submitter: name))
        }
        // A clock that was wrong at first must not hide the attempts after its correction.
        if run.end < start { (start, _) = (run.end, dirty.insert(.start)) }
        while days.count > Self.daysMax, let oldest = days.keys.min() {
            for name in (days.removeValue(forKey: oldest) ?? [:]).keys {
                dirty.insert(.day(oldest, submitter: name))
            }
        }
    }

    /// A row's key on disk, and its content; `nil` if it is gone.
    private func write(of key: Key) -> (key: [UInt8], row: UsageRow?) {
        var writer = ByteWriter()
        switch key {
        case .start: return ([0], .start(start))
        case .day(let day, let submitter):
            writer.fixed64(UInt64(day))
            return (
                [1] + writer.bytes + submitter.utf8,
                days[day]?[submitter].map { .day(day, submitter: submitter, $0) }
            )
        case .open(let id): return ([2] + id.encoded, open[id].map { .open(id, $0) })
        }
    }
}
