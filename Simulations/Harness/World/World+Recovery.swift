import Cluster
import Gossip
import Model
import NodeInspection
import ProtocolInspection

/// Simulates the permanent loss of most voters, after which an operator forces a new quorum.
///
/// The new lock is rebuilt from the task table alone. So the simulation destroys the voters only
/// when all of the voters' data is also on other nodes. Every invariant must then still hold.
extension World {
    /// The interval between checks for a safe moment to lose the quorum, in nanoseconds.
    private static let lookInterval: Int64 = 100_000_000
    /// How many times to check for a safe moment to destroy the quorum before giving up.
    private static let looksMax = 30

    /// Destroys a majority of the voters, including the leader, once all tables are in sync.
    func loseQuorum(looks: Int = 0) {
        guard isSafetyPhase, mayLoseDisk, machines.allSatisfy({ !$0.isEvicted }) else { return }
        guard let leader = machines.first(where: \.isLeader), isEverythingShared,
            let voters = leader.node?.lockVoterSets.first
        else {
            guard looks < World.looksMax else { return }
            return queue.insert(
                .relief(.loseQuorum(looks: looks + 1)), at: now + World.lookInterval)
        }
        let others = machines.filter { $0 !== leader && voters.contains($0.key.id) }
        for machine in [leader] + others.shuffled(using: &random.incidents).prefix(voters.count / 2)
        {
            reboot(machine)
            lose(machine)
            machine.isLeader = false
            restart(machine, after: span(.seconds(1), .seconds(10)))
        }
        counts.incidents[.recover, default: 0] += 1
        isQuorumLost = true
        lastWipe = now
        network.mendAll()
        network.conditions = NetworkConditions()
        for machine in machines { machine.relieveDisk() }
        queue.insert(.client(.recoverLock), at: now + 1_000_000_000)
    }

    /// Whether all nodes' task tables are equal, and every task closed in the lock is marked as
    /// ended in them.
    private var isEverythingShared: Bool {
        guard let node = machines[0].node,
            arrayChecker.allClosed(satisfy: { node.hasEnded($0) || checker.isCollected($0) })
        else { return false }
        let table = node.tableBytes()
        return machines.dropFirst().allSatisfy { $0.node?.tableBytes() == table }
    }

    /// Asks a random member to force a new quorum, and repeats until one accepts.
    func recoverLock() {
        guard isQuorumLost else { return }
        queue.insert(.client(.recoverLock), at: now + 500_000_000)
        guard !clients.isWaiting(for: .recoverLock), let machine = anyMember() else { return }
        ask(machine, .recoverLock, for: .recoverLock)
    }

    /// Records the new quorum; faults resume once the other members have had time to adopt it.
    func lockRecovered() {
        trace.note("the lock is recovered", at: now)
        isQuorumLost = false
        lastWipe = now
        calmUntil = now + scenario.leaseLength.nanoseconds
        queue.insert(.relief(.calm), at: calmUntil)
    }
}

extension Machine {
    /// Whether the node has forced a new lock generation, but still has the old generation's log.
    func hasFormerLog(_ committed: FencingToken) -> Bool {
        committed.generation != committedSeen.generation && committedSeen.index > 1
            && committed.index >= committedSeen.index
    }
}
