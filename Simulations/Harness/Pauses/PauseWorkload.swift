import Cluster
import Model

/// Pause events that a run counts.
package enum PauseActivity: String, CaseIterable, Sendable {
    /// A guard froze a running program.
    case frozen = "paused attempts"
    /// A program went on after a pause.
    case resumed = "resumed attempts"
    /// A rank resumed after a pause.
    case rankThawed = "ranks resumed after a pause"
    /// The lock's leader dropped an attempt whose container was frozen.
    case dropped = "dropped attempts"
}

/// Gives some tasks `--on-partition pause`, and tracks their attempts.
///
/// It has its own random generator, so it does not affect the run's other random choices.
struct PauseWorkload {
    /// The share of tasks whose partition policy is changed from `rerun` to `pause`.
    private var share = 0.0
    /// The machines that cannot freeze containers.
    private var withoutFreezer: Set<Int> = []
    /// The paused attempts that the lock's leader has dropped.
    var dropped: Set<ContainerID> = []
    /// The attempts reported as lost while a duplicate of their node still had their containers.
    var disowned: Set<ContainerID> = []
    /// When a program last started.
    var lastStart: Int64 = 0
    /// When the next outage is due; set only in runs where outages replace most other incidents.
    private var nextOutage: Int64?
    private var random: SeededGenerator

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x7061_7573_6521_2121)
    }

    /// Whether any task pauses.
    var isOn: Bool { share > 0 }

    /// Decides whether the run has pauses.
    mutating func draw(for scenario: Scenario) {
        guard random.happens(scenario.pauseChance) else { return }
        share = [0.3, 0.7, 1][random.index(below: 3)]
        withoutFreezer = Set((0..<scenario.nodeCount).filter { _ in random.happens(0.1) })
        if random.happens(0.7) { nextOutage = scenario.leaseLength.nanoseconds }
    }

    /// Gives some tasks the `pause` policy, with a patience near the length of an outage.
    mutating func equip(_ spec: inout TaskSpec, for scenario: Scenario) {
        guard isOn, spec.onPartition == .rerun, random.happens(share) else { return }
        spec.onPartition = .pause
        spec.patience = .seconds([0, 3, 15, 40][random.index(below: 4)]) * scenario.absenceScale
        // Only a program that outlasts a lease can be paused.
        guard spec.array == nil, ["sleep", "mpi"].contains(spec.command.first), random.happens(0.6)
        else { return }
        spec.command[1] = "\((1.5 + 1.5 * random.fraction()) * scenario.leaseLength.seconds)"
    }

    /// Whether to skip an incident, so that programs get time to start before the next outage.
    mutating func skipsIncident() -> Bool { nextOutage != nil && random.happens(0.8) }

    /// If an outage is due, randomly picks its end time, and whether it hits one `busy` machine or
    /// all machines.
    mutating func drawOutage(of busy: [Int], in scenario: Scenario, at now: Int64) -> (
        machines: [Int], end: Int64
    )? {
        guard let due = nextOutage, due <= now, !busy.isEmpty else { return nil }
        let (all, lease) = (Array(0..<scenario.nodeCount), scenario.leaseLength)
        let end = now + (lease * (0.7 + 1.3 * random.fraction())).nanoseconds
        nextOutage = end + random.duration(upTo: lease / 2).nanoseconds
        return (random.happens(0.3) ? all : [busy[random.index(below: busy.count)]], end)
    }

    func hasFreezer(_ machine: Machine) -> Bool { !withoutFreezer.contains(machine.index) }
}
