import Model

/// Randomly chooses the tasks' files and the nodes' blob budget.
///
/// It has its own random generator, so it does not affect the run's other random choices.
struct FileWorkload {
    var random: SeededGenerator
    /// The trees that were made so far.
    var library: TreeLibrary
    /// How much space each node's trees may take.
    private(set) var budgetBytes = FileWorkload.ampleBytes
    /// Whether the cluster starts two releases behind, so that upgraded nodes refuse the others.
    private(set) var isRollingUpgrade = false
    /// Whether the run continues until all unneeded trees are deleted, which takes a minute.
    private(set) var awaitsCleanup = false
    private var uploadCount = 0

    private static let ampleBytes: UInt64 = 1 << 40
    private static let fileShare = 0.12
    private static let logShare = 0.08
    /// How many uploads are used by several tasks.
    private static let sharedUploadCount = 3

    init(seed: UInt64) {
        random = SeededGenerator(seed: Digest.mix(Digest.start, seed))
        library = TreeLibrary(seed: seed)
    }

    /// Whether nodes may have to evict trees.
    var isBudgetTight: Bool { budgetBytes < FileWorkload.ampleBytes }

    /// Chooses at random the file settings that the scenario does not specify.
    mutating func draw(for scenario: Scenario) {
        let tightBytes = UInt64((12 + random.index(below: 12)) * TreeLibrary.sizeBytesMax)
        let drawn = (random.happens(0.15), random.happens(0.1), random.happens(0.1))
        if scenario.isBudgetTight ?? drawn.0 { budgetBytes = tightBytes }
        isRollingUpgrade = scenario.isRollingUpgrade ?? drawn.1
        awaitsCleanup = scenario.awaitsCleanup ?? drawn.2
    }

    /// Gives some tasks files, and lets some write a log.
    mutating func equip(_ spec: inout TaskSpec, scale: Double) {
        let hasFiles = random.happens(FileWorkload.fileShare * scale)
        if random.happens(hasFiles ? 0.5 : FileWorkload.logShare * scale) {
            spec.command.append(Behaviour.verboseFlag)
        }
        if hasFiles { spec.files = TaskFiles(inputs: drawInputs()) }
    }

    private mutating func drawInputs() -> FileTree? {
        if random.happens(0.15) { return nil }
        if random.happens(0.3) {
            return library.tree(of: .inputs(random.index(below: FileWorkload.sharedUploadCount)))
        }
        return drawUpload()
    }

    /// Draws a tree that no other task has.
    mutating func drawUpload() -> FileTree {
        uploadCount += 1
        return library.tree(of: .inputs(FileWorkload.sharedUploadCount + uploadCount))
    }
}
