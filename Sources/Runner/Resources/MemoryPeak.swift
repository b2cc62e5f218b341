/// The memory of a cgroup at one moment; all figures are in bytes.
struct MemoryReading {
    /// Total memory, cache included.
    let chargedBytes: UInt64
    /// The peak of `chargedBytes`; `nil` if the kernel does not report it.
    let chargedPeakBytes: UInt64?
    /// Reclaimable memory: page cache, dentries and inodes.
    let cacheBytes: UInt64
    /// Anonymous memory plus shared memory, including tmpfs.
    let workingBytes: UInt64

    /// Reads the lines of `memory.stat`; `kernel` is the kernel's own memory under cgroup v1.
    init(stat: String, isUnified: Bool, charged: UInt64, peak: UInt64?, kernel: UInt64? = nil) {
        func sum(v1: [String], v2: [String]) -> UInt64 {
            (isUnified ? v2 : v1).reduce(0) { $0 &+ (Cgroups.number($1, in: stat) ?? 0) }
        }
        (chargedBytes, chargedPeakBytes) = (charged, peak)
        // Unlike "cache" and "file" in `memory.stat`, the counters below exclude shared memory.
        cacheBytes =
            sum(
                v1: ["total_active_file", "total_inactive_file"],
                v2: ["active_file", "inactive_file", "slab_reclaimable"]) &+ (kernel ?? 0)
        workingBytes = sum(v1: ["total_rss", "total_shmem"], v2: ["anon", "shmem"])
    }

    /// Total memory without cache.
    var usedBytes: UInt64 { max(workingBytes, chargedBytes - min(chargedBytes, cacheBytes)) }
}

/// A container's peak memory use, excluding cache.
///
/// Sampling misses short spikes, and the kernel's own peak includes cache. So if the kernel's peak
/// rose since the last reading, it is used with the cache subtracted. The result is saved in the
/// container's bundle, to survive a daemon restart.
struct MemoryPeak: Equatable {
    /// The peak; 0 before the first reading.
    private(set) var bytes: UInt64 = 0
    /// The kernel's peak and the cache size at the last reading.
    private var chargedPeakBytes: UInt64 = 0
    private var cacheBytes: UInt64 = 0

    init() {}

    /// Loads a container's saved peak, if any.
    init(of paths: ContainerPaths) {
        let numbers = (Files.text(paths.memoryPeakFile) ?? "").split(separator: " ").compactMap {
            UInt64($0)
        }
        guard numbers.count == 3 else { return }
        (bytes, chargedPeakBytes, cacheBytes) = (numbers[0], numbers[1], numbers[2])
    }

    /// Updates the peak from a new reading.
    mutating func add(_ reading: MemoryReading) {
        let newPeak = reading.chargedPeakBytes ?? 0
        let highest = max(reading.chargedBytes, newPeak > chargedPeakBytes ? newPeak : 0)
        // The cache size at the peak is unknown, so use the larger of its previous and current
        // size.
        let cache = max(cacheBytes, reading.cacheBytes)
        bytes = max(bytes, reading.workingBytes, highest - min(highest, cache))
        (chargedPeakBytes, cacheBytes) = (newPeak, reading.cacheBytes)
    }

    /// Saves the peak in the container's bundle; a failure leaves the old file intact.
    func save(for paths: ContainerPaths) {
        let text = "\(bytes) \(chargedPeakBytes) \(cacheBytes)"
        try? Files.replace(paths.memoryPeakFile, with: text.utf8)
    }
}
