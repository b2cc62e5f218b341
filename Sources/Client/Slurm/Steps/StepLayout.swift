import ControlAPI

/// How many tasks a step has on which of its job's nodes, and what they need there.
struct StepLayout {
    /// The number of tasks on each node that it will use.
    let shares: [Int]
    let demand: StepDemand
    /// 0 if the tasks on a node share the step's GPUs.
    let gpusPerTask: Int

    var taskCount: Int { shares.reduce(0, +) }

    /// What the options leave open comes from the caller's `variables`.
    init(_ arguments: SlurmArguments, _ variables: Variables, in site: JobSite) throws {
        let allowed = try Self.allowedNodes(arguments, among: site.hosts)
        shares = try Self.shares(arguments, variables, allowedCount: allowed.count, in: site)
        let usual = variables.number("SLURM_CPUS_PER_TASK") ?? 1
        let cpus =
            try arguments.count("cpus-per-task") ?? (shares[0] * usual > site.cpus ? 1 : usual)
        guard try shares[0] * cpus <= site.cpus && shares[0] <= arguments.tasksPerNode ?? .max
        else {
            throw Self.refusal("More processors requested than permitted", in: site)
        }
        // A step inside a step uses what that one has.
        let isInner = variables[.step] != nil
        var wish = try arguments.gpuWish
        if wish == nil, !isInner, !arguments.has("gres"),
            let text = variables["SLURM_GPUS_PER_TASK"]
        {
            wish = try SlurmArguments(["--gpus-per-task=\(text)"], Srun.options).gpuWish
        }
        let count =
            isInner && variables["SLURM_STEP_GPUS"] != nil && shares == [1] ? 0 : wish?.count ?? 0
        gpusPerTask = wish?.option == "gpus-per-task" ? count : 0
        let gpus =
            switch wish?.option {
            case "gpus-per-task": shares.map { $0 * count }
            case "gpus": count.shares(among: shares.count)
            default: shares.map { _ in count }
            }
        guard gpus[0] <= site.gpus else {
            throw Self.refusal(
                "Invalid generic resource (gres) specification: it needs \(gpus[0]) GPUs on a node, "
                    + "and the job has \(site.gpus)", in: site)
        }
        demand = StepDemand(
            allowed: allowed, cpus: shares.map { $0 * cpus }, gpus: gpus,
            overlaps: isInner || arguments.has("overlap"))
    }

    static func refusal(_ cause: String, in site: JobSite) -> ClientFailure {
        ClientFailure("Unable to create step for job \(site.id): \(cause)")
    }

    /// The ranks on one of its nodes.
    func ranks(at place: Int) -> [Int] {
        let first = shares[..<place].reduce(0, +)
        return Array(first..<first + shares[place])
    }

    /// Which of its nodes has a task.
    func place(ofRank rank: Int) -> Int {
        var end = 0
        return shares.prefix { share in
            end += share
            return end <= rank
        }.count
    }

    /// Sets the variables that all its tasks have.
    func describe(_ grant: StepGrant, in variables: inout Variables, _ site: JobSite) {
        variables[.step] = "\(grant.number)"
        variables.setSlurm("STEP_ID", "STEPID", to: grant.number)
        variables.setSlurm("NTASKS", "NPROCS", "STEP_NUM_TASKS", to: taskCount)
        variables.setSlurm("NNODES", "STEP_NUM_NODES", to: shares.count)
        variables.setSlurm(
            "STEP_NODELIST", to: grant.nodes.map { site.hosts[$0] }.joined(separator: ","))
        variables.setSlurm(
            "TASKS_PER_NODE", "STEP_TASKS_PER_NODE",
            to: SlurmText.spread(taskCount, among: shares.count))
        variables["SLURM_LAUNCH_NODE_IPADDR"] =
            site.variables["MAGPIE_HOSTS"]?.fields(separatedBy: ",").first
    }

    private static func allowedNodes(_ arguments: SlurmArguments, among hosts: [String]) throws
        -> [Int]
    {
        let listed = try SlurmText.hosts(arguments["nodelist"] ?? "")
        let excluded = try SlurmText.hosts(arguments["exclude"] ?? "")
        if let unknown = (listed + excluded).first(where: { !hosts.contains($0) }) {
            throw ClientFailure(
                "unknown node \(unknown): this job has only \(hosts.joined(separator: " "))")
        }
        guard let skipped = UInt16(arguments["relative"] ?? "0") else {
            throw ClientFailure(slurmUsage: "Invalid --relative; use a node's number, from 0")
        }
        return hosts.indices.dropFirst(Int(skipped)).filter {
            (listed.isEmpty || listed.contains(hosts[$0])) && !excluded.contains(hosts[$0])
        }
    }

    private static func shares(
        _ arguments: SlurmArguments, _ variables: Variables, allowedCount: Int, in site: JobSite
    ) throws -> [Int] {
        var (tasks, perNode) = (try arguments.count("ntasks"), try arguments.tasksPerNode)
        let named = try arguments["nodes"].map(JobShape.range)?.lowerBound
        let nodes = named ?? perNode.flatMap { tasks?.share(among: $0) } ?? allowedCount
        guard nodes > 0, nodes <= allowedCount else {
            throw ClientFailure("Only allocated \(allowedCount) nodes asked for \(max(nodes, 1))")
        }
        if nodes < site.hosts.count {
            perNode = perNode ?? variables.number("SLURM_NTASKS_PER_NODE")
        }
        tasks = tasks ?? perNode.map { $0 * nodes } ?? variables.number("SLURM_NTASKS")
        let count = max(1, tasks ?? nodes)
        return count.shares(among: min(nodes, count))
    }
}
