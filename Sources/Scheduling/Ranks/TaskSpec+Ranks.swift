import Messaging
import Model
import Table

extension TaskSpec {
    /// Validates a task with `--nodes`, and switches it to the host network.
    mutating func resolveRanks() throws(Refusal) {
        guard let ranks else { return }
        let hasOwnName = ![nil, ContainerOptions.nodeHostname].contains(options.hostname)
        let faults: [(isPresent: Bool, text: String)] = [
            (ranks.part != nil, "a rank can't be submitted alone; submit its task"),
            (
                !RankSpec.counts.contains(ranks.count),
                "--nodes must be between 1 and \(RankSpec.counts.upperBound)"
            ),
            (
                arrayRole != nil,
                "--nodes can't be used with an array; submit one task for each member"
            ),
            (resources.gpuMebibytes > 0, "a task with --nodes needs whole GPUs; use --gpus"),
            (isPreemptible, "a task with --nodes can't be preempted; omit --preemptible"),
            (
                onPartition == .wait,
                "--nodes can't be used with --on-partition wait, because the other ranks would "
                    + "hold their nodes for a lost one; omit --on-partition"
            ),
            (options.network == .outbound, "ranks use their nodes' network; omit --network"),
            (hasOwnName, "each rank has the host name of its node; omit --hostname"),
            (
                encoded.count + TaskRecord.rankSpecGrowthBytesMax > TaskSpec.sizeBytesMax,
                "the task's description is too large; shorten its command or environment"
            ),
        ]
        if let fault = faults.first(where: \.isPresent) { throw Refusal(.invalid, fault.text) }
        options.network = .host
    }

    /// Refuses to cancel a rank other than 0, which can only be canceled with its task.
    func checkCanceledAlone() throws(Refusal) {
        guard owningTask != nil else { return }
        throw Refusal(.invalid, "a rank can't be canceled alone; cancel its task")
    }
}
