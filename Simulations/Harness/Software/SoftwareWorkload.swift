import Cluster
import Model

/// Gives some tasks software, and varies the machines' architecture and system files.
///
/// It has its own random generator, so that runs without software are unaffected.
struct SoftwareWorkload {
    /// The architecture of most machines, for which all software is built.
    static let architecture = "x86_64"
    /// The system files that software may need.
    static let files = ["/usr/bin/python3.11", "/usr/lib/libcuda.so.1"]

    /// The number of software environments; each has `versionCount` similar versions.
    private static let familyCount = 6
    private static let versionCount = 3
    private static let taskShare = 0.3

    private var random: SeededGenerator
    /// Whether some tasks in the run upload installed folders.
    private(set) var isOn = false
    /// The one machine whose architecture differs from the others', if any.
    private(set) var foreigner: Int?
    /// The architecture on which each task first had a container.
    var architectures: [TaskID: String] = [:]
    /// The tasks that were submitted to a node that knew of only one architecture.
    var unboundTasks: Set<TaskID> = []
    /// The system files that each machine still lacks, by machine index.
    private var lacking: [Int: [String]] = [:]
    /// The earliest time at which a daemon may be granted a task, if the daemon lacked the task's
    /// data when it learned of the task.
    var earliestGrants: [Sight: Int64] = [:]

    /// A dictionary key that pairs a task with the daemon instance that saw it.
    struct Sight: Hashable {
        let task: TaskID
        let machine: Int
        let instance: UInt64
    }

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x736F_6674_7761_7265)
    }

    /// Decides whether tasks upload software, and draws the machines' architectures and files.
    mutating func draw(for scenario: Scenario) {
        isOn = random.happens(scenario.softwareChance)
        guard isOn else { return }
        // Give one machine another architecture only if there are at least three, so that every
        // majority still has one that can run the software.
        if scenario.nodeCount > 2, random.happens(0.5) {
            foreigner = random.index(below: scenario.nodeCount)
        }
        for index in 0..<scenario.nodeCount {
            lacking[index] = Self.files.filter { _ in random.happens(0.5) }
        }
    }

    /// Gives some tasks one or two software folders.
    mutating func equip(_ spec: inout TaskSpec, _ library: inout TreeLibrary) {
        guard isOn, random.happens(Self.taskShare) else { return }
        var software = TaskSoftware()
        for path in ["/env", "/tools"].prefix(1 + random.index(below: 2)) {
            let (family, version) = (
                random.index(below: Self.familyCount), random.index(below: Self.versionCount)
            )
            let tree = library.tree(of: .software(family: family, version: version))
            software.folders.append(TaskSoftware.Folder(path: path, tree: tree))
            let samples = (0..<TreeSketch.sampleCount).map { UInt32(family << 8 | $0) }
            spec.sketches.append(TreeSketch(tree: tree.digest, samples: samples))
        }
        if random.happens(0.7) { software.architecture = Self.architecture }
        software.systemFiles = Self.files.filter { _ in random.happens(0.3) }
        spec.software = software
        spec.files = spec.files ?? TaskFiles(inputs: nil)
    }

    /// Lets some tasks come from a machine like the foreigner, and some have searched uploads.
    mutating func equipSubmitter(of spec: inout TaskSpec) {
        guard foreigner != nil else { return }
        spec.localArchitecture = random.happens(Self.taskShare) ? .arm64 : .amd64
        if random.happens(0.5) { spec.programArchitecture = .any }
    }

    /// Installs system files that a machine lacks: occasionally one file if `duringFaults`,
    /// otherwise all of them.
    mutating func install(on machine: Int, duringFaults: Bool) {
        guard isOn, !duringFaults || random.happens(0.1) else { return }
        lacking[machine] = duringFaults ? lacking[machine].map { $0.dropLast() } : nil
    }

    /// A machine's architecture; `nil` in a run without software.
    func architecture(of machine: Int) -> String? {
        isOn ? machine == foreigner ? "aarch64" : Self.architecture : nil
    }

    /// The subset of `files` that a machine lacks.
    func missing(_ files: [String], on machine: Int) -> [String] {
        files.filter { lacking[machine]?.contains($0) == true }
    }
}
