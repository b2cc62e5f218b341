import Execution
import Model
import Table

/// Delays claims of tasks that request no resources, until earlier ones have been measured.
///
/// An unmeasured task is assumed to use one core, and as much memory as earlier members of its
/// array. As in TCP's slow start, each task that turns out to use little lets more similar tasks
/// start. See `Docs/Internals/Decisions/0109`.
struct SlowStart: Sendable {
    /// Why a task is not claimed yet.
    enum Hold {
        /// Tasks that are not yet measured might be using all free cores.
        ///
        /// The wait is brief, so no other task may overtake this task.
        case cores
        /// Similar tasks that are running may still grow into the free memory.
        ///
        /// The wait can be long, so other tasks may overtake this task.
        case siblings
    }

    /// Tasks that are expected to behave alike.
    private enum Kind: Hashable {
        case array(TaskID)
        case program(String?)

        init(_ spec: TaskSpec) {
            self = spec.chunk.map { .array($0.array) } ?? .program(spec.command.first)
        }
    }

    private struct Entry {
        enum Stage { case unmeasured, slowToCreate, measured, mature }

        /// The task's container; `nil` until the lock has answered.
        let container: ContainerID?
        /// When the task was claimed, or when it started if its container was slow to create.
        var since: Instant
        /// The memory that had to be free for the claim.
        let demandBytes: UInt64
        /// The resources counted for the task: the larger of its reservation and its use.
        var counted: Resources
        /// When the task was last measured, or last found not to have started yet.
        var lastSeen: Instant
        var peakBytes: UInt64?
        var stage = Stage.unmeasured
    }

    private struct Group {
        var entries: [TaskID: Entry] = [:]
        /// How many unmeasured tasks may start without counting as a core each.
        var credit = 0
        /// Whether slow start has delayed a task of this group.
        ///
        /// While this is false, only array members raise `credit`, so that a small batch of plain
        /// tasks spreads over the nodes.
        var wasHeld = false
        /// The peak memory of the array's members here; it decays as smaller members end.
        var memberBytes: UInt64 = 0
        var lastClaim: Instant

        /// The number of unmeasured tasks, and the CPU to add so that all but `credit` of them
        /// count as one core each.
        func weight(withSlow: Bool = false) -> (count: Int, cpuMillis: Int) {
            var (count, sum) = (0, 0)
            for entry in entries.values
            where entry.stage == .unmeasured || withSlow && entry.stage == .slowToCreate {
                count += 1
                sum += max(0, 1_000 - Int(entry.counted.cpuMillis))
            }
            return (count, count > credit ? sum * (count - credit) / count : 0)
        }

        /// The memory that the group's recently started tasks are still expected to take.
        var pendingMemory: Resources {
            entries.values.lazy.filter { $0.stage != .mature }.reduce(.zero) {
                $0 + SlowStart.memory(max(memberBytes, $1.demandBytes)).left(after: $1.counted)
            }
        }

        mutating func provedLight(_ spec: TaskSpec, peakBytes: UInt64) {
            if spec.chunk != nil || wasHeld && peakBytes <= spec.resources.memoryBytes {
                credit += 2
            }
        }
    }

    /// How long a task without measurements delays others: three sampling intervals.
    static let silenceMax: Duration = .seconds(6)
    /// For how long after its claim a task's memory is expected to grow.
    static let growthTimeMax: Duration = .seconds(60)
    /// Memory growth below this between two measurements is noise.
    private static let growthBytesMin: UInt64 = 8 << 20
    /// The most CPU that a task may use and count as light: a fifth of a core.
    private static let lightMillisMax: UInt32 = 200

    /// The groups of similar tasks that run on this node, or did within `silenceMax`.
    private var groups: [Kind: Group] = [:]
    private var asked: [TaskID: Kind] = [:]

    // MARK: Events

    /// Starts tracking a task whose claim was requested, or was granted as `container`.
    mutating func add(
        _ task: TaskID, as container: ContainerID? = nil, _ spec: TaskSpec, demand: Resources,
        at now: Instant
    ) {
        guard Self.applies(to: spec, demand) else { return }
        let kind = Kind(spec)
        if container == nil { asked[task] = kind }
        groups[kind, default: Group(lastClaim: now)].lastClaim = now
        groups[kind]?.entries[task] = Entry(
            container: container, since: now, demandBytes: demand.memoryBytes,
            counted: container == nil ? demand : spec.resources, lastSeen: now)
    }

    /// Removes a pending claim, once the lock has answered or never will.
    mutating func answered(_ task: TaskID) {
        if let kind = asked.removeValue(forKey: task) { groups[kind]?.entries[task] = nil }
    }

    /// Records that slow start delayed a task with this spec.
    mutating func held(_ spec: TaskSpec) { groups[Kind(spec)]?.wasHeld = true }

