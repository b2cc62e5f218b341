import Console
import ControlAPI
import Glibc
import JobRuntime
import Model
import Submission
import Workspace

/// Translates the options of `sbatch`, `srun` or `salloc` into a `RunRequest`.
struct JobPlan {
    /// What the job runs.
    enum Work {
        /// A batch script with its arguments, and its path if it has one.
        case script(JobScript, arguments: [String], path: String?)
        /// A command that runs as the job's only step.
        case step([String])
        /// An interactive command, attached to the user's terminal.
        case terminal([String])
        /// No command: the steps come from outside the job.
        case allocation
    }

    /// Where and by whom the job is submitted.
    struct Origin {
        let access: AccessView
        let nodes: [NodeView]
        let folder: JobFolder
        /// The client's own folder, before `--chdir`.
        let submitFolder: String
        let host: String
        let umask: mode_t
        let variables: [String: String]
    }

    let name: String
    let partition: String
    let nodeCount: Int
    /// The CPUs per node.
    let cpus: Int
    /// The request for the job; the client must be in the job's folder when it submits the request.
    private(set) var request = RunRequest(command: [])
    /// The submitter's variables.
    let environment: JobEnvironment
    /// The output files that the client writes, since the job cannot reach them.
    private(set) var logs: LocalLogs?
    private var variables: [String: String]

    /// The maximum array size; `squeue` and `sacct` hold a line for each started member.
    static let membersMax = 100_001
    /// The maximum number of times that a job may requeue itself.
    private static let requeuesMax = 1_000
    /// The options that an `srun` outside a job passes to its step as arguments, not as variables.
    private static let stepOptions = [
        "cpus-per-task", "kill-on-bad-exit", "label", "mpi", "relative", "unbuffered", "wait",
    ]

    init(_ arguments: SlurmArguments, _ work: Work, name: String, from origin: Origin) throws {
        let shape = try JobShape(arguments)
        var placement = try JobPlacement(
            arguments, gpuType: shape.smallest.gpuType, among: origin.nodes)
        for folder in origin.folder.shared {
            try placement.require(SharedFolder.label(for: folder), for: "--shared-dir \(folder)")
        }
        let resources = try shape.resources(
            on: placement.nodes, maySpread: origin.access.hostNetwork == true)
        nodeCount = resources.nodeCount
        (self.name, partition, cpus) = (name, placement.partition, resources.cpus)
        let software = NodeSoftware.folders(of: placement.nodes)
        environment = JobEnvironment(
            export: arguments["export"], own: origin.variables, isShared: origin.folder.isShared,
            hasHostNetwork: origin.access.hostNetwork == true,
            softwareFolders: origin.folder.project == nil ? software : [],
            named: origin.folder.project?.file.variables ?? [])
        variables = environment.variables
        resources.reserve(in: &spec)
        request.files.here = !origin.folder.isShared
        if origin.folder.isShared { Self.warnOfDataSets(in: origin.folder) }
        spec.volumes = origin.folder.shared.map { "\($0):\($0)" }.nonEmpty
        spec.workdir = origin.folder.isShared ? origin.folder.path : nil
        spec.constraints = placement.labels.nonEmpty
        spec.arch = placement.architecture?.description ?? spec.arch
        (spec.container.hostname, spec.graceSeconds) = (ContainerOptions.nodeHostname, 30)
        if origin.access.hostNetwork == true { spec.container.network = "host" }
        if nodeCount > 1 { (spec.nodes, spec.launcher) = (UInt32(nodeCount), true) }
        var exported = variables.keys.sorted()
        if case .script(let script, _, _) = work {
            request.script = script.text
            exported += StepThreads.names(setBy: script.text)
            if software.isEmpty { warnOfModules(in: script) }
        }
        self[.exported] = exported.joined(separator: ",")
        // Always set OMP_NUM_THREADS. Otherwise the node sets per-library thread counts, which
        // would override a value that the script sets.
        let threads = nodeCount > 1 ? cpus / resources.tasks.share(among: nodeCount) : cpus
        variables.merge(["OMP_NUM_THREADS": "\(max(1, threads))"]) { own, _ in own }
        variables.merge(resources.variables) { $1 }
        describe(resources, arguments, origin)
        try readTimes(arguments, work)
        try readQueueing(arguments)
        try readArray(arguments)
        spec.container.withClient = true
        spec.command = [TaskClient.supervisor, JobProgram.Role.job.rawValue]
        self[.gpus] = "\(resources.gpus)"
        self[.ulimits] = try SoftLimits(propagating: arguments["propagate"]).description
        try read(work, arguments, origin.folder)
        spec.environment = variables.map { "\($0.key)=\($0.value)" }.sorted()
    }

