import Console
import OperatingSystem

/// The `srun` options of a step, except those that `StepLayout` handles.
struct StepOptions {
    private(set) var variables: Variables
    let limits: SoftLimits
    let output, error, input: OutputPattern?
    let killsOnFailure: Bool
    /// How long a step's remaining tasks may keep running after one task has ended.
    let wait: Duration?
    let timeLimit: Duration?
    /// The task that gets standard input, if `--input` is a task number instead of a file.
    private let reader: Int?
    private let arguments: SlurmArguments

    var folder: String? { arguments["chdir"] }

    init(_ arguments: SlurmArguments, _ own: Variables, taskCount: Int) throws {
        (self.arguments, variables) = (arguments, own)
        limits = try SoftLimits(propagating: arguments["propagate"])
        let files = ["output", "error", "input"].map {
            arguments[$0] == "all" ? nil : OutputPattern(arguments[$0])
        }
        reader = arguments.inputTask(among: taskCount)
        (output, error, input) = (files[0], files[1] ?? files[0], reader == nil ? files[2] : nil)
        killsOnFailure = (arguments["kill-on-bad-exit"] ?? "0") != "0"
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

    /// The settings common to all nodes; `isHere` means that task 0 runs on `srun`'s node.
    func tasks(_ layout: StepLayout, isHere: Bool) -> NodeTasks {
        var tasks = NodeTasks()
        let own = [output, error, input].map { $0?.isPerTask == true ? $0 : nil }
        (tasks.output, tasks.error, tasks.input) = (own[0], own[1], own[2])
        tasks.labelWidth = arguments.has("label") ? "\(layout.taskCount - 1)".count : 0
        tasks.isUnbuffered = arguments.has("unbuffered") || arguments.has("pty")
        tasks.hasPMI = layout.taskCount > 1 && arguments["mpi"] != "none"
        tasks.mergesErrors =
            output == error && (output != nil || Descriptor.output.isSameFile(as: .errors))
        if tasks.input == nil {
            tasks.reader = isHere && arguments.has("pty") || layout.taskCount == 1 ? 0 : reader
            let isAlone = isHere && tasks.reader == 0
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

extension SlurmArguments {
    /// The number of the task that `--input` selects to get standard input.
    ///
    /// As in Slurm, a number that is out of range is taken as a file name.
    package func inputTask(among count: Int) -> Int? {
        self["input"].flatMap { Int($0) }.flatMap { (0..<count).contains($0) ? $0 : nil }
    }
}
