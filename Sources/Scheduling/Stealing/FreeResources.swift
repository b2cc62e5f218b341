import Model
import Table

/// What a node has left for one more task: by its books, by what its tasks use, and by what the machine reports.
struct FreeResources: Sendable {
    /// What the node gives to tasks.
    var capacity: Resources
    /// How many of its GPUs other programs have filled.
    var busyGPUCount: UInt32 = 0
    /// What its tasks use beyond their reservations.
    var overuse = Overuse()
    /// What its tasks reserve, and those that the lock was asked for.
    private(set) var reserved = HolderIndex.Usage()
    /// What the machine has left beside all bookkeeping, as its driver said last.
    private(set) var pressure: MachinePressure?
    /// How many such reports there were.
    private(set) var reportCount = 0
    /// For each of the last ones, the memory that the machine had for tasks: what was available, and
    /// what they had reserved.
    private var memoryForTasks: [UInt64] = []
    /// The memory that was reserved since the last one and is not free again, in bytes.
    private var newlyReservedBytes: UInt64 = 0
    /// Until when the node takes no tasks, since it could not make a container.
    private(set) var backoffEnd: Instant?
    /// How many such rests there were since it last made one.
    private var backoffCount = 0

    /// One core of many would not outweigh a first candidate's head start over idle nodes.
    private static let loadStep = 0.25

    init(capacity: Resources) {
        self.capacity = capacity
    }

    // MARK: Events

    mutating func reserve(_ resources: Resources) {
        reserved.add(resources)
        newlyReservedBytes =
            newlyReservedBytes.addingReportingOverflow(resources.memoryBytes).partialValue
    }

    /// `reports` is what `reportCount` was when the resources were reserved.
    mutating func release(_ resources: Resources, reservedAfter reports: Int) {
        reserved.subtract(resources)
        if reports == reportCount {
            newlyReservedBytes -= min(newlyReservedBytes, resources.memoryBytes)
        }
    }

    /// Takes in a report of the machine.
    ///
    /// Programs take their memory some time after they were given it, and until then it looks
    /// available. So the least counts that the machine had for all tasks in the last reports: a task that
    /// has just begun is in none of the earlier ones, and one that uses less than it reserves leaves the
    /// rest to others once it is in all of them.
    mutating func felt(_ pressure: MachinePressure) {
        self.pressure = pressure
        reportCount += 1
        newlyReservedBytes = 0
        let available = Resources(cpuMillis: 0, memoryBytes: pressure.memoryAvailableBytes)
        memoryForTasks.append((available + taken).memoryBytes)
        if memoryForTasks.count > Stealer.reportsMax { memoryForTasks.removeFirst() }
    }

    /// Begins a rest of a second, and of twice as long each time after that, up to a minute.
    ///
    /// - Returns: Its length; `nil` during a rest, since what was claimed before that says nothing new.
    mutating func backOff(at now: Instant) -> Duration? {
        if let end = backoffEnd, end > now { return nil }
        let backoff = RestartBackoff.delay(doublings: backoffCount)
        backoffEnd = now + backoff
        backoffCount += 1
        return backoff
    }

    /// Ends a rest that is over.
    mutating func endBackoff(at now: Instant) {
        if let end = backoffEnd, end <= now { backoffEnd = nil }
    }

    /// The node has made a container: it rests no more, and the next rest is a short one.
    mutating func recover() { (backoffEnd, backoffCount) = (nil, 0) }

    // MARK: Queries

    /// What the node's tasks count for: each the larger of its reservation and its measured use.
    var taken: Resources { reserved.resources + overuse.total }

    /// The load that goes into the steal delay of a task.
    func load(with resources: Resources, unmeasuredMillis: Int) -> Double {
        guard unmeasuredMillis > 0 else { return (taken + resources).dominantShare(of: capacity) }
        let weight = Resources(cpuMillis: UInt32(clamping: unmeasuredMillis), memoryBytes: 0)
        return min(1, Self.loadStep + (taken + resources + weight).dominantShare(of: capacity))
    }

    /// The share of a full node's steal delay that programs outside Magpie add.
    var outsideLoad: Double {
        pressure.map { $0.outsideLoad > 0 ? min(1, Self.loadStep + $0.outsideLoad) : 0 } ?? 0
    }

    /// What is left, once tasks that take so much have ended.
    func room(freeing freed: Resources = .zero) -> Resources {
        var room = room(beside: taken.left(after: freed))
        guard let pressure else { return room }
        // What a task has given back it may not have used: the next report tells.
        let reported = Resources(cpuMillis: 0, memoryBytes: pressure.memoryAvailableBytes)
        let available = (reported + freed).memoryBytes
        room.memoryBytes = min(room.memoryBytes, available - min(available, newlyReservedBytes))
        return room
    }

    /// What would be left if the node's tasks took so much.
    func room(beside taken: Resources) -> Resources {
        var room = capacity.left(after: taken)
        if busyGPUCount > 0 {
            room.counts = room.counts.left(
                after: ResourceCounts([ResourceCounts.gpu: busyGPUCount]))
        }
        guard backoffEnd == nil, pressure?.isDiskFull != true else { return .zero }
        guard let forTasks = memoryForTasks.min() else { return room }
        room.memoryBytes = min(room.memoryBytes, forTasks - min(forTasks, taken.memoryBytes))
        return room
    }
}

/// A machine's free memory and disk space, counting programs outside Magpie too.
package struct MachinePressure: Hashable, Sendable {
    /// Memory that can still be had without swapping, in bytes.
    package var memoryAvailableBytes: UInt64
    /// Whether the disk that holds state has less room than it needs to go on safely, for bytes or for
    /// files, or can't be changed at all.
    package var isDiskFull: Bool
    /// The share of the cores that programs outside Magpie keep busy, from 0 to 1.
    package var outsideLoad = 0.0

    /// Makes a report.
    package init(memoryAvailableBytes: UInt64, isDiskFull: Bool) {
        self.memoryAvailableBytes = memoryAvailableBytes
        self.isDiskFull = isDiskFull
    }
}
