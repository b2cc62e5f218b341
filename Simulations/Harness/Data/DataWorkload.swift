import Model

/// Users who put and remove data sets through any member during faults, and tasks that use one.
///
/// It has its own random generator, so that runs without data sets are unaffected.
struct DataWorkload {
    /// One version that a user has sent.
    struct Put: Hashable {
        let name: String
        let tree: FileTree
    }

    /// The set that tasks use; it is never removed.
    static let lastingName = "base"
    /// The set that is put and removed again.
    static let passingName = "scratch"
    /// How many versions a run has.
    static let putCountMax = 8
    /// The size of a version that takes long enough to fetch that nodes may wait for its holders.
    static let largeSizeBytes: UInt64 = 600 << 20
    private static let taskShare = 0.2

    var random: SeededGenerator
    var isOn = false
    /// The versions that were sent, in order.
    var sent: [Put] = []
    /// The disk of the node that acknowledged each version.
    var acknowledged: [Put: DiskIdentity] = [:]
    /// When each machine's clock last jumped.
    var lastJumps: [Int: Int64] = [:]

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
