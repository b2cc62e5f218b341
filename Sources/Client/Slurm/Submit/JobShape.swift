import Console
import ControlAPI
import JobRuntime

/// The range of node counts that a job's options allow.
struct JobShape {
    private let arguments: SlurmArguments
    private let counts: ClosedRange<Int>

    init(_ arguments: SlurmArguments) throws {
        self.arguments = arguments
        let (tasks, perNode) = (try arguments.count("ntasks"), try arguments.tasksPerNode)
        let listed = Set(try SlurmText.hosts(arguments["nodelist"] ?? "")).count
        let named =
            try arguments["nodes"].map(SlurmArguments.nodeRange)
            ?? (listed > 0 ? listed...listed : nil)
        var (least, most) = (named?.lowerBound ?? 1, named?.upperBound ?? .max)
        if let tasks {
            guard tasks >= least else {
                throw ClientFailure(
                    "--ntasks \(tasks) would leave some of \(least) nodes idle; lower --nodes")
            }
            least = max(least, tasks.share(among: perNode ?? tasks))
            guard least <= most else {
                throw ClientFailure(
                    "--ntasks \(tasks) with --ntasks-per-node \(perNode ?? 1) needs \(least) nodes; "
                        + "raise --nodes")
            }
        }
        guard least == 1 || !arguments.has("array") else {
            throw ClientFailure(
                "--array is not supported for a job on several nodes; submit one job for each member"
            )
        }
        // A job gets more than its minimum node count only if it specifies enough tasks to spread
        // over the extra nodes.
        most = arguments.has("array") ? 1 : min(most, tasks ?? least)
        counts = least...most
    }

    /// The job's resources on as few nodes as its options allow.
    var smallest: JobResources {
        get throws { try JobResources(arguments, nodeCount: counts.lowerBound) }
    }

    /// The job's resources when it is placed on the fewest of `nodes` that can hold it.
    ///
    /// If the job's options allow a single node, more nodes are tried only with `maySpread`.
    func resources(on nodes: [NodeView], maySpread: Bool) throws -> JobResources {
        let tried = counts.prefix(maySpread || counts.lowerBound > 1 ? nodes.count : 1)
        for count in tried {
            if let found = try? JobResources(arguments, nodeCount: count).fitted(to: nodes) {
                return found
            }
        }
        return try smallest.fitted(to: nodes)
    }
}
