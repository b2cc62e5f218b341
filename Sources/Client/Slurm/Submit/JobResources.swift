import Console
import ControlAPI
import JobRuntime

/// The CPUs, memory and devices that a job needs per node, computed from its options.
struct JobResources {
    let nodeCount: Int
    /// The total number of Slurm tasks on all nodes.
    let tasks: Int
    private(set) var cpus: Int
    /// The memory per node in MiB; `nil` means the unreserved memory, and 0 all of a node's memory.
    private(set) var memory: Int?
    let gpus: Int
    /// The model of GPU that is asked for.
    let gpuType: String?
    /// The generic resources other than GPUs.
    let counts: [(name: String, count: Int)]
    private let isExclusive: Bool
    /// The variables that Slurm sets only when their option is given.
    private var given: [String: String] = [:]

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

    /// Checks that enough nodes can hold the job, and sizes whole-node requests to the largest
    /// nodes.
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

    func reserve(in spec: inout SpecView) {
        (spec.cpus, spec.memory) = (Double(cpus), memory.map { UInt64($0) << 20 })
        (spec.gpus, spec.container.bestEffort) = (gpus > 0 ? UInt32(gpus) : nil, true)
        spec.resources = counts.filter { $0.count > 0 }.map { "\($0.name)=\($0.count)" }.nonEmpty
    }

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
}
