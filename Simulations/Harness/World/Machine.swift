import Cluster
import Gossip
import Model
import NodeInspection

/// A simulated machine: containers survive a daemon crash, and the disk survives a reboot.
///
/// A class, so that its node changes in place; it is never shared outside its `World`.
final class Machine {
    let index: Int
    /// The name under which the machine appears in traces.
    let name: String
    let address: PeerAddress
    var key: NodeKey
    /// Whether the node's key is new: no daemon has been started with it yet.
    var isKeyNew = true
    var clock: VirtualClock
    var disk: VirtualDisk
    var runtime: VirtualRuntime
    var images = VirtualImages()
    var blobs = VirtualBlobs()
    /// The daemon instance that last received the blob store's inventory.
    var inventoryInstance: UInt64?
    /// The attempts whose programs have written a log that is still here.
    var logs: Set<ContainerID> = []
    var use = UseRecord()
    /// What the machine has spent since the cluster was last idle.
    var spent = Spending()
    /// What it spent in a second while the cluster was idle.
    var idleRate = Spending()
    /// The resource counts and devices that the daemon was last started with.
    var offer: (counts: ResourceCounts, devices: [Device]) = (ResourceCounts(), [])
    /// This machine's copies of other nodes' logs.
    var logCopies: [ContainerID: LogChunk] = [:]
    /// The running daemon's core; `nil` while the daemon is down.
    var node: RunningNode? { didSet { meter = node.map(WorkMeter.init) } }
    /// Counts the rows that the core's events visit.
    private(set) var meter: WorkMeter?
    /// Counts the daemon's starts and stops; events scheduled under an older count are dropped.
    var instance: UInt64 = 0
    /// When the machine's daemon last started.
    var startedAt: Int64 = 0
    /// The tasks that the daemon must have before it answers clients.
    var owedTasks: [TaskID] = []
    /// How often the machine itself was started.
    var boots: UInt64 = 1
    /// Until when the daemon is frozen.
    var frozenUntil: Int64 = 0
    /// Until when the whole machine is frozen.
    var pausedUntil: Int64 = 0
    /// When the node is next woken; queued wake-ups for other times are stale.
    var wakeAt: Int64 = .max
    /// How many overdue deadlines the node has set in a row, to detect a busy loop.
    var spinCount = 0
    /// The guard, which kills containers when the node's lease ends.
    var guardian = VirtualGuard()
    /// When the guard's timer is checked next, or 0.
    var guardWatchedUntil: Int64 = 0
    /// The guard that freezes containers with the `pause` policy when the lease ends.
    ///
    /// `pauserWatchedUntil` is when its timer is checked next.
    var pauser = VirtualGuard()
    var pauserWatchedUntil: Int64 = 0
    /// The end of the lease that the daemon has last given to its disk.
    var writtenLeaseEnd = Instant.zero
    /// How long syncs take at least; raised while the disk is slow.
    var syncMin: Duration = .microseconds(80)
    var syncMax: Duration = .microseconds(500)
    /// The delivery time of the most recently scheduled disk reply; later replies must not arrive
    /// before it.
    var answersDue: Int64 = 0
    /// Whether the node last reported itself as the lock's leader.
    var isLeader = false
    /// The daemon instance that last set `isLeader`.
    ///
    /// A node that restarts as a non-voter leaves `isLeader` stale, so checks compare instances.
    var instanceOfLeaderNews: UInt64 = 0
    /// The daemon instance that last timed each stage of an attempt, to detect double counting.
    var stageInstances: [AttemptStage: [ContainerID: UInt64]] = [:]
    /// The lock's applied log index when the checker last looked at this machine.
    var lockIndexSeen: UInt64 = 0
    /// The position up to which the checker has compared this daemon instance's committed lock
    /// entries with those of other nodes.
    var committedSeen = FencingToken(generation: 0, index: 0)
    /// Counts the disks that this machine has had; a restored backup counts as a new one.
    var incarnation = 0
    /// A backup of the disk, for a later rollback.
    var backup: (disk: VirtualDisk, blobs: VirtualBlobs)?
    /// Whether the daemon simulates a future version, which writes fields that the current version
    /// does not know.
    var isNewer = false
    /// Whether the machine's daemon is two releases behind, and awaits its upgrade.
    var isOlder = false
    /// Whether this machine ran from a copy of another's disk, and its daemon has stopped for good.
    var isEnded = false
    /// Whether the lock has committed the eviction of this machine's node.
    var isEvicted = false
    /// Whether the node has left the cluster, and the machine is about to rejoin as a new node.
    var hasLeft = false
    /// When the daemon stopped for good, if this machine ran from a copy of another's disk.
    var endedAt: Int64?

    init(
        index: Int, address: PeerAddress, key: NodeKey, clock: VirtualClock,
        runtime: VirtualRuntime, driver: DriverMutation? = nil
    ) {
        disk = VirtualDisk(mutation: driver)
        self.index = index
        name = "n\(index + 1)"
        self.address = address
        self.key = key
        self.clock = clock
        self.runtime = runtime
    }
}
