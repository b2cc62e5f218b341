import Model

/// A user who submits tasks in a study.
///
/// The production core sees only the user's priority and name; the name is each task's submitter.
/// `weight` is used only to compute measures, and by reference schedulers that order users by
/// share.
package struct StudyUser: Hashable, Sendable, StudyValue {
    /// What the user is called.
    package var name: String
    /// The user's entitlement relative to other users.
    package var weight: Double
    /// The user's share of submitted tasks, relative to other users.
    package var share: Double
    /// How many cores the user's tasks ask for; 0 uses the study's value.
    package var cpus: Double
    /// How much memory the user's tasks ask for; 0 uses the study's value.
    package var memory: ByteCount
    /// The priority of the user's tasks; higher ones start first.
    package var priority = 0
    /// The mean run time of the user's tasks; zero uses the study's value.
    package var meanService = Duration.zero
    /// Whether the user's tasks may be stopped for others; they then start over.
    package var isPreemptible = false
    /// The number of nodes that each of the user's tasks runs on; `cpus` and `memory` are per node.
    package var nodeCount = 1

    /// Makes a user whose tasks have the study's default size and run time.
    package init(_ name: String, weight: Double = 1, share: Double = 1) {
        self.name = name
        self.weight = weight
        self.share = share
        cpus = 0
        memory = ByteCount(0)
    }

    /// Parses `NAME(weight=1, share=1, cpus=0, memory=0, priority=0, mean=0s, preemptible=no,
    /// nodes=1)`.
    package init(text: String) throws(StudyError) {
        var call = try CallText(text)
        guard !call.name.isEmpty else { throw StudyError("a user needs a name") }
        name = call.name
        weight = try call.take("weight", 1, in: 1e-6...1e6)
        share = try call.take("share", 1, in: 1e-6...1e6)
        cpus = try call.take("cpus", 0, in: 0.0...1_024)
        memory = try call.take("memory", ByteCount(0))
        let priorities = Int(TaskSpec.priorities.lowerBound)...Int(TaskSpec.priorities.upperBound)
        priority = try call.take("priority", 0, in: priorities)
        meanService = try call.take("mean", Duration.zero, in: .zero ... .seconds(86_400))
        isPreemptible = try call.take("preemptible", false)
        nodeCount = try call.take("nodes", 1, in: RankSpec.counts)
        try call.finish()
    }

    /// The text form, omitting arguments at their defaults.
    package var text: String {
        CallText.text(
            name,
            [
                ("weight", weight.text, "1"), ("share", share.text, "1"),
                ("cpus", cpus.text, "0"), ("memory", memory.text, "0"),
                ("priority", priority.text, "0"), ("mean", meanService.text, "0s"),
                ("preemptible", isPreemptible.text, "no"), ("nodes", nodeCount.text, "1"),
            ])
    }
}
