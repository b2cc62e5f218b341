package import Gossip
package import Lock
package import Model

/// What a node starts from: its disk, its configuration and fresh randomness.
package struct NodeBoot: Sendable {
    /// The disk's contents; empty in a new data directory.
    package var image: DurableImage
    /// The node's Ed25519 key pair, which the driver generates once.
    var key: NodeKey
    /// The new key, if a key rotation began before the restart; the stored state tells whether the
    /// rotation finished.
    package var nextKey: NodeKey?
    /// Identifies this run of the daemon; random at each start, and never loaded from disk.
    package var bootID: BootID
    /// The seed of all the core's randomness, new at each start.
    var seed: UInt64
    /// The containers that the runner found from an earlier process instance.
    package var containers: [AdoptedContainer]
    /// Identifies the machine and data directory; it differs for each copy of the directory.
    var machine: MachineID
    /// Identifies the machine's boot; stored `Instant`s are valid only within the same boot.
    var machineBoot: MachineBoot
    /// The wall-clock time at the start.
    var wallTime: WallTime
    /// Whether stored lock state was lost; the node then must not vote, as it might vote twice.
    package var hasLostLock = false
    /// Whether the key was generated at this start, so that no peer knows the node yet.
    package var isKeyNew = false

    package init(
        image: DurableImage, key: NodeKey, bootID: BootID, seed: UInt64,
        containers: [AdoptedContainer] = [], machine: MachineID = .unknown,
        machineBoot: MachineBoot = .unknown, wallTime: WallTime
    ) {
        self.image = image
        self.key = key
        self.bootID = bootID
        self.seed = seed
        self.containers = containers
        self.machine = machine
        self.machineBoot = machineBoot
        self.wallTime = wallTime
    }
}

/// How a node enters its cluster at startup.
package enum NodeOrigin: Hashable, Sendable {
    /// Bootstrap a new cluster; allowed with an empty disk only.
    case bootstrap(nonce: UInt64)
    /// Resume as the cluster member whose state is on disk.
    case resume
    /// Wait for a `join` request; allowed with an empty disk only.
    case join
}

/// What an operator sets for a node.
package struct NodeConfiguration: ReportSettings {
    /// The node's name; 1…63 characters.
    package var name: String
    /// The address that others use to reach this node.
    package var advertise: PeerAddress
    /// The address to which the node will return, while its machine lacks that one.
    package var usualIP: [UInt8]?
    /// The machine's addresses if the operator has chosen loopback; no other machine may join then.
    package var localIPs: [[UInt8]]?
    /// What tasks may use of this machine.
    package var capacity: Resources
    /// The devices behind the named resources in `capacity`, such as one device for each GPU.
    package var devices: [Device] = []
    /// The different sizes of the GPUs that take parts, in MiB, rising.
    package var gpuSizes: [UInt32] = [] {
        didSet { capacity.offerPart(upTo: gpuSizes.last ?? 0) }
    }
    /// The machine's current faults, the most severe first.
    package var faults: [MachineFault] = []
    /// Labels `K=V`, sorted.
    package var labels: [String] = []
    /// The architecture, as `uname -m` prints it; `nil` accepts software built for any.
    package var architecture: String?
    /// Timing of membership and lock.
    package var profile: TimingProfile = .lan {
        didSet { lock = LockConfiguration(profile: profile) }
    }
    /// When to steal which task.
    package var policy: StealPolicy = .proportional()
    /// When a task may stop preemptible ones.
    package var preemption = PreemptionTiming()
    /// How long an ended task is kept before it may be collected, unless it has its own retention.
    ///
    /// Unlike the default, an explicitly set value also applies to tasks with unfetched results.
    package var retention = HistoryLimits.defaultRetention {
        didSet { history.awaitedRetention = nil }
    }
    /// The limits that remove ended tasks before their retention is over.
    package var history = HistoryLimits()
    /// How long a submission waits for copies on other nodes before it accepts fewer.
    package var ackWait: Duration = .seconds(2)
    /// How many other nodes keep the tail of each task's output; 0 for none.
    package var logCopies: Int = 2
    /// The version of this software.
    package var version: String = SoftwareVersion.text
    /// Directories allowed for volumes and root file systems, as `client why` reports them.
    package var volumesAllowed: [String] = []
    /// The Linux capabilities that tasks may have besides the default ones, or `ALL`.
    package var capabilitiesAllowed: [String] = []
    /// Whether tasks may have the node's own network.
    package var allowsHostNetwork: Bool = false
    /// Whether tasks may have an outbound network.
    package var allowsOutboundNetwork: Bool = false
    /// The network for tasks submitted through this node that specify none.
    package var defaultNetwork = NetworkMode.none
    /// The partition policy for tasks submitted through this node that specify none.
    package var defaultOnPartition = PartitionPolicy.pause
    /// Whether the node can freeze containers.
    package var canPause = true
    /// The daemon options that `client health` compares between nodes; `nil` without a daemon.
    package var options: NodeOptions?
    /// Whether the node can limit what tasks write to disk.
    package var limitsDisk: Bool = false
    /// Whether the node can limit memory, processors and processes of tasks.
    package var limitsResources: Bool = true
    /// Whether tasks can have users other than root.
    package var hasOtherUsers: Bool = true
    /// Whether tasks can run in private user namespaces, with no privileges on the node.
    package var hasUsersToGive: Bool = true
    /// Whether this node takes tasks at all (it has a container runtime).
    package var takesTasks: Bool = true
    /// The lock's settings; derived from the profile unless a test sets others.
    package var lock: LockConfiguration
    /// The rows in a slice of work; simulations lower it, so that small tables have slices too.
    package var sliceSize = WorkBudget.sliceSize
    /// A multiplier for the profile's probe and table repair intervals.
    ///
    /// Anything but 1 is for simulations of many hours in which nothing fails.
    package var probeScale = 1
    /// How many nodes must have been admitted in total before operators are warned that the cluster
    /// is nearing `Membership.admittedMax`.
    ///
    /// The warning comes early enough to bootstrap another cluster.
    package var admittedWarned: Int = Membership.admittedMax / 4 * 3
    /// Bytes that a later release would append to its records, for simulating upgrades.
    ///
    /// Empty in the current release. At most `UnknownFields.tailSizeBytesMax` bytes.
    package var newerFields: [UInt8] = []
    /// A deliberate membership bug that tests must catch.
    package var gossipMutation: GossipMutation?
    /// A deliberate table bug that tests must catch.
    package var tableMutation: TableMutation?
    /// A deliberate node bug that tests must catch.
    package var mutation: NodeMutation?
    /// The signature scheme; only simulations replace Ed25519.
    package var signatures: any SignatureScheme = Ed25519()

    /// The address that the node has unless it is away.
    package var usualAddress: PeerAddress {
        PeerAddress(ip: usualIP ?? advertise.ip, port: advertise.port)
    }

    /// Makes a configuration with every other setting at its default.
    package init(name: String, advertise: PeerAddress, capacity: Resources) {
        self.name = name
        self.advertise = advertise
        self.capacity = capacity
        lock = LockConfiguration(profile: profile)
    }
}