    /// Records a task's use; it counts as measured once it is 1 s old and its memory is stable.
    mutating func measured(_ use: Resources, of task: Allocation, wall: WallTime, at now: Instant) {
        update(task) { group, entry in
            let (spec, before) = (task.spec, entry.peakBytes ?? 0)
            let isEarly = entry.peakBytes == nil && wall - (task.started ?? wall) < .seconds(1)
            let peak = max(before, use.memoryBytes)
            (entry.peakBytes, entry.lastSeen) = (peak, now)
            entry.counted = spec.resources + spec.overuse(at: use)
            if spec.chunk != nil { group.memberBytes = max(group.memberBytes, peak) }
            guard entry.stage == .unmeasured, !isEarly else { return }
            if use.cpuMillis > Self.lightMillisMax { group.credit = 0 }
            guard peak - before <= max(Self.growthBytesMin, before / 8) else { return }
            entry.stage = .measured
            if use.cpuMillis <= Self.lightMillisMax { group.provedLight(spec, peakBytes: peak) }
        }
    }

    /// Records a task's end; if it was too short to be sampled, its total usage is used instead.
    mutating func released(_ task: Allocation, at now: Instant) {
        update(task, keeps: false) { group, entry in
            guard let started = task.started else { return }
            let time = task.ended.map { $0 - started } ?? now - entry.since
            let isShort = entry.stage == .unmeasured
            // Use the memory peak reported at exit only for tasks too short to have been sampled.
            let total = isShort && time < Self.silenceMax ? task.usage?.memoryPeakBytes : nil
            let peak = max(entry.peakBytes ?? 0, total ?? 0)
            if task.spec.chunk != nil { group.memberBytes = max(peak, group.memberBytes / 8 * 7) }
            guard isShort else { return }
            // Without usage totals, assume that the task used little CPU only if its run was very
            // short.
            let isLight =
                task.usage.map {
                    time < .seconds(1) || .microseconds($0.cpuMicroseconds) < time / 5
                }
                ?? (time < .milliseconds(250))
            if isLight { group.provedLight(task.spec, peakBytes: peak) } else { group.credit /= 2 }
        }
    }

    /// Ages the tracked tasks and drops idle groups of them; returns whether any group existed.
    mutating func expire(_ supervisor: ContainerSupervisor, at now: Instant) -> Bool {
        let hadTasks = !groups.isEmpty
        groups = groups.compactMapValues { group in
            var group = group
            group.entries = group.entries.compactMapValues { Self.aged($0, supervisor, at: now) }
            guard now - group.lastClaim >= Self.silenceMax else { return group }
            (group.credit, group.wasHeld) = (0, false)
            return group.entries.isEmpty ? nil : group
        }
        return hadTasks
    }

    // MARK: Queries

    /// The extra CPU needed to count each task that is not yet measured as one full core.
    var cpuMillis: Int { groups.values.reduce(0) { $0 + $1.weight().cpuMillis } }

    /// Why a task must wait although its `demand` fits into `room`; `nil` if it need not.
    ///
    /// `mayBePassed` is false for a task that room is kept for: others must not overtake it.
    func hold(on spec: TaskSpec, demand: Resources, room: Resources, mayBePassed: Bool) -> Hold? {
        guard Self.applies(to: spec, demand) else { return nil }
        let own = groups[Kind(spec)] ?? Group(lastClaim: .zero)
        // Assume the array's past memory peak only while some of its members run on this node;
        // otherwise small tasks could starve the array.
        let expected = max(demand.memoryBytes, own.entries.isEmpty ? 0 : own.memberBytes)
        if mayBePassed, expected > spec.resources.memoryBytes,
            !groups.values.reduce(Self.memory(expected), { $0 + $1.pendingMemory }).fits(
                within: room)
        {
            return .siblings
        }
        let weight = own.weight(withSlow: mayBePassed && spec.chunk != nil)
        guard weight.count >= own.credit else { return nil }
        let spare = Int(room.left(after: demand).cpuMillis)
        return cpuMillis > spare ? .cores : weight.cpuMillis > spare ? .siblings : nil
    }

    // MARK: Helpers

    /// Whether slow start applies: only to single-node tasks that request no resources.
    ///
    /// Claims made only to close a task are exempt, and so are head jobs, which mostly wait.
    private static func applies(to spec: TaskSpec, _ demand: Resources) -> Bool {
        spec.unnamedLimits.contains([.cpu, .memory]) && demand != .zero && demand.counts.isEmpty
            && spec.kind.startsAlone && !spec.options.hasClient
    }

    private static func memory(_ bytes: UInt64) -> Resources {
        Resources(cpuMillis: 0, memoryBytes: bytes)
    }

    private static func aged(_ entry: Entry, _ supervisor: ContainerSupervisor, at now: Instant)
        -> Entry?
    {
        guard let id = entry.container else { return entry }
        guard let phase = supervisor.live(id)?.phase else { return nil }
        var entry = entry
        if phase != .running {
            entry.lastSeen = now
            if now - entry.since >= silenceMax { entry.stage = .slowToCreate }
        } else if entry.stage == .slowToCreate {
            (entry.stage, entry.since, entry.lastSeen) = (.unmeasured, now, now)
        } else if now - entry.since >= growthTimeMax {
            entry.stage = .mature
        } else if now - entry.lastSeen >= silenceMax {
            entry.stage = .measured
        }
        return entry
    }

    private mutating func update(
        _ task: Allocation, keeps: Bool = true, _ change: (inout Group, inout Entry) -> Void
    ) {
        guard let index = groups.index(forKey: Kind(task.spec)),
            var entry = groups.values[index].entries[task.id.task], entry.container == task.id
        else { return }
        change(&groups.values[index], &entry)
        groups.values[index].entries[task.id.task] = keeps ? entry : nil
    }
}
