import ControlAPI
import Glibc

/// What the options of `srun` ask of a step, beside its layout.
struct StepOptions {
    private(set) var variables: Variables
    let limits: SoftLimits
    let output, error, input: OutputPattern?
    let killsOnFailure: Bool
    /// How long the other tasks may outlast the first.
    let wait: Duration?
    let timeLimit: Duration?
    private let arguments: SlurmArguments

    init(_ arguments: SlurmArguments, _ own: Variables) throws {
        (self.arguments, variables) = (arguments, own)
        limits = try SoftLimits(propagating: arguments["propagate"])
        let files = ["output", "error", "input"].map {
            arguments[$0] == "all" ? nil : OutputPattern(arguments[$0])
        }
        (output, error, input) = (files[0], files[1] ?? files[0], files[2])
        killsOnFailure = (arguments["kill-on-bad-exit"] ?? own["SLURM_KILL_BAD_EXIT"] ?? "0") != "0"
        guard let seconds = UInt32(arguments["wait"] ?? "0") else {
            throw ClientFailure(slurmUsage: "Invalid --wait; use a number of seconds")
        }
        wait = seconds == 0 ? nil : .seconds(seconds)
        timeLimit = try arguments["time"].flatMap(SlurmText.minutes).map { .seconds($0 * 60) }
        if let list = arguments["export"] { export(ExportList(list)) }
        if let mode = try arguments.openMode { variables.setSlurm("OPEN_MODE", to: mode) }
        if let cpus = try arguments.count("cpus-per-task") {
            variables.setSlurm("CPUS_PER_TASK", to: cpus)
        }
    }

    /// What all nodes' tasks have in common; `isHere` says whether they are all on the node of `srun`.
    func tasks(_ layout: StepLayout, isHere: Bool) -> NodeTasks {
        var tasks = NodeTasks()
        let own = [output, error, input].map { $0?.isPerTask == true ? $0 : nil }
        (tasks.output, tasks.error, tasks.input) = (own[0], own[1], own[2])
        tasks.gpusPerTask = layout.gpusPerTask
        tasks.labelWidth = arguments.has("label") ? "\(layout.taskCount - 1)".count : 0
        tasks.isUnbuffered = arguments.has("unbuffered") || arguments.has("pty")
        tasks.hasPMI = layout.taskCount > 1 && arguments["mpi"] != "none"
        tasks.mergesErrors =
            output == error && (output != nil || Descriptor.output.isSameFile(as: .errors))
        if tasks.input == nil {
            let isAlone = isHere && layout.taskCount == 1
            tasks.source = !isAlone ? .sent : arguments.has("pty") ? .terminal : .inherited
        }
        return tasks
    }

    private mutating func export(_ list: ExportList) {
        let own = variables
        if !list.takesAll {
            variables.values = own.values.filter {
                $0.key.hasPrefix("SLURM") || $0.key.hasPrefix("MAGPIE_")
            }
        }
        for (name, value) in list.items { variables[name] = value ?? own[name] }
    }
}