    /// A job in a shared folder sees that folder's own files in place of the project's data sets.
    private static func warnOfDataSets(in folder: JobFolder) {
        if (try? Project.find(from: folder.path))?.file.options["data"]?.isEmpty == false {
            Output.notice(
                "the job runs in a shared folder, so it does not get the data sets of magpie.toml; "
                    + "to use them, start it with 'client run'")
        }
    }

    private func warnOfModules(in script: JobScript) {
        let commands = script.text.split(whereSeparator: \.isNewline).map {
            $0.split(whereSeparator: \.isWhitespace)
        }
        guard commands.contains(where: { $0.starts(with: ["module", "load"]) }) else { return }
        Output.error(
            "sbatch: warning: the script loads modules; if their software is in no shared folder, name its own, as in: "
                + "client cluster up --set software-dir+=/opt")
    }

    /// The variables that describe the job to the shell of `salloc`.
    var allocationVariables: [String: String] {
        let ofTasks = ["NODEID", "PROCID", "LOCALID", "GTIDS"].map { "SLURM_\($0)" }
        return variables.filter { $0.key.hasPrefix("SLURM_") && !ofTasks.contains($0.key) }
    }

    private subscript(setting: JobSetting) -> String? {
        get { variables[setting.name] }
        set { variables[setting.name] = newValue }
    }

    private var spec: SpecView {
        get { request.spec }
        set { request.spec = newValue }
    }

    private mutating func label(_ label: JobLabel, _ value: String?) {
        if let value { spec.labels = (spec.labels ?? []) + [label.setting(value)] }
    }

    private mutating func describe(
        _ resources: JobResources, _ arguments: SlurmArguments, _ origin: Origin
    ) {
        let plain = String(name.map { TaskFilter.isName("a\($0)") ? $0 : "_" })
            .cut(toBytes: TaskFilter.nameSizeBytesMax)
        if TaskFilter.isName(plain) { spec.name = plain }
        let labels: [(JobLabel, String?)] = [
            (.name, name), (.partition, partition), (.cpus, "\(cpus)"),
            (.tasks, "\(resources.tasks)"), (.memory, resources.memory?.description),
            (.gpus, resources.gpus > 0 ? "\(resources.gpus)" : nil),
            (.account, arguments["account"]), (.comment, arguments["comment"]),
            (.dependency, arguments["dependency"]), (.folder, origin.folder.path),
        ]
        for (key, value) in labels { label(key, value) }
        let folder = origin.folder.submitPlace(of: origin.submitFolder)
        let settings: [String: String?] = [
            "CLUSTER_NAME": "magpie", "JOB_NAME": name, "JOB_PARTITION": partition,
            "JOB_USER": origin.access.name, "JOB_ACCOUNT": arguments["account"],
            "JOB_DEPENDENCY": arguments["dependency"],
            "NODEID": "0", "PROCID": "0", "LOCALID": "0", "GTIDS": "0", "SUBMIT_DIR": folder,
            "SUBMIT_HOST": origin.host,
        ]
        for (key, value) in settings { variables["SLURM_\(key)"] = value }
        self[.cpus] = "\(cpus)"
        self[.umask] = String(origin.umask, radix: 8)
    }

    private mutating func readTimes(_ arguments: SlurmArguments, _ work: Work) throws {
        if let begin = arguments["begin"] {
            do {
                let time = try Quantities.startTime(begin, now: .now, zone: .local)
                spec.notBefore = Quantities.text(time)
            } catch {
                throw ClientFailure(slurmUsage: "Invalid --begin specification: \(error.cause)")
            }
        }
        let warning = try arguments["signal"].map(Self.warning)
        let minutes = try SlurmText.minutes(arguments["time"] ?? "0")
        // If the job may requeue itself, its supervisor enforces the time limit and restarts the
        // timer at each requeue.
        let choice = arguments.last(of: "requeue", "no-requeue")
        var mayRequeue = false
        if case .script(let script, _, _) = work {
            mayRequeue =
                choice.map { $0.name == "requeue" }
                ?? (warning != nil || minutes == nil || script.text.contains("requeue"))
        }
        if mayRequeue { self[.requeues] = "\(Self.requeuesMax)" }
        guard let minutes else { return }
        if !mayRequeue { spec.timeoutSeconds = Double(minutes) * 60 }
        label(.minutes, "\(minutes)")
        self[.limit] = "\(minutes * 60)"
        guard let warning else { return }
        // Give the program at least 30 s to install its signal handler.
        let delay = max(minutes * 60 - warning.seconds, 30)
        if delay > minutes * 60 - warning.seconds {
            Output.notice(
                "--signal comes \(minutes * 60 - delay) s before the time limit, so that the job has "
                    + "\(delay) s to set its handler")
        }
        self[.warning] = "\(warning.request)@\(delay)"
    }

