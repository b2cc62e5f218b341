import Cluster
import Model
import ProtocolInspection

/// Simulates changes of a daemon's version, and checks that nodes refuse peers that are too old.
extension World {
    /// The version of a machine's daemon; an older one is two releases behind.
    func version(of machine: Machine) -> String {
        let own = SoftwareVersion.text
        guard machine.isOlder, let release = Release(version: own) else {
            return machine.isNewer ? own + "-next" : own
        }
        return "\(release.previous.previous)"
    }

    /// Whether some daemon is two releases behind.
    var isAnyOlder: Bool { machines.contains(where: \.isOlder) }

    /// Checks that an upgraded node sends an older one nothing but gossip.
    ///
    /// The lock's and the table's messages are all answered, so neither hears the other's.
    func checkRefusal(
        of bytes: [UInt8], via channel: Channel, from machine: Machine, to target: Machine
    ) {
        guard target.isOlder, !machine.isOlder, target !== duplicateNode else { return }
        counts.packetsToOlderNodes += 1
        guard GossipInspection.describe(bytes, via: channel).payload != nil else { return }
        checker.fail("\(machine.name) works with \(target.name), which is too old", at: now)
    }

    /// Restarts a daemon with a different version, as an upgrade or a downgrade.
    func upgrade(_ machine: Machine) -> Bool {
        guard machine.pausedUntil <= now, mayBeAbsent(machine) else { return false }
        crash(machine)
        if machine.isOlder { machine.isOlder = false } else { machine.isNewer.toggle() }
        counts.upgrades += 1
        trace.note("\(machine.name) has version \(version(of: machine))", at: now)
        restart(machine, after: span(.milliseconds(20), .seconds(2)))
        return true
    }

    /// Upgrades an older-version daemon after the faults, as soon as its machine is running.
    func finishUpgrade(of machine: Machine) {
        guard machine.isOlder else { return }
        guard machine.pausedUntil < now else {
            return queue.insert(.relief(.upgrade(machine.index)), at: machine.pausedUntil + 1)
        }
        crash(machine)
        machine.isOlder = false
        counts.upgrades += 1
        trace.note("\(machine.name) has version \(version(of: machine))", at: now)
        restart(machine, after: 0)
    }
}
