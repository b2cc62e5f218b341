import Model

/// A step's tasks on one node.
package struct NodeTasks: Equatable, Sendable {
    /// The source of the tasks' standard input, unless each task reads its own input file.
    enum Source: Int, Sendable {
        case nothing
        /// Only one task reads input, and it inherits the standard input of `srun`.
        case inherited
        /// Only one task reads input, and it inherits both the input and the output of `srun`.
        case terminal
        /// Each reading task gets a copy of the input that `srun` sends.
        case sent
    }

    /// The node's index among the step's nodes.
    var place = 0
    var ranks: [Int] = []
    /// The step's GPUs on this node; empty if the step requested none, in which case it sees all of
    /// the job's GPUs.
    var gpus: [Int] = []
    /// The GPUs visible to each task in `ranks`; empty if the tasks see the same GPUs as `srun`.
    var visibleGPUs: [[Int]] = []
    var source = Source.nothing
    /// The only task that reads from `source`; `nil` for all.
    var reader: Int?
    /// The files for the tasks' standard streams; a stream without one is relayed through `srun`.
    var output, error, input: OutputPattern?
    /// The width of the rank number that prefixes each output line; 0 for no prefix.
    var labelWidth = 0
    var isUnbuffered = false
    var hasPMI = false
    /// Whether standard error shares standard output's destination, so their order can be kept.
    var mergesErrors = false

    func source(of rank: Int) -> Source { rank == reader ?? rank ? source : .nothing }

    /// The step's variables, plus those of the task at this index in `ranks`.
    func variables(ofTask local: Int, from step: Variables) -> Variables {
        var all = step
        all.setSlurm("NODEID", to: place)
        all.setSlurm("PROCID", to: ranks[local])
        all.setSlurm("LOCALID", to: local)
        all.setSlurm("GTIDS", to: Self.list(ranks))
        if !gpus.isEmpty {
            all.setSlurm("STEP_GPUS", to: Self.list(gpus))
            all.setSlurm("GPUS_ON_NODE", to: gpus.count)
        }
        if !visibleGPUs[local].isEmpty {
            all["CUDA_VISIBLE_DEVICES"] = Self.list(visibleGPUs[local])
        }
        all["PMI_FD"] = hasPMI ? "\(JobProcess.extraNumber)" : nil
        all["PMI_RANK"] = hasPMI ? "\(ranks[local])" : nil
        all["PMI_SIZE"] = hasPMI ? step["SLURM_STEP_NUM_TASKS"] : nil
        return all
    }

    private static func list(_ numbers: [Int]) -> String {
        numbers.map(String.init).joined(separator: ",")
    }
}

extension NodeTasks {
    init(_ reader: inout ByteReader) throws {
        (place, labelWidth) = try (reader.number(), reader.number())
        source = Source(rawValue: try reader.number()) ?? .nothing
        (ranks, gpus) = try (reader.numbers(), reader.numbers())
        visibleGPUs = try ranks.map { _ in try reader.numbers() }
        let files = try (0..<3).map { _ in OutputPattern(try reader.sizedText()) }
        (output, error, input) = (files[0], files[1], files[2])
        (isUnbuffered, hasPMI, mergesErrors) = try (reader.bool(), reader.bool(), reader.bool())
        self.reader = try reader.numbers().first
    }

    func write(to writer: inout ByteWriter) {
        for number in [place, labelWidth, source.rawValue] { writer.number(number) }
        for list in [ranks, gpus] + visibleGPUs { writer.numbers(list) }
        for file in [output, error, input] { writer.string(file?.text ?? "") }
        for flag in [isUnbuffered, hasPMI, mergesErrors] { writer.bool(flag) }
        writer.numbers(reader.map { [$0] } ?? [])
    }
}
