import Cluster
import NodeInspection

/// Checks that a node announces a full disk at once, and that the warning clears in the end.
extension World {
    /// Checks that a node tells its peers about a full disk as soon as its driver reports it.
    func checkAdvertisedDisk(of machine: Machine) {
        guard machine.disk.isFull, machine.frozenUntil <= now,
            machine.node?.advertisesFailingDisk == false
        else { return }
        checker.fail("\(machine.name) does not tell its peers that its disk is full", at: now)
    }

    /// Describes the problem if, after the faults, a node still shows a member's disk as failing.
    func unsettledDisk(of member: NodeStatus, shownBy machine: Machine) -> String? {
        guard member.problems?.contains(.diskFailing) == true else { return nil }
        return "\(machine.name) shows the disk of \(member.name) as failing"
    }
}
