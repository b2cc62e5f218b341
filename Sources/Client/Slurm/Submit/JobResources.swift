import ControlAPI

/// The CPUs, memory and devices that a job's options add up to, on each of its nodes.
struct JobResources {
    let nodeCount: Int
    /// On all nodes together.
    let tasks: Int
    private(set) var cpus: Int
    /// In MiB; `nil` to share the node's unreserved memory, and 0 until `fitted` for all of it.
    private(set) var memory: Int?
    let gpus: Int
    /// The model of GPU that is asked for.
    let gpuType: String?
    /// The other generic resources.
    let counts: [(name: String, count: Int)]
    private let isExclusive: Bool
    /// The variables that Slurm sets only when their option is given.
    private var given: [String: String] = [:]

    /// The largest count of anything.
    fileprivate static let countMax = 1 << 14

    init(_ arguments: SlurmArguments, nodeCount: Int) throws {
        self.nodeCount = nodeCount
        let count = arguments.count
        let gpu = try arguments.gpuWish
        let perNode = try arguments.tasksPerNode
        let gpuCount = (gpu?.count ?? 0).share(among: gpu?.option == "gpus" ? nodeCount : 1)
        let byGPUs = try count("ntasks-per-gpu").map { $0 * max(1, gpuCount) }
        let named = try count("ntasks") ?? (perNode ?? byGPUs).map { $0 * nodeCount }
        tasks = named ?? nodeCount
        let share = tasks.share(among: nodeCount)
        gpus = gpuCount * (gpu?.option == "gpus-per-task" ? share : 1)
        (gpuType, isExclusive) = (gpu?.type, arguments.has("exclusive"))
        counts = try (arguments.resources("gres") + arguments.resources("licenses")).filter {
            $0.name != "gpu"
        }.map { ($0.name, $0.count) }
        let perTask = try count("cpus-per-task")
        cpus = try max(
            (arguments.has("overcommit") ? 1 : share) * (perTask ?? 1),
            gpus * (count("cpus-per-gpu") ?? 0), count("mincpus") ?? 1)
        given["NTASKS"] = named?.description
        given["NPROCS"] = named?.description
        given["NTASKS_PER_NODE"] = perNode?.description
        given["CPUS_PER_TASK"] = perTask?.description
        given["OVERCOMMIT"] = arguments.has("overcommit") ? "1" : nil
        given["NTASKS_PER_GPU"] = arguments["ntasks-per-gpu"]
        given["GPU_BIND"] = arguments["gpu-bind"]
        given["GPUS_ON_NODE"] = gpus > 0 ? "\(gpus)" : nil
        if let option = gpu?.option, option != "gres" {
            given[Self.variable(option)] = arguments[option]
        }
        try readMemory(arguments)
    }

    /// Checks that enough nodes are large enough, and takes the largest for "all of a node".
    func fitted(to nodes: [NodeView]) throws -> JobResources {
        let fitting = nodes.filter { node in
            node.wholeCPUs >= cpus && node.mebibytes >= memory ?? 0
                && (counts + [("gpu", gpus)]).allSatisfy {
                    Int(node.resources?[$0.name]?.total ?? 0) >= $0.count
                }
        }
        let largest = fitting.sorted { ($0.cpus, $0.memory) > ($1.cpus, $1.memory) }.prefix(
            nodeCount)
        guard largest.count == nodeCount else {
            let few =
                nodeCount == 1
                ? "no node of the partition has"
                : "fewer than \(nodeCount) nodes of the partition have"
            let parts =
                ["cpu=\(cpus)"] + (memory.map { ["mem=\($0)M"] } ?? [])
                + (counts + [("gpu", gpus)]).filter { $0.count > 0 }.map {
                    "\($0.name)=\($0.count)"
                }
            throw ClientFailure(
                "Requested node configuration is not available: \(few) "
                    + "\(parts.joined(separator: ",")); see: sinfo -N -o '%N %c %m %G'")
        }
        var fitted = self
        if isExclusive { fitted.cpus = largest.map(\.wholeCPUs).min() ?? cpus }
        if memory == 0 { fitted.memory = largest.map(\.mebibytes).min() }
        return fitted
    }

