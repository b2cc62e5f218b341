import Cluster
import Gossip
import Lock
import Model
import NodeInspection

/// Simulates lost disks and disk rollbacks.
extension World {
    /// The minimum nanoseconds between disk losses, so that a lost voter can be replaced.
    private static let lossPause = 20e9

    var mayLoseDisk: Bool {
        machines.count > 3 && !isCopyAround && !isAnybodyLeaving && !isAnyOlder
            && machines.allSatisfy { $0.node?.isMember == true && $0.frozenUntil <= now }
            && lastWipe.map { Double(now - $0) > World.lossPause * scenario.absenceScale } ?? true
            && areVotersSeated
    }

    /// Whether the lock has its full number of voters and each of them knows the voter set, so that
    /// it is safe to lose a voter.
    private var areVotersSeated: Bool {
        let wanted = VoterChoice.voterCount(among: machines.count)
        let known = machines.map { ($0.key.id, $0.node?.lockVoterSets ?? []) }
        return known.contains { _, sets in
            sets.count == 1 && sets[0].count >= wanted
                && sets[0].allSatisfy { voter in known.contains { $0 == voter && $1 == sets } }
        }
    }

    /// A machine loses its disk, and comes back as another node.
    func wipe(_ machine: Machine) -> Bool {
        guard mayLoseDisk else { return false }
        lastWipe = now
        reboot(machine)
        lose(machine)
        restart(machine, after: span(.seconds(1), .seconds(10)))
        return true
    }

    /// Wipes a machine's disk, and gives it a new node key.
    func lose(_ machine: Machine) {
        let old = machine.key.id
        // Plan to `forget` the node unless it has left.
        if !machine.hasLeft { lostNodes.append(old) }
        lastLoss = now
        machine.disk.wipe()
        machine.backup = nil
        machine.images = VirtualImages()
        machine.blobs = VirtualBlobs()
        machine.logs = []
        machine.isOlder = false
        machine.runtime = VirtualRuntime(seed: random.boots.next())
        machine.incarnation += 1
        checker.forgets(machine.name)
        machine.key = NodeKey(
            seed: random.boots.bytes(NodeKey.seedSizeBytes), scheme: scenario.scheme)
        machine.isKeyNew = true
        trace.note("\(machine.name) loses its disk", at: now)
    }

    /// Restores a machine's disk from its backup, or makes a backup if there is none.
    ///
    /// As `Docs/Internals/Safety.md` assumes, no other fault follows for a while, so that a voter
    /// can relearn from its peers what it has forgotten.
    func rollBack(_ machine: Machine) -> Bool {
        guard let copy = machine.backup else {
            if machine.node?.isMember == true {
                machine.backup = (machine.disk.copy, machine.blobs)
            }
            return false
        }
        guard mayLoseDisk else { return false }
        lastWipe = now
        lastLoss = now
        let absence = span(.milliseconds(20), .seconds(10))
        if random.incidents.happens(0.5) { reboot(machine) } else { crash(machine) }
        (machine.disk, machine.blobs) = copy
        machine.backup = nil
        machine.incarnation += 1
        checker.forgets(machine.name)
        trace.note("\(machine.name) has an old copy of its disk", at: now)
        restart(machine, after: absence)
        calmUntil = now + absence + Int64(World.calm * scenario.absenceScale)
        network.mendAll()
        network.conditions = NetworkConditions()
        queue.insert(.relief(.calm), at: calmUntil)
        return true
    }

    /// The fault-free time after a rollback, in nanoseconds.
    private static let calm = 3e9
}
