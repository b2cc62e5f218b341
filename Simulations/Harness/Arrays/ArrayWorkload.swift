import Model

/// Randomly generates a run's arrays, dependency graphs and labels.
///
/// It has its own random generator, so it does not affect the run's other random choices.
struct ArrayWorkload {
    enum Size {
        /// An array of up to a few dozen chunks.
        case ordinary
        /// An array with more chunks than one page of results holds.
        case large
        /// An array of a million members, which ends only if it is canceled.
        case huge
    }

    var random: SeededGenerator
    /// The fraction of the run's tasks that are chunks or dependents instead of plain tasks.
    private(set) var share = 0.0
    /// The sizes of the run's large and huge arrays.
    private(set) var rareSizes: [Size] = []

    /// The size of a huge array.
    static let hugeCount = 1_000_000
    /// The labels by which tasks are canceled in bulk.
    static let labels = ["batch=a", "batch=b"]
    /// An ordinary array's `parallelMax` is raised until its chunks can run in this many waves, so
    /// that the array ends soon.
    private static let roundsMax = 8
    /// About how many chunks the cluster has room for at once.
    private static let chunkRoom = 16

    init(seed: UInt64) {
        random = SeededGenerator(seed: Digest.mix(Digest.mix(Digest.start, 2), seed))
    }

    /// Chooses at random the array settings that the scenario does not specify.
    mutating func draw(for scenario: Scenario) {
        share = scenario.arrayShare ?? pick([0.2, 0.35, 0.5])
        guard share > 0 else { return }
        let drawn = (random.happens(0.08), random.happens(0.12))
        // Skip a number, so that the seeds that tests name keep their arrays.
        _ = random.happens(0.5)
        if scenario.hasLargeArray ?? (drawn.0 && scenario.taskCount >= 200) {
            rareSizes.append(.large)
        }
        if scenario.hasHugeArray ?? drawn.1 { rareSizes.append(.huge) }
    }

    /// Gives some tasks a label.
    mutating func label(_ spec: inout TaskSpec) {
        if share > 0, random.happens(0.1) { spec.labels = [pick(ArrayWorkload.labels)] }
    }

    // MARK: Graphs

    /// Generates a random dependency graph: for each task, the indices of its parents, which always
    /// precede it.
    mutating func graph() -> [[Int]] {
        let count = 2 + random.index(below: 4)
        return switch random.index(below: 4) {
        case 0: (0..<count).map { $0 == 0 ? [] : [$0 - 1] }
        case 1: (0..<count).map { $0 == 0 ? [] : [0] }
        case 2: (0..<count).map { $0 == count - 1 ? Array(0..<$0) : [] }
        default: [[], [0], [0], [1, 2]]
        }
    }

    /// Draws a dependency on `parent`, usually with a condition that the parent can meet.
    mutating func dependency(on parent: Job) -> Dependency {
        let likely: Dependency.Condition = parent.isBoundToFail ? .failure : .success
        let condition = random.happens(0.65) ? likely : pick([.success, .any, .any, .failure])
        let uploads = condition == .success && parent.spec.files != nil && random.happens(0.7)
        return Dependency(on: parent.id, condition, upload: uploads ? pick(["", "out"]) : nil)
    }

    // MARK: Arrays

    /// Turns a task spec into an array whose chunks take about `runTime` in total.
    mutating func makeArray(of spec: inout TaskSpec, _ size: Size, runTime: Duration) {
        var array = layout(size)
        let width = min(array.parallelMax, ArrayWorkload.chunkRoom)
        let rounds = (array.chunkCount + width - 1) / width
        if spec.restart == .always { spec.restart = .onFailure(restartsMax: 1) }
        if size == .ordinary, random.happens(0.3) { array.failuresMax = 1 + random.index(below: 4) }
        // Rerun a huge array's chunks instead of waiting for a lost node, or it might never end.
        if size == .huge { spec.onPartition = .rerun }
        spec.array = array
        guard rounds > 2 || random.happens(0.8) else { return }
        let chunkTime = size == .huge ? .seconds(6) : runTime * random.fraction() / rounds
        let failureInterval =
            size == .huge || random.happens(0.55)
            ? 0 : 1 + random.index(below: array.indices.count) + (size == .large ? 20 : 0)
        let isVerbose = spec.command.last == Behaviour.verboseFlag
        spec.command = [
            "members", "\((chunkTime / array.chunkSize).seconds)", "\(failureInterval)",
        ]
        if isVerbose { spec.command.append(Behaviour.verboseFlag) }
    }

    private mutating func layout(_ size: Size) -> ArraySpec {
        let chunkSize = size == .huge ? pick([1, 200]) : pick([1, 1, 1, 2, 3, 7, 100, 1_024])
        let (chunkCount, parallelMax): (Int, Int) =
            switch size {
            case .ordinary:
                (1 + random.index(below: pick([4, 12, 30])), pick([1, 2, 2, 3, 8, 4_096]))
            case .large: (257 + random.index(below: 30), pick([16, 64, 4_096]))
            case .huge: (ArrayWorkload.hugeCount / chunkSize, pick([2, 16, 150]))
            }
        let missing = size == .huge ? 0 : random.index(below: chunkSize)
        var array = ArraySpec(indices: indices(count: chunkCount * chunkSize - missing))
        array.chunkSize = chunkSize
        array.parallelMax =
            size == .ordinary
            ? max(parallelMax, (chunkCount - 1) / ArrayWorkload.roundsMax + 1) : parallelMax
        return array
    }

    /// Draws `count` member indices: one range, or two with a gap.
    private mutating func indices(count: Int) -> MemberIndices {
        let firstCount = random.happens(0.3) ? 1 + random.index(below: count) : count
        var indices = MemberIndices()
        var first: UInt32 = pick([0, 1, 1, 1, 500])
        for partCount in [firstCount, count - firstCount] where partCount > 0 {
            let step: UInt32 = pick([1, 1, 1, 3])
            let last = first + UInt32(partCount - 1) * step
            indices.append(first...last, step: step)
            first = last + 11
        }
        return indices
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[random.index(below: values.count)]
    }
}

extension Job {
    /// Whether the job is an array too large to finish within a run.
    var isHuge: Bool { spec.array?.indices.count == ArrayWorkload.hugeCount }

    /// Whether the task's program, or that of one array member, fails in every attempt.
    fileprivate var isBoundToFail: Bool {
        let behaviour = Behaviour(of: spec)
        return behaviour.exit.code != 0 || behaviour.startFailure != nil
            || behaviour.failureInterval > 0
    }
}