    /// The options of `client run` that reserve them.
    var runOptions: [String] {
        ["--cpus=\(cpus)", "--best-effort"] + (memory.map { ["--memory=\($0 << 20)"] } ?? [])
            + (gpus > 0 ? ["--gpus=\(gpus)"] : [])
            + counts.filter { $0.count > 0 }.map { "--resource=\($0.name)=\($0.count)" }
    }

    /// The `SLURM_*` variables that describe them.
    var variables: [String: String] {
        var all = given
        for name in ["JOB_NUM_NODES", "NNODES"] { all[name] = "\(nodeCount)" }
        all["CPUS_ON_NODE"] = "\(cpus)"
        all["JOB_CPUS_PER_NODE"] = SlurmText.spread(cpus * nodeCount, among: nodeCount)
        all["TASKS_PER_NODE"] = SlurmText.spread(tasks, among: nodeCount)
        if all["MEM_PER_NODE"] != nil { all["MEM_PER_NODE"] = memory?.description }
        return Dictionary(uniqueKeysWithValues: all.map { ("SLURM_\($0.key)", $0.value) })
    }

    private mutating func readMemory(_ arguments: SlurmArguments) throws {
        guard let (name, text) = arguments.last(of: "mem", "mem-per-cpu", "mem-per-gpu") else {
            return
        }
        let size = try SlurmText.mebibytes(text, of: name)
        guard name != "mem-per-gpu" || gpus > 0 else {
            throw ClientFailure("--mem-per-gpu needs GPUs; add --gpus, or use --mem")
        }
        memory = size * (name == "mem" ? 1 : name == "mem-per-cpu" ? cpus : gpus)
        given[name == "mem" ? "MEM_PER_NODE" : Self.variable(name)] = "\(size)"
    }

    private static func variable(_ option: String) -> String {
        option.uppercased().fields(separatedBy: "-").joined(separator: "_")
    }

    /// Reads `NAME[:TYPE][:COUNT]`.
    fileprivate static func generic(_ text: String) throws -> (
        name: String, type: String?, count: Int
    ) {
        var parts = text.fields(separatedBy: ":")
        let count = parts.count > 1 ? parts.last.flatMap { Int($0) } : nil
        if count != nil { parts.removeLast() }
        guard parts.count <= (parts[0] == "gpu" ? 2 : 1), !parts.contains(""),
            (0...countMax).contains(count ?? 1)
        else {
            throw ClientFailure(
                "Invalid generic resource (gres) specification '\(text)'; use NAME:COUNT or "
                    + "gpu:TYPE:COUNT")
        }
        return (parts[0], parts.dropFirst().first, count ?? 1)
    }
}

extension SlurmArguments {
    var tasksPerNode: Int? {
        get throws { try count("ntasks-per-node") ?? count("tasks-per-node") }
    }

    /// The GPUs that are asked for, and by which option.
    var gpuWish: (option: String, type: String?, count: Int)? {
        get throws {
            let flag = last(of: "gpus", "gpus-per-node", "gpus-per-task")
            let gpu =
                try flag.map { try JobResources.generic("gpu:\($0.value)") }
                ?? resources("gres").first { $0.name == "gpu" }
            return gpu.map { (flag?.name ?? "gres", $0.type, $0.count) }
        }
    }

    /// The first letter of `--open-mode`.
    var openMode: String? {
        get throws {
            guard let mode = self["open-mode"] else { return nil }
            guard !mode.isEmpty, ["append", "truncate"].contains(where: { $0.hasPrefix(mode) })
            else { throw ClientFailure(slurmUsage: "Invalid --open-mode; use append or truncate") }
            return String(mode.prefix(1))
        }
    }

    fileprivate func resources(_ option: String) throws -> [(
        name: String, type: String?, count: Int
    )] {
        try (self[option] ?? "").fields(separatedBy: ",")
            .filter { !$0.isEmpty && $0.lowercased() != "none" }.map(JobResources.generic)
    }

    /// The value of an option that counts something.
    func count(_ option: String) throws -> Int? {
        guard let text = self[option] else { return nil }
        let countMax = JobResources.countMax
        guard let count = Int(text), (1...countMax).contains(count) else {
            throw ClientFailure(
                slurmUsage:
                    "Invalid numeric value \"\(text)\" for --\(option); use 1 to \(countMax)")
        }
        return count
    }
}