    /// Parses the value of `--signal`: `[B:]SIGNAL[@SECONDS]`.
    private static func warning(_ text: String) throws -> (request: Int32, seconds: Int) {
        let scoped = text.fields(separatedBy: ":")
        let parts = (scoped.last ?? "").fields(separatedBy: "@")
        guard scoped.count == 1 || scoped.count == 2 && ["B", "R", "BR", "RB"].contains(scoped[0]),
            (1...2).contains(parts.count), let signal = SignalName.number(parts[0]),
            let seconds = UInt16(parts.count == 2 ? parts[1] : "60")
        else {
            throw ClientFailure(
                slurmUsage: "Invalid --signal specification '\(text)'; use [B:]SIGNAL[@SECONDS]")
        }
        let isForScript = scoped.count == 2 && scoped[0].contains("B")
        return (try JobSignal.request(signal, for: isForScript ? .script : .steps), Int(seconds))
    }

    private mutating func readQueueing(_ arguments: SlurmArguments) throws {
        if arguments.last(of: "requeue", "no-requeue")?.name == "no-requeue" {
            spec.restart = "never"
        }
        if arguments.has("hold") { spec.hold = true }
        if arguments.has("mail-type") {
            spec.notify = MailTypes.events(arguments.list("mail-type"))
        }
        spec.priority = try arguments["nice"].map(Self.priority)
    }

    /// The priority for a value of `--nice`.
    static func priority(nice text: String) throws -> Int32 {
        guard let nice = Int32(text.isEmpty ? "100" : text) else {
            throw ClientFailure(slurmUsage: "Invalid --nice value '\(text)'; use a whole number")
        }
        let range = TaskSpec.priorities
        return -min(max(nice, -range.upperBound), -range.lowerBound)
    }

    private mutating func readArray(_ arguments: SlurmArguments) throws {
        guard let text = arguments["array"]?.filter({ !"[]".contains($0) }) else { return }
        let ranges: IndexRanges
        do {
            ranges = try IndexRanges(text)
        } catch {
            throw ClientFailure("Invalid job array specification: \(error.cause)")
        }
        let indices = ranges.indices
        guard indices.count <= Self.membersMax else {
            throw ClientFailure(
                "Invalid job array specification: it has more than \(Self.membersMax) members; use "
                    + "'client run --array' with --chunk")
        }
        spec.array = ArrayView(indices: text, maxFailures: ArraySpec.failureLimits.upperBound)
        label(.throttle, ranges.parallelMax?.description)
        let steps = Set(zip(indices.dropFirst(), indices).map { $0.0 - $0.1 })
        let numbers: [String: UInt32?] = [
            "COUNT": UInt32(indices.count), "MIN": indices.first, "MAX": indices.last,
            "STEP": steps.count == 1 ? steps.first : 1,
        ]
        for (key, value) in numbers { variables["SLURM_ARRAY_TASK_\(key)"] = value?.description }
    }

    private mutating func read(_ work: Work, _ arguments: SlurmArguments, _ folder: JobFolder)
        throws
    {
        if let mode = try arguments.openMode { variables["SLURM_OPEN_MODE"] = mode }
        if case .script = work { logs = try LocalLogs(arguments, in: folder) }
        var files = logs?.places ?? [:]
        label(.logged, files.keys.sorted().nonEmpty?.joined(separator: ","))
        for name in ["output", "error", "input"] where files[name] == nil {
            files[name] = try arguments[name].map { try folder.place(of: $0, for: name) }
        }
        switch work {
        case .script(let script, let words, let path):
            let usual = arguments.has("array") ? "slurm-%A_%a.out" : "slurm-%j.out"
            files["output"] = files["output"] ?? usual
            for setting in [JobSetting.output, .error, .input] {
                self[setting] = files[setting.rawValue]
            }
            self[.script] = script.escaped
            variables["ENVIRONMENT"] = "BATCH"
            label(.script, path)
            label(.output, arguments["output"] ?? usual)
            label(.error, arguments["error"])
            spec.command += words
        case .step(let words):
            self[.mode] = JobMode.step.rawValue
            spec.stdin = true
            // The step checks whether `--input` is a task number or a path.
            if arguments.inputTask(among: .max) != nil { files["input"] = arguments["input"] }
            spec.command += files.map { "--\($0.key)=\($0.value)" }.sorted()
            spec.command += arguments.words { Self.stepOptions.contains($0.name) }
            spec.command += ["--"] + words
        case .terminal(let words):
            self[.mode] = JobMode.terminal.rawValue
            spec.stdin = true
            spec.terminal = Terminal.sizeHere ?? TerminalView(rows: 24, columns: 80)
            spec.command += words
        case .allocation:
            (self[.mode], spec.restart) = (JobMode.allocation.rawValue, "never")
            // The node learns from this terminal that `salloc` is gone.
            if !arguments.has("no-shell") { spec.terminal = TerminalView(rows: 24, columns: 80) }
        }
    }
}
