import ControlAPI

/// The CPUs, memory and devices that a job's options add up to, on its one node.
struct JobResources {
    let tasks: Int
    private(set) var cpus: Int
    /// In MiB; `nil` to share the node's unreserved memory, and 0 until `fit` for all of it.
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
    private static let countMax = 1 << 14

    init(_ arguments: SlurmArguments) throws {
        func count(_ name: String) throws -> Int? {
            try arguments[name].map { try Self.count($0, of: name) }
        }
        if let nodes = arguments["nodes"],
            try Self.count(nodes.fields(separatedBy: "-").first ?? "", of: "nodes") > 1
        {
            throw ClientFailure("--nodes \(nodes) is not supported: a job runs on one node")
        }
        let generic = try (arguments["gres"] ?? "").fields(separatedBy: ",")
            .filter { !$0.isEmpty && $0.lowercased() != "none" }.map(Self.generic)
        let flag = arguments.last(of: "gpus", "gpus-per-node", "gpus-per-task")
        let gpu =
            try flag.map { try Self.generic("gpu:\($0.value)") }
            ?? generic.first { $0.name == "gpu" }
        let perNode = try count("ntasks-per-node") ?? count("tasks-per-node")
        let byGPUs = try count("ntasks-per-gpu").map { $0 * max(1, gpu?.count ?? 1) }
        let named = try count("ntasks") ?? perNode ?? byGPUs
        tasks = named ?? 1
        if let perNode, tasks > perNode {
            throw ClientFailure(
                "--ntasks \(tasks) with --ntasks-per-node \(perNode) is not supported: a job runs "
                    + "on one node")
        }
        gpus = (gpu?.count ?? 0) * (flag?.name == "gpus-per-task" ? tasks : 1)
        (gpuType, isExclusive) = (gpu?.type, arguments.has("exclusive"))
        counts = generic.filter { $0.name != "gpu" }.map { ($0.name, $0.count) }
        let perTask = try count("cpus-per-task")
        cpus = try max(
            tasks * (perTask ?? 1), gpus * (count("cpus-per-gpu") ?? 0), count("mincpus") ?? 1)
        given["NTASKS"] = named?.description
        given["NPROCS"] = named?.description
        given["NTASKS_PER_NODE"] = perNode?.description
        given["CPUS_PER_TASK"] = perTask?.description
        given["GPUS_ON_NODE"] = gpus > 0 ? "\(gpus)" : nil
        if let flag { given[Self.variable(flag.name)] = flag.value }
        try readMemory(arguments)
    }

    /// Checks that one of the nodes is large enough, and takes the largest for "all of a node".
    mutating func fit(to nodes: [NodeView]) throws {
        let fitting = nodes.filter { node in
            node.wholeCPUs >= cpus && node.mebibytes >= memory ?? 0
                && (counts + [("gpu", gpus)]).allSatisfy {
                    Int(node.resources?[$0.name]?.total ?? 0) >= $0.count
                }
        }
        guard let largest = fitting.max(by: { ($0.cpus, $0.memory) < ($1.cpus, $1.memory) }) else {
            let parts =
                ["cpu=\(cpus)"] + (memory.map { ["mem=\($0)M"] } ?? [])
                + (counts + [("gpu", gpus)]).filter { $0.count > 0 }.map {
                    "\($0.name)=\($0.count)"
                }
            throw ClientFailure(
                "Requested node configuration is not available: no node of the partition has "
                    + "\(parts.joined(separator: ",")); see: sinfo -N -o '%N %c %m %G'")
        }
        if isExclusive { cpus = largest.wholeCPUs }
        if memory == 0 { memory = largest.mebibytes }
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
        for name in ["CPUS_ON_NODE", "JOB_CPUS_PER_NODE"] { all[name] = "\(cpus)" }
        all["TASKS_PER_NODE"] = "\(tasks)"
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

    private static func count(_ text: String, of option: String) throws -> Int {
        guard let count = Int(text), (1...countMax).contains(count) else {
            throw ClientFailure(
                slurmUsage:
                    "Invalid numeric value \"\(text)\" for --\(option); use 1 to \(countMax)")
        }
        return count
    }

    /// Reads `NAME[:TYPE][:COUNT]`.
    private static func generic(_ text: String) throws -> (name: String, type: String?, count: Int)
    {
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
