import Cluster
import Model

/// How small a run's disks are, which results its clients fetch, and which have gone.
///
/// It draws from a sequence of its own, so the rest of a run is drawn the same.
struct ResultWorkload {
    var random: SeededGenerator
    /// The disk of each node while it is empty; `nil` when disks are never short.
    private(set) var disk: DiskRoom?
    /// The tasks, arrays and chunks of which a client has said that it needs them no more.
    var released: Set<TaskID> = []
    /// The trees of which a copy was damaged.
    var damaged: Set<BlobDigest> = []
    /// The results that a node has dropped while its table said so, and whether its disk was full.
    var told: [BlobDigest: Bool] = [:]
    /// Those of them that no disk had afterwards.
    var gone: [BlobDigest] = []

    /// How many times longer than others a task with an unfetched result is kept.
    static let retentionFactor = 2
    /// The most that other programs take of a disk.
    static let foreignBytesMax = 2 * TreeLibrary.sizeBytesMax

    init(seed: UInt64) { random = SeededGenerator(seed: Digest.mix(Digest.start &+ 66, seed)) }

    /// Draws the disks; what is pinned may overdraw them, and only the fault `diskFull` refuses writes.
    mutating func draw(for scenario: Scenario, isBudgetTight: Bool) {
        let drawn = (isSmall: random.happens(0.6), isStrict: random.happens(0.5))
        let isSmall = scenario.hasSmallDisks ?? (isBudgetTight && drawn.isSmall)
        guard isSmall || isBudgetTight else { return }
        let floor = UInt64(2 * TreeLibrary.sizeBytesMax)
        let room =
            isSmall ? UInt64((3 + random.index(below: 8)) * TreeLibrary.sizeBytesMax) : 1 << 40
        disk = DiskRoom(
            freeBytes: floor + room, totalBytes: floor + room, floorBytes: floor,
            leastBytes: floor / 2, significantBytes: UInt64(TreeLibrary.sizeBytesMax / 2),
            isBudgetStrict: isBudgetTight && drawn.isStrict)
    }
}
