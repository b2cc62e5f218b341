import Execution
import Gossip
import Messaging
import Model
import Table

extension PlacementReport {
    /// The wait reason if only nodes that are out of service may have the task's volumes.
    ///
    /// It names no path, since every user can see it.
    var absentVolumes: WaitReason? {
        let awaited = MissingVolumes.awaited(by: record, membership).sorted { $0.name < $1.name }
        guard let first = awaited.first else { return nil }
        let obstacle =
            first.state.isInReach
            ? Eligibility.reasons(against: record.spec, on: first.metadata).first : nil
        let subject = record.spec.volumes.isEmpty ? "the task's root folder" : "the task's volumes"
        let others = awaited.dropFirst().map(\.name)
        let remedy =
            obstacle?.remedy(on: first.name)
            ?? "start \(first.name), or run 'client nodes evict \(first.name)' if it will not return"
        return WaitReason(
            obstacle?.isDrain == true ? .drained : .noEligibleNode,
            "no available node has \(subject), so it waits for \(first.name), which "
                + (obstacle?.description ?? "is dead")
                + (others.isEmpty ? "" : ", or for \(Self.list(others))"),
            remedy: "\(remedy); or, if a path is wrong, cancel the task")
    }
}
