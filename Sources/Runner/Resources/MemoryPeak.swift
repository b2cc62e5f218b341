/// The memory of a cgroup at one moment; all figures are in bytes.
struct MemoryReading {
    /// All of it, cache included.
    let chargedBytes: UInt64
    /// The most of that so far; `nil` if the kernel does not tell.
    let chargedPeakBytes: UInt64?
    /// What the kernel can drop: the contents of files on disks, and their names and inodes.
    let cacheBytes: UInt64
    /// What processes hold, and what is in tmpfs or other shared memory.
    let workingBytes: UInt64

    /// Reads the lines of `memory.stat`; `kernel` is the kernel's own memory under cgroup v1.
    init(stat: String, isUnified: Bool, charged: UInt64, peak: UInt64?, kernel: UInt64? = nil) {
        func sum(v1: [String], v2: [String]) -> UInt64 {
            (isUnified ? v2 : v1).reduce(0) { $0 &+ (Cgroups.number($1, in: stat) ?? 0) }
        }
        (chargedBytes, chargedPeakBytes) = (charged, peak)
        // Shared memory is among "cache" and "file", but not on these lists.
        cacheBytes =
            sum(
                v1: ["total_active_file", "total_inactive_file"],
                v2: ["active_file", "inactive_file", "slab_reclaimable"]) &+ (kernel ?? 0)
        workingBytes = sum(v1: ["total_rss", "total_shmem"], v2: ["anon", "shmem"])
    }

    /// All but the cache.
    var usedBytes: UInt64 { max(workingBytes, chargedBytes - min(chargedBytes, cacheBytes)) }
}

/// The most memory that a container has needed, which is without cache.
///
/// Readings miss what happens between them, and the kernel's own peak includes cache. So if that peak
/// has risen since the last reading, it counts without the cache of that time. The container's bundle
/// keeps the result for a later daemon.
struct MemoryPeak: Equatable {
    /// The peak; 0 before the first reading.
    private(set) var bytes: UInt64 = 0
    /// Those of the last reading.
    private var chargedPeakBytes: UInt64 = 0
    private var cacheBytes: UInt64 = 0

    /// Knows no reading.
    init() {}

    /// Reads what was saved of a container, if anything.
    init(of paths: ContainerPaths) {
        let numbers = (Files.text(paths.memoryPeakFile) ?? "").split(separator: " ").compactMap {
            UInt64($0)
        }
        guard numbers.count == 3 else { return }
        (bytes, chargedPeakBytes, cacheBytes) = (numbers[0], numbers[1], numbers[2])
    }

    /// Takes in the next reading.
    mutating func add(_ reading: MemoryReading) {
        let newPeak = reading.chargedPeakBytes ?? 0
        let highest = max(reading.chargedBytes, newPeak > chargedPeakBytes ? newPeak : 0)
        // The cache may have grown or shrunk meanwhile.
        let cache = max(cacheBytes, reading.cacheBytes)
        bytes = max(bytes, reading.workingBytes, highest - min(highest, cache))
        (chargedPeakBytes, cacheBytes) = (newPeak, reading.cacheBytes)
    }

    /// Keeps it in the container's bundle; after a failure the earlier figures stand.
    func save(for paths: ContainerPaths) {
        let text = "\(bytes) \(chargedPeakBytes) \(cacheBytes)"
        try? Files.replace(paths.memoryPeakFile, with: text.utf8)
    }
}
