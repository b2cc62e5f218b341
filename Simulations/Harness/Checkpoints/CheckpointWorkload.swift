import Model

/// Gives some tasks checkpoints, and interrupts them so that they must resume.
///
/// It has its own random generator, so it does not affect the run's other random choices.
struct CheckpointWorkload {
    private var taskShare = 0.0
    var random: SeededGenerator
    private(set) var isOn = false
    /// A machine that receives no task table updates for a while, so that it may be granted a
    /// released task before it learns of the task's checkpoint.
    private var deaf: (machine: Int, until: Int64)?

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x6368_6563_6B70_7421)
    }

    /// Decides whether the run has checkpoints.
    mutating func draw(for scenario: Scenario) {
        isOn = random.happens(scenario.checkpointChance)
        taskShare = scenario.checkpointShare
    }

    /// Enables checkpoints for some tasks; most of those run for several checkpoint intervals, and
    /// some time out.
    mutating func equip(_ spec: inout TaskSpec) {
        guard isOn, random.happens(taskShare) else { return }
        spec.checkpoint = CheckpointSpec(folder: "ckpt", interval: .seconds(1))
        spec.files = spec.files ?? TaskFiles(inputs: nil)
        guard ["sleep", "stubborn"].contains(spec.command[0]) else { return }
        spec.command[1] = "\(0.5 + random.fraction() * 6)"
        if spec.command.count == 2, random.happens(0.3) { spec.command[0] = "stubborn" }
        guard random.happens(0.4) else { return }
        spec.timeout = random.duration(upTo: .seconds(2)) + .seconds(1)
        if spec.restart == .onNodeLoss { spec.restart = .onFailure(restartsMax: 2) }
    }

    /// After a grant, sometimes cuts another machine off from task-table messages.
    mutating func granted(to holder: Int, among count: Int, at now: Int64) {
        guard count > 1, now >= deaf?.until ?? .min, random.happens(0.5) else { return }
        let machine = (holder + 1 + random.index(below: count - 1)) % count
        deaf = (machine, now + random.nanoseconds(.seconds(4), .seconds(12)))
    }

    /// Whether the task table's messages to a machine are lost.
    func withholdsTable(from machine: Int, at now: Int64) -> Bool {
        deaf.map { $0.machine == machine && now < $0.until } ?? false
    }

    /// If `parent` takes checkpoints, usually replaces `dependency` with one that accepts any
    /// outcome and imports the parent's files.
    mutating func take(from parent: Job, by dependency: Dependency) -> Dependency {
        guard parent.spec.checkpoint != nil, parent.spec.array == nil, random.happens(0.7) else {
            return dependency
        }
        return Dependency(on: parent.id, .any, upload: "")
    }
}
