import Model
import Table

/// A node's free capacity, from reservations, measured use and the machine's reports.
struct FreeResources: Sendable {
    var capacity: Resources
    /// How many of the node's GPUs are occupied by programs outside Magpie.
    private var busyGPUCount: UInt32 = 0
    /// How many of the free GPUs share their time with such programs.
    private var slowGPUCount: UInt32 = 0
    /// The room for parts of GPUs.
    var gpus = GPURoom()
    /// What the node's tasks use beyond their reservations.
    var overuse = Overuse()
    /// The reservations of the node's tasks and pending claims.
    private(set) var reserved = HolderIndex.Usage()
    /// The driver's latest report of the machine's free memory and disk.
    private(set) var pressure: MachinePressure?
    /// How many reports of the machine's free memory and disk have arrived.
    private(set) var reportCount = 0
    /// For each recent free-memory report, the available memory plus the memory that tasks held.
    private var memoryForTasks: [UInt64] = []
    /// The bytes reserved since the last free-memory report and not yet released.
    private var newlyReservedBytes: UInt64 = 0
    /// Until when the node takes no tasks, after failing to create a container.
    private(set) var backoffEnd: Instant?
    /// The backoffs since the node last created a container.
    private var backoffCount = 0

    /// A fixed amount added to the node's load while it runs unmeasured tasks or non-Magpie
    /// programs.
    ///
    /// Even one busy core thus lengthens the steal delay by more than the gap between two stealing
    /// ranks.
    private static let loadStep = 0.25

    init(capacity: Resources) {
        self.capacity = capacity
    }

    // MARK: Events

    /// Sets how many GPUs outside programs occupy, and how many more they slow down.
    mutating func withhold(busy: Int, slow: Int) {
        (busyGPUCount, slowGPUCount) = (UInt32(busy), UInt32(slow))
    }

    mutating func reserve(_ resources: Resources) {
        reserved.add(resources)
        newlyReservedBytes =
            newlyReservedBytes.addingReportingOverflow(resources.memoryBytes).partialValue
    }

    /// Frees a reservation, which was made when `reportCount` was `reports`.
    mutating func release(_ resources: Resources, reservedAfter reports: Int) {
        reserved.subtract(resources)
        if reports == reportCount {
            newlyReservedBytes -= min(newlyReservedBytes, resources.memoryBytes)
        }
    }

    /// Records the driver's report of the machine's free memory and disk.
    ///
    /// Memory that a new task has reserved but not yet allocated looks free, so the node uses the
    /// lowest recent value of `memoryForTasks`. That memory thus counts as free only once all
    /// recent reports include the task.
    mutating func felt(_ pressure: MachinePressure) {
        self.pressure = pressure
        reportCount += 1
        newlyReservedBytes = 0
        let available = Resources(cpuMillis: 0, memoryBytes: pressure.memoryAvailableBytes)
        memoryForTasks.append((available + taken).memoryBytes)
        if memoryForTasks.count > Stealer.reportsMax { memoryForTasks.removeFirst() }
    }

    /// Begins a backoff of one second, doubling each time, up to a minute.
    ///
    /// - Returns: Its length; `nil` if a backoff is already running, which is not extended.
    mutating func backOff(at now: Instant) -> Duration? {
        if let end = backoffEnd, end > now { return nil }
        let backoff = RestartBackoff.delay(doublings: backoffCount)
        backoffEnd = now + backoff
        backoffCount += 1
        return backoff
    }

    mutating func endBackoff(at now: Instant) {
        if let end = backoffEnd, end <= now { backoffEnd = nil }
    }

    /// Ends the backoff and resets its length, after a container was created.
    mutating func recover() { (backoffEnd, backoffCount) = (nil, 0) }

    // MARK: Queries

    /// The sum, over the node's tasks, of the larger of reservation and measured use.
    var taken: Resources { reserved.resources + overuse.total }

    /// The node's load after taking a task with `resources`, as input to the steal delay.
    func load(with resources: Resources, unmeasuredMillis: Int) -> Double {
        guard unmeasuredMillis > 0 else { return (taken + resources).dominantShare(of: capacity) }
        let weight = Resources(cpuMillis: UInt32(clamping: unmeasuredMillis), memoryBytes: 0)
        return min(1, Self.loadStep + (taken + resources + weight).dominantShare(of: capacity))
    }

    /// The load, 0…1, that programs outside Magpie add when this node's steal delay is computed.
    ///
    /// It is 1 for a task that would get a GPU on which they compute. So it is for a part that
    /// would take a free GPU, since a peer may have room on a used one.
    func outsideLoad(for resources: Resources) -> Double {
        if gpus.opensCard(for: resources) { return 1 }
        let gpu = ResourceCounts.gpu
        if slowGPUCount > 0, resources.counts[gpu] > 0,
            resources.counts[gpu] + slowGPUCount > room().counts[gpu]
        {
            return 1
        }
        return pressure.map { $0.outsideLoad > 0 ? min(1, Self.loadStep + $0.outsideLoad) : 0 } ?? 0
    }

    /// Whether a task would fit if the running tasks used no more than they reserve.
    func isBlockedByOveruse(_ resources: Resources) -> Bool {
        (reserved.resources + resources).withoutPart.fits(within: capacity)
            && !(taken + resources).withoutPart.fits(within: capacity)
    }

    /// The room that the node would have without any task.
    var idleRoom: Resources {
        var room = room(beside: .zero)
        if !takesNothing { room.offerPart(upTo: gpus.idleMebibytes) }
        return room
    }

    func room(freeing victims: [Victim] = []) -> Resources {
        let freed = victims.reduce(.zero) { $0 + $1.freed } as Resources
        var room = room(beside: taken.left(after: freed))
        if !takesNothing { gpus.correct(&room, freeing: victims.map(\.id)) }
        guard let pressure else { return room }
        // Don't count reservations released since the free-memory report as extra free memory,
        // since their tasks may never have used that memory.
        let reported = Resources(cpuMillis: 0, memoryBytes: pressure.memoryAvailableBytes)
        let available = (reported + freed).memoryBytes
        room.memoryBytes = min(room.memoryBytes, available - min(available, newlyReservedBytes))
        return room
    }

    private var takesNothing: Bool { backoffEnd != nil || pressure?.isDiskFull == true }

    /// The capacity that is free if the node's tasks occupy `taken`, apart from parts of GPUs.
    private func room(beside taken: Resources) -> Resources {
        guard !takesNothing else { return .zero }
        var room = capacity.left(after: taken)
        room.takeGPUs(Int(busyGPUCount))
        guard let forTasks = memoryForTasks.min() else { return room }
        room.memoryBytes = min(room.memoryBytes, forTasks - min(forTasks, taken.memoryBytes))
        return room
    }
}

/// A machine's free memory and disk space, counting programs outside Magpie too.
package struct MachinePressure: Hashable, Sendable {
    /// The memory available without swapping, in bytes.
    package var memoryAvailableBytes: UInt64
    /// Whether the data directory's disk is short of bytes or inodes, or is not writable.
    package var isDiskFull: Bool
    /// The share of the cores that programs outside Magpie keep busy, from 0 to 1.
    package var outsideLoad = 0.0

    /// Makes a report of the machine's free memory and disk.
    package init(memoryAvailableBytes: UInt64, isDiskFull: Bool) {
        self.memoryAvailableBytes = memoryAvailableBytes
        self.isDiskFull = isDiskFull
    }
}
