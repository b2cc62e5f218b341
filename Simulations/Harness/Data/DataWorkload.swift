import Model

/// Simulates users who upload and remove data sets through any node during faults, and tasks that
/// mount a data set.
///
/// It has its own random generator, so that runs without data sets are unaffected.
struct DataWorkload {
    /// One version of a data set that a user has uploaded.
    struct Put: Hashable {
        let name: String
        let tree: FileTree
    }

    /// One daemon's wait for the nodes that have a task's data; each attempt starts a new one.
    struct Wait: Hashable {
        let instance: UInt64
        let task: TaskID
        let attempts: [FencingToken]
    }

    /// The name of the data set that tasks use; it is never removed.
    static let lastingName = "base"
    /// The name of the data set that is uploaded and removed again.
    static let passingName = "scratch"
    /// The maximum number of data set versions uploaded in a run's safety phase.
    static let putCountMax = 8
    /// The size of a large data set: so slow to fetch that nodes without it delay their claims.
    static let largeSizeBytes: UInt64 = 600 << 20
    private static let taskShare = 0.2

    var random: SeededGenerator
    var isOn = false
    /// The data set versions that were uploaded, in order.
    var sent: [Put] = []
    /// The disk of the node that acknowledged each data set version.
    var acknowledged: [Put: DiskIdentity] = [:]
    /// When each machine's clock last jumped.
    var lastJumps: [Int: Int64] = [:]
    /// For each machine, the tasks that it left to other nodes at its last report.
    var waits: [Int: [Wait: Instant]] = [:]

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x6461_7461_2070_7574)
    }

    /// Gives some tasks the current version of a data set.
    mutating func equip(_ spec: inout TaskSpec) {
        guard isOn, random.happens(Self.taskShare) else { return }
        spec.data = [DataMount(name: Self.lastingName, path: "/work/data")]
        spec.files = spec.files ?? TaskFiles(inputs: nil)
    }
}
