import Model
import Table

/// Tells the Slurm jobs that run here whether a requeue must go back through the queue.
///
/// A supervisor outlives the daemon, so it is told in advance and does not ask.
package struct RequeueRules: Sendable {
    private let mutation: NodeMutation?
    private var told: [ContainerID: RequeueRule] = [:]
    /// Whether the jobs' room was wanted at the last review.
    private var wasWanted = false

    init(mutation: NodeMutation?) { self.mutation = mutation }

    /// Whether a job has yet to hear that its room is wanted.
    package func isNews(roomIsWanted: Bool) -> Bool { roomIsWanted && !wasWanted && !told.isEmpty }

    /// Tells each job its rule, if that has changed.
    ///
    /// - Parameters:
    ///   - supervisor: This node's containers.
    ///   - roomIsWanted: Whether a task waits that this node could run, or the node takes no more.
    /// - Returns: The commands for the containers.
    package mutating func review(
        _ supervisor: ContainerSupervisor, roomIsWanted: Bool
    ) -> [Action] {
        let former = told
        (told, wasWanted) = ([:], roomIsWanted)
        return supervisor.claims { $0.phase == .running && $0.spec.isSupervisedJob }.compactMap {
            guard let job = supervisor[$0], job.spec.kind.standsForItself else { return nil }
            let isHeld = job.spec.isHeld && !mutation.isOn(.requeuesHeldJobsInPlace)
            let rule: RequeueRule =
                !job.survivesLoss
                ? .inPlace : isHeld || roomIsWanted ? .throughQueue : .inPlaceUntilLimit
            told[$0] = rule
            return former[$0] == rule ? nil : .container($0, .setRequeueRule(rule))
        }
    }
}
