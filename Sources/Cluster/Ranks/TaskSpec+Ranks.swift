import Model

extension TaskSpec {
    /// On how many nodes the task runs.
    var rankCount: Int { ranks?.count ?? 1 }

    /// Whether the record counts against its submitter's limits; rank 0 does so for all ranks.
    var isLimited: Bool { !isPreemptible && owningTask == nil }

    /// Whether its node chooses and records checkpoints; the other ranks only give it their parts.
    var takesCheckpoints: Bool { checkpoint != nil && owningTask == nil }

    /// What all ranks need together, if each needs so much.
    func total(_ resources: Resources) -> Resources {
        (1..<rankCount).reduce(resources) { sum, _ in sum + resources }
    }

    /// Throws unless the task can run on several nodes, if it asks for that.
    func checkRanks() throws(Refusal) {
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
    }
}
