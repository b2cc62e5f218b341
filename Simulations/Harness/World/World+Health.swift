import Cluster
import NodeInspection

/// The rules that a node announces a full disk at once, and that no node shows it for ever.
extension World {
    /// The machine has just reported to its node.
    func checkAdvertisedDisk(of machine: Machine) {
        guard machine.disk.isFull, machine.frozenUntil <= now,
            machine.node?.advertisesFailingDisk == false
        else { return }
        checker.fail("\(machine.name) does not tell its peers that its disk is full", at: now)
    }

    /// What a node still shows of a member's disk, although all faults are over.
    func unsettledDisk(of member: NodeStatus, shownBy machine: Machine) -> String? {
        guard member.problems?.contains(.diskFailing) == true else { return nil }
        return "\(machine.name) shows the disk of \(member.name) as failing"
    }
}
