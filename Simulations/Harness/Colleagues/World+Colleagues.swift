import Cluster
import Gossip
import Model
import NodeInspection

/// Simulates a lab whose accounts were made by hand, and records what each node has run.
struct ColleagueWorkload {
    /// Whether tasks use their submitters' UIDs, of which two are swapped on the first machine.
    private(set) var isOn = false
    /// The containers that each node was told to start.
    var started: [NodeID: Set<ContainerID>] = [:]
    /// Whether every container fails at once on the first machine.
    var isFirstBroken = false
    private var random: SeededGenerator

    private static let userIDs: [String: UInt32] = ["ana": 1_001, "ben": 1_002, "cy": 1_003]
    /// Who has each of these people's UIDs on the first machine.
    static let swapped = ["ana": "ben", "ben": "ana"]

    /// Seeds a separate generator, so that the run's other draws are unaffected.
    init(seed: UInt64) { random = SeededGenerator(seed: seed ^ 0x636F_6C6C_6561_6775) }

    /// Decides whether the run has accounts.
    mutating func draw(for scenario: Scenario) {
        isOn = random.happens(scenario.accountChance)
    }

    /// Makes some tasks run as their submitter.
    mutating func equip(_ spec: inout TaskSpec) {
        guard isOn, let id = spec.submitter.flatMap({ Self.userIDs[$0] }), random.happens(0.3)
        else { return }
        spec.account = UnixAccount(user: id, group: id)
    }
}

/// The invariants of accounts and of the daily totals.
extension World {
    /// Looks a user up for a daemon; the first machine's accounts are repaired when the faults end.
    func checkUser(_ user: NamedUser, on machine: Machine) {
        let holder = isSwapped(machine) ? ColleagueWorkload.swapped[user.name] : nil
        let mismatch = holder.map { UserMismatch(user, holder: $0) }
        queue.insert(
            .tell(machine.index, instance: machine.instance, .userChecked(user, mismatch)),
            at: now + 3_000_000)
    }

    /// Checks that no task runs as someone else, and notes each start.
    func checkColleagues(_ command: ContainerCommand, on id: ContainerID, of machine: Machine) {
        if case .start = command, !isStudy {
            colleagues.started[machine.key.id, default: []].insert(id)
        }
        guard case .create(let spec, _) = command, spec.account != nil, isSwapped(machine),
            let holder = spec.submitter.flatMap({ ColleagueWorkload.swapped[$0] })
        else { return }
        checker.fail("\(machine.name) ran \(id) as \(holder), who has its UID there", at: now)
    }

    /// Checks that each node's totals have every attempt that it has finished, and none twice.
    ///
    /// A node's totals are lost with its disk, so runs that lose one are not judged.
    func auditUsage() {
        for machine in machines where machine.node?.isUsageIndexExact == false {
            checker.fail("\(machine.name) has sums of usage that differ from its table", at: now)
        }
        guard checker.violation == nil, lastWipe == nil, duplicateNode == nil else { return }
        for machine in machines {
            guard let (counted, finished) = machine.node?.usageAudit else { continue }
            let started = colleagues.started[machine.key.id]?.count ?? 0
            if counted > started {
                checker.fail(
                    "\(machine.name) has counted \(counted) attempts, and started only \(started)",
                    at: now)
            } else if counted < finished {
                checker.fail(
                    "\(machine.name) has counted \(counted) attempts, and finished \(finished)",
                    at: now)
            }
        }
    }

    private func isSwapped(_ machine: Machine) -> Bool { isSafetyPhase && machine.index == 0 }
}
