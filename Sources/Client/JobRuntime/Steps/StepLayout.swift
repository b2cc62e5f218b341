import Console
import ControlAPI

/// How a step's tasks are spread over its job's nodes, and their resources.
struct StepLayout {
    /// The number of tasks on each of the step's nodes.
    let shares: [Int]
    let demand: StepDemand
    private let binding: GPUBinding
    private let threads: StepThreads

    var taskCount: Int { shares.reduce(0, +) }

    /// Computes the layout; the caller's `variables` supply defaults for missing options.
    init(_ arguments: SlurmArguments, _ variables: Variables, in site: JobSite) throws {
        var allowed = try Self.allowedNodes(arguments, among: site.hosts)
        shares = try Self.shares(arguments, variables, allowedCount: allowed.count, in: site)
        if arguments.has("relative") || arguments.has("pty") {
            allowed = Array(allowed.prefix(shares.count))
        }
        let overcommits = arguments.has("overcommit") || variables["SLURM_OVERCOMMIT"] == "1"
        let room = overcommits ? site.cpus : site.cpus / shares[0]
        let usual = variables.number("SLURM_CPUS_PER_TASK").flatMap { $0 <= room ? $0 : nil }
        let named = try arguments.count("cpus-per-task") ?? usual
        let cpus = named ?? 1
        threads = StepThreads(count: max(1, named ?? site.cpus / shares[0]), isNamed: named != nil)
        guard try cpus <= room && shares[0] <= arguments.tasksPerNode ?? .max
        else {
            throw Self.refusal("More processors requested than permitted", in: site)
        }
        // A nested step uses the outer step's resources.
        let isInner = variables[.step] != nil
        var wish = try arguments.gpuWish
        if wish == nil, !isInner, !arguments.has("gres"),
            let text = variables["SLURM_GPUS_PER_TASK"]
        {
            wish = try SlurmArguments(["--gpus-per-task=\(text)"], JobOptions.of(.srun)).gpuWish
        }
        let count =
            isInner && variables["SLURM_STEP_GPUS"] != nil && shares == [1] ? 0 : wish?.count ?? 0
        binding =
            try Self.binding(arguments, job: isInner ? nil : variables)
            ?? (wish?.option == "gpus-per-task" && count > 0 ? .perTask(gpus: count) : .all)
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
        let stepCPUs = shares[0] * cpus
        let memory = try arguments.last(of: "mem", "mem-per-cpu").map {
            try SlurmText.mebibytes($0.value, of: $0.name) * ($0.name == "mem" ? 1 : stepCPUs)
        }
        if memory ?? 0 > site.mebibytes {
            Output.error("srun: warning: the step asks for more memory than its job has reserved")
        }
        demand = StepDemand(
            allowed: allowed,
            cpus: shares.map { arguments.has("whole") ? site.cpus : min($0 * cpus, site.cpus) },
            gpus: gpus,
            overlaps: isInner || arguments.has("overlap"),
            mebibytes: min(memory ?? 0, site.mebibytes))
    }

    static func refusal(_ cause: String, in site: JobSite) -> ClientFailure {
        ClientFailure("Unable to create step for job \(site.id): \(cause)")
    }

    /// The ranks on one of the step's nodes.
    func ranks(at place: Int) -> [Int] {
        let first = shares[..<place].reduce(0, +)
        return Array(first..<first + shares[place])
    }

    /// The GPUs visible to each task on a node; an empty list means that the task sees the same
    /// GPUs as `srun`.
    func visibleGPUs(at place: Int, _ grant: StepGrant, _ site: JobSite) -> [[Int]] {
        let held = grant.gpus[place]
        let gpus = held.isEmpty && binding != .all ? Array(0..<site.gpus) : held
        return (0..<shares[place]).map { binding.gpus(ofTask: $0, among: gpus) }
    }

    /// The index of the step's node that runs a rank.
    func place(ofRank rank: Int) -> Int {
        var end = 0
        return shares.prefix { share in
            end += share
            return end <= rank
        }.count
    }

    /// Sets the variables common to all of the step's tasks.
    func describe(_ grant: StepGrant, in variables: inout Variables, _ site: JobSite) {
        threads.apply(to: &variables, job: site.variables)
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

    /// Removes torchrun's `PET_` variables, unless the step runs one torchrun on every job node.
    func leaveRendezvous(in variables: inout Variables, isStandalone: Bool, _ site: JobSite) {
        let isPartial = shares.count < site.hosts.count
        guard site.hosts.count > 1, isPartial || isStandalone || shares[0] > 1 else { return }
        let chosen = (variables[.exported] ?? "").fields(separatedBy: ",")
        for (name, value) in site.variables.values
        where variables.values[name] == value && !chosen.contains(name) {
            if name.hasPrefix("PET_") { variables[name] = nil }
        }
    }

    private static func binding(_ arguments: SlurmArguments, job: Variables?) throws -> GPUBinding?
    {
        let tasks = try arguments.count("ntasks-per-gpu") ?? job?.number("SLURM_NTASKS_PER_GPU")
        let text = arguments["gpu-bind"] ?? job?["SLURM_GPU_BIND"] ?? tasks.map { "single:\($0)" }
        return text.flatMap { GPUBinding($0, warningAs: .srun) }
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
        let named = try arguments["nodes"].map(SlurmArguments.nodeRange)?.lowerBound
        let nodes = named ?? perNode.flatMap { tasks?.share(among: $0) } ?? allowedCount
        guard nodes > 0, nodes <= allowedCount else {
            throw ClientFailure("Only allocated \(allowedCount) nodes asked for \(max(nodes, 1))")
        }
        if nodes < site.hosts.count {
            perNode = perNode ?? variables.number("SLURM_NTASKS_PER_NODE")
        }
        if tasks == nil, let each = try arguments.count("ntasks-per-gpu") {
            let wish = try arguments.gpuWish
            tasks = each * (wish?.count ?? site.gpus) * (wish?.option == "gpus" ? 1 : nodes)
        }
        tasks = tasks ?? perNode.map { $0 * nodes } ?? variables.number("SLURM_NTASKS")
        let count = max(1, tasks ?? nodes)
        return count.shares(among: min(nodes, count))
    }
}
