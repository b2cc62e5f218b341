import Cluster
import Gossip
import Model
import NodeInspection
import ProtocolInspection

/// A majority of the voters is lost for good, and a person forces a new quorum.
///
/// A forced quorum knows only what the task table knows. So the voters are lost at a moment when
/// they know nothing that the others lack, and then every promise holds without an exception.
extension World {
    /// How long to wait for such a moment between two looks, in nanoseconds.
    private static let lookInterval: Int64 = 100_000_000
    /// How often to look.
    private static let looksMax = 30

    /// Destroys a majority of the voters, with the leader, as soon as the moment is right.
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

    /// Whether all tables are equal, and have every close of the lock.
    private var isEverythingShared: Bool {
        guard let node = machines[0].node,
            arrayChecker.allClosed(satisfy: { node.hasEnded($0) || checker.isCollected($0) })
        else { return false }
        let table = node.tableBytes()
        return machines.dropFirst().allSatisfy { $0.node?.tableBytes() == table }
    }

    /// The person tries one member after another; all but one refuse.
    func recoverLock() {
        guard isQuorumLost else { return }
        queue.insert(.client(.recoverLock), at: now + 500_000_000)
        guard !clients.isWaiting(for: .recoverLock), let machine = anyMember() else { return }
        ask(machine, .recoverLock, for: .recoverLock)
    }

    /// A new quorum stands; faults go on when the other members have had time to follow it.
    func lockRecovered() {
        trace.note("the lock is recovered", at: now)
        isQuorumLost = false
        lastWipe = now
        calmUntil = now + scenario.leaseLength.nanoseconds
        queue.insert(.relief(.calm), at: calmUntil)
    }
}

extension Machine {
    /// Whether its node has entered a generation that it forces, but not yet begun that one's log.
    func hasFormerLog(_ committed: FencingToken) -> Bool {
        committed.generation != committedSeen.generation && committedSeen.index > 1
            && committed.index >= committedSeen.index
    }
}
