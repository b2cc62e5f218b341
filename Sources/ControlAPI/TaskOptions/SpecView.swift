import Model

/// A task's specification as the API takes and shows it; absent fields take their defaults.
///
/// Each property but `command` and `container` has a row in `TaskOption.all`.
package struct SpecView: Hashable, Sendable {
    /// The program and its arguments.
    package var command: [String]
    /// The task's name, which need not be unique.
    package var name: String?
    /// `KEY=VALUE` labels for selecting the task.
    package var labels: [String]?
    /// Whether standard input is attached through `/attach`.
    package var stdin: Bool?
    /// The size of the task's terminal, if it has one.
    package var terminal: TerminalView?
    /// Cores, such as `0.5`.
    package var cpus: Double?
    /// Bytes of memory.
    package var memory: UInt64?
    /// The limit on processes and threads.
    package var pids: UInt32?
    /// Which of `cpus`, `memory` and `pids` show a default because the user set none.
    package var unnamedLimits: [String]?
    /// The name of an image of the cluster.
    package var image: String?
    /// A directory on the node to use as the root file system.
    package var rootfs: String?
    /// `KEY=VALUE` variables; only the keys when a task is shown.
    package var environment: [String]?
    /// The working directory.
    package var workdir: String?
    /// The volume mounts, each as `HOST:CONTAINER[:ro]`.
    package var volumes: [String]?
    /// `never`, `on-node-loss`, `on-failure[:N]` or `always`.
    package var restart: String?
    /// The limit on attempts, however they end.
    package var maxAttempts: UInt32?
    /// What happens to the task if its node is cut off: `pause`, `rerun` or `wait`.
    package var onPartition: String?
    /// The most seconds to wait for a paused attempt.
    package var patienceSeconds: Double?
    /// Seconds for which the finished task is kept.
    package var retainSeconds: Double?
    /// Seconds for which an attempt may run.
    package var timeoutSeconds: Double?
    /// Seconds between the stop signal and SIGKILL.
    package var graceSeconds: Double?
    /// Labels that a node must have.
    package var constraints: [String]?
    /// The CPU architecture that the task's nodes must have, or `any`.
    package var arch: String?
    /// The architecture of the submitter's machine.
    package var localArch: String?
    /// The architecture of the ELF files among the uploads, or `any` if they run on both.
    package var localPrograms: String?
    /// The task's inputs in `/work`, and which outputs are kept.
    package var files: FilesView?
    /// The paths, on the submitter's machine, of the folder that was uploaded as `/work`.
    package var localPaths: [String]?
    /// The submitter's home folder.
    package var localHome: String?
    /// Whether the task sees the submitter's paths: `/work` is also mounted at its original path,
    /// and the home directory has the submitter's home path.
    package var atHome: Bool?
    /// The paths, relative to `localHome`, that count among the task's inputs and outputs.
    package var homePaths: [String]?
    /// The absolute paths outside the project and the home whose files count among the outputs.
    package var outsidePaths: [String]?
    /// Whether each member or run starts from the files of the one before it.
    package var sequence: Bool?
    /// The submitter's `HOME`, if that is a link to `localHome`.
    package var homeLink: String?
    /// The folders, relative to `localHome`, in which the node notes what the task looks for.
    package var localWatched: [String]?
    /// If set, `~/.cache` is kept on the node for later tasks; a higher number starts a new cache.
    package var cacheGeneration: UInt32?
    /// The `environment` entries that the client added itself.
    package var localVariables: [String]?
    /// The folder the task was submitted from.
    package var localFolder: String?
    /// The client's options that selected which files of the submitter's folder were uploaded.
    package var localOptions: [String]?
    /// The Git commit that `localFolder` had checked out.
    package var localCommit: String?
    /// Whether tracked files differed from `localCommit`.
    package var localChanges: Bool?
    /// Whether inputs that the task deletes are also removed from `localFolder`.
    package var delete: Bool?
    /// Whether each argument that is exactly `{}` is replaced by the array member's index.
    package var indexArgument: Bool?
    /// Whether an array's placeholder `{}` is also replaced inside longer arguments.
    package var replaceInWords: Bool?
    /// The `NAME=VALUES` lists; an array runs each combination.
    package var grid: [String]?
    /// The checkpoint folder inside `/work`, which is stored and restored for the next attempt.
    package var checkpoint: String?
    /// Additional checkpoint folders.
    package var moreCheckpoints: [String]?
    /// Whether live sync stores changes in all of `/work`, not only in checkpoint folders.
    package var desk: Bool?
    /// Whether the submitter's client sends its edits to the running task; implies `desk`.
    package var sync: Bool?
    /// Whether each checkpoint also has the task's other outputs.
    package var checkpointOutputs: Bool?
    /// Seconds between two checkpoints.
    package var checkpointEverySeconds: Double?
    /// The installed folders that travel with the task.
    package var software: SoftwareView?
    /// The data sets, each as `NAME[@VERSION][:PATH]`.
    package var data: [String]?
    /// The members and limits, if the task is an array.
    package var array: ArrayView?
    /// The tasks that this task waits for.
    package var dependencies: [DependencyView]?
    /// On how many nodes the task runs at once.
    package var nodes: UInt32?
    /// Whether the command runs on rank 0 alone, and starts the other ranks' processes.
    package var launcher: Bool?
    /// How many GPUs the task gets.
    package var gpus: UInt32?
    /// The task's part of one GPU's memory, in bytes.
    package var gpuMemory: UInt64?
    /// The requested named resources other than GPUs, each as `NAME=COUNT`.
    package var resources: [String]?
    /// Tasks with a higher priority start first.
    package var priority: Int32?
    /// Whether the task may be stopped to make room for a task that precedes it in queue order.
    package var preemptible: Bool?
    /// Whether the task goes ahead of its submitter's other tasks.
    package var first: Bool?
    /// Whether the task waits until it is released.
    package var hold: Bool?
    /// The events that the submitter gets a message about, separated by commas.
    package var notify: String?
    /// The earliest start, as RFC 3339.
    package var notBefore: String?
    /// The container's options, flattened into this object in JSON.
    package var container = ContainerView()

    /// Makes the view of a task that runs `command` with defaults.
    package init(command: [String]) {
        self.command = command
    }

    static let options: [TaskOption] = [
        TaskOption(
            "name", .init("name", value: "name"), view: \.name, spec: \.name, type: .taskName,
            help: "Name of the task. Names need not be unique."
        ).only([]),
        TaskOption(
            "labels", .init("label", short: "l", value: "key=value"),
            view: \.labels, spec: \.labels, type: .labels,
            help: "Add a KEY=VALUE label for selecting the task later."),
        TaskOption(
            "stdin", .init("stdin", short: "i"), view: \.stdin, spec: \.options.hasInput,
            type: .flag,
            help: "Attach standard input. Disables restarts.",
            apiHelp: "Accept standard input through /v1/tasks/{id}/attach. Disables restarts."
        ).only([]).replacing("restart", "preemptible"),
        TaskOption(
            "terminal", .init("tty", short: "t"),
            view: \.terminal, spec: \.options.terminal, type: .terminal,
            help: "Allocate a terminal. Use with -i for an interactive session.",
            apiHelp: "Allocate a terminal of this size (default: no terminal)."
        ).only([]),
        TaskOption(
            "cpus", .init("cpus", value: "cores"),
            view: \.cpus, spec: \.resources.cpuMillis, type: .cores,
            help: "Reserve and limit CPU cores (default: reserve 0.1 core, with no limit)."
        ).retriable,
        TaskOption(
            "memory", .init("memory", value: "size"),
            view: \.memory, spec: \.resources.memoryBytes, type: .size(atLeast: 4 << 20),
            help: "Reserve and limit memory (default: reserve 64 MiB, and share the node's "
                + "unreserved memory)."
        ).retriable,
        TaskOption(
            "pids", .init("pids", value: "count"),
            view: \.pids, spec: \.effectivePids, type: .count(in: 4...4_194_304),
            help: "Limit processes and threads (default: 4096)."
        ).retriable,
        TaskOption(
            "unnamed_limits", nil, view: \.unnamedLimits, spec: \.unnamedLimits,
            type: .unnamedLimits,
            help: "Limits that show a default because the user set no value. In a request, a "
                + "listed limit that still has its default counts as absent."),
        TaskOption(
            "image", .init("image", value: "image"), view: \.image, spec: \.rootfs, type: .image,
            help: "Image to run in: NAME, NAME:TAG or NAME@DIGEST (default: none; the task sees "
                + "the node's /usr, read-only). See 'client image'.",
            apiHelp: "Image to run in: NAME, NAME:TAG or NAME@DIGEST. It must be in the cluster; "
                + "a submission does not pull it."
        ).replacing("rootfs"),
        TaskOption(
            "rootfs", .init("rootfs", value: "path"), view: \.rootfs, spec: \.rootfs,
            type: .directory,
            help: "Use a directory on the node as the root file system. It must be under a path "
                + "that the node allows with --allow-volume."
        ).replacing("image", "entrypoint").reachingOutside,
        TaskOption(
            "environment", .init("env", short: "e", value: "key[=value]"),
            view: \.environment, spec: \.environment, type: .specList(of: .assignment(of: "KEY")),
            help: "Set an environment variable. KEY alone copies its local value.",
            apiHelp: "Environment variables, each as KEY=VALUE."),
        TaskOption(
            "workdir", .init("workdir", short: "w", value: "path"),
            view: \.workdir, spec: \.workingDirectory, type: .absolutePath,
            help: "Working directory in the container (default: in a project, the current folder; "
                + "otherwise /work, but without files the image's, or / with a volume).",
            apiHelp: "Working directory in the container (default: with at_home, the first of "
                + "local_paths; otherwise /work, but without files the image's, or / with a volume)."
        ).only([]),
        TaskOption(
            "volumes", .init("volume", short: "v", value: "mount"),
            view: \.volumes, spec: \.volumes, type: .specList(of: .volume),
            help: "Mount a directory of the node: HOST:CONTAINER[:ro]. HOST must be under a path "
                + "that the node allows with --allow-volume."
        ).reachingOutside,
        TaskOption(
            "restart", .init("restart", value: "policy"),
            view: \.restart, spec: \.restart, type: .restartPolicy,
            help: "Restart policy: never, on-node-loss, on-failure[:N] (at most N restarts) or "
                + "always (until canceled). Every policy except never reruns the task if its node "
                + "is lost (default: on-node-loss)."
        ).only(.commands),
        TaskOption(
            "max_attempts", .init("max-attempts", value: "count"),
            view: \.maxAttempts, spec: \.attemptsMax,
            type: .count(in: 1...Quantities.restartsMax).documenting("minimum", 1),
            help: "Limit the total number of attempts, however they end (default: no limit)."
        ).only(.commands),
        TaskOption(
            "on_partition", .init("on-partition", value: "policy"),
            view: \.onPartition, spec: \.onPartition,
            type: .choice([("pause", .pause), ("rerun", .rerun), ("wait", .wait)]),
            help: "Action when the task's node is cut off from the cluster: pause freezes the task "
                + "until the node returns or its patience is over; rerun stops the task and runs it "
                + "elsewhere; wait keeps it running, and starts no other attempt until the node "
                + "returns or is forgotten (default: pause, or the value of 'daemon start "
                + "--default-on-partition')."
        ).only(.commands),
        TaskOption(
            "patience_seconds", .init("patience", value: "duration"),
            view: \.patienceSeconds, spec: \.patience,
            type: .duration(in: 0...TaskSpec.patienceMax.seconds, "0 to 30 days"),
            help: "Wait at most this long for a paused attempt. One that would lose less work "
                + "than that, and may run again, waits only as long as that work took (default: "
                + "30 minutes)."
        ).only(.commands),
        TaskOption(
            "retain_seconds", .init("retain", value: "duration"),
            view: \.retainSeconds, spec: \.retention,
            type: .duration(in: 0...Quantities.retainSecondsMax, "0 to 10 years")
                .documenting("minimum", 0),
            help: "Keep the task, its log and its files for this long after it ends (default: "
                + "7 days, or the value of 'daemon start --retain'; 90 days for results that were not fetched)."
        ).only(.commands),
        TaskOption(
            "timeout_seconds", .init("timeout", value: "duration"),
            view: \.timeoutSeconds, spec: \.timeout,
            type: .duration(in: 0.001...1e9.nextDown, "1 millisecond to 30 years"),
            help: "Stop and fail an attempt that runs longer than this (default: no limit)."
        ).only([.commands, .retry]),
        TaskOption(
            "grace_seconds", .init("grace", value: "duration"),
            view: \.graceSeconds, spec: \.grace, type: .duration(in: 0...86_400, "0 to 1 day"),
            help: "Time between the stop signal and SIGKILL (default: 10 seconds)."
        ).retriable,
        TaskOption(
            "constraints", .init("constraint", value: "label=value"),
            view: \.constraints, spec: \.constraints, type: .specList(of: .assignment(of: "LABEL")),
            help: "Run only on nodes that have this label: LABEL=VALUE. @node=A,B allows only the "
                + "nodes with these names, and @node!=A,B all others."
        ).retriable,
        TaskOption(
            "files", nil, view: \.files, spec: \.files, type: .files,
            help: "Give the task a folder /work. 'inputs' is a tree stored with POST /v1/trees; "
                + "its digest is never shown. 'download' has glob patterns of the files to keep "
                + "(default: all new and changed files). 'program' names an input that runs only "
                + "if the container lacks the command; if it has the command, the task has no "
                + "files."),
        TaskOption(
            "software", nil, view: \.software, spec: \.software, type: .software,
            help: "Mount installed folders, such as a Python environment, read-only at their own "
                + "paths. The task also gets /work."),
        TaskOption(
            "array", nil, view: \.array, spec: \.array, type: .array,
            help: "Run the command once for each index. Each member gets MAGPIE_ARRAY_ID and "
                + "MAGPIE_ARRAY_INDEX, and the task's timeout applies to each."),
        TaskOption(
            "dependencies", nil, view: \.dependencies, spec: \.dependencies, type: .dependencies,
            help: "Start only after these tasks or arrays have ended. The task is canceled if a "
                + "condition can no longer be met."),
    ]
}

// MARK: Types that only these options use

extension TaskSpec {
    /// The process limit in effect: the default if the user set none.
    fileprivate var effectivePids: UInt32 {
        get { pidsLimit }
        set { pidsMax = newValue }
    }
}

extension OptionType where JSON == [String] {
    /// A list limited to a spec's maximum length.
    static func specList<Element>(of element: OptionType<String, Element>) -> Self
    where Value == [Element] {
        list(of: element).accepting("maxItems", TaskSpec.listCountMax)
    }
}

extension OptionType<String, String> {
    fileprivate static let taskName = text.documenting("maxLength", TaskFilter.nameSizeBytesMax)
        .accepting(pattern: "^[A-Za-z0-9][A-Za-z0-9_.-]*$")
        .requiring(TaskFilter.isName) {
            "\($0) is not a valid name; use 1 to \(TaskFilter.nameSizeBytesMax) letters, digits, "
                + "'_', '.' or '-', starting with a letter or digit"
        }

    fileprivate static let label = text.documenting("maxLength", TaskFilter.labelSizeBytesMax)
        .accepting(pattern: #"^[\s\S]+="#, except: #"[\u0000-\u001f\u007f]"#)
        .requiring(TaskFilter.isLabel) {
            "\($0) is not KEY=VALUE of at most \(TaskFilter.labelSizeBytesMax) bytes"
        }
}

extension OptionType<[String], [String]> {
    fileprivate static let labels = list(of: .label)
        .documenting("maxItems", TaskFilter.labelCountMax).accepting("uniqueItems", true)
        .requiring(
            { $0.count <= TaskFilter.labelCountMax },
            else: { _ in "too many labels; the limit is \(TaskFilter.labelCountMax)" }
        )
        .requiring(
            { Set($0.map { $0.keyAndValue?.key }).count == $0.count },
            else: { _ in "a label key is used more than once" })
}

extension OptionType<TerminalView, TerminalSize> {
    /// The terminal size option: the flag gives 24 by 80, unless the client knows the real size.
    fileprivate static let terminal = Self(
        schema: [##""$ref": "#/components/schemas/Terminal""##],
        parse: { _ in TerminalView(rows: 24, columns: 80) }, format: { _ in [[]] },
        read: { TerminalSize(rows: $0.rows, columns: $0.columns) },
        show: { TerminalView(rows: $0.rows, columns: $0.columns) })
}

extension OptionType<Double, UInt32> {
    /// Cores in JSON, and thousandths of a core in a spec.
    fileprivate static let cores = Self(
        schema: [#""type": "number""#], flagNote: " Takes a number such as 2, 0.5 or 500m.",
        parse: { (values) throws(InvalidInput) in try Quantities.cpus(values[0]) },
        format: { [[Quantities.text(number: $0)]] },
        read: { (cores) throws(InvalidInput) in
            guard cores >= 0.001, cores <= 4_096 else {
                throw InvalidInput("\(cores) is out of range; use 0.001 to 4096")
            }
            return UInt32((cores * 1_000).rounded())
        }, show: { Double($0) / 1_000 }
    ).accepting("minimum", 0.001).accepting("maximum", 4_096)
}

extension OptionType<[String], UnnamedLimits> {
    fileprivate static let unnamedLimits: Self = OptionType<[String], [UnnamedLimits]>
        .list(of: .choice(UnnamedLimits.names))
        .converted(
            read: { UnnamedLimits($0) },
            show: { limits in UnnamedLimits.names.map(\.value).filter { limits.contains($0) } })
}

extension OptionType<String, RootFilesystem> {
    fileprivate static let image = parsed(
        { (text) throws(InvalidInput) in
            guard let name = ImageName(text) else {
                throw InvalidInput(
                    "\(text) is not a valid image name; use NAME or NAME:TAG, in lower case")
            }
            return .image(name, nil)
        }, show: { $0.imageName?.description }
    ).accepting(component: "ImageName")

    fileprivate static let directory: Self = OptionType<String, String>.absolutePath
        .converted(read: { .directory($0) }, show: { $0.directoryPath })
}

extension OptionType<String, VolumeMount> {
    fileprivate static let volume = parsed(Quantities.volume) {
        "\($0.source):\($0.target)\($0.isReadOnly ? ":ro" : "")"
    }
    .accepting(pattern: "^/[^:]*:/[^:]+(:r[ow])?$", except: #"^[^:]*/\.\.[/:]"#)
}

extension OptionType<String, RestartPolicy> {
    fileprivate static let restartPolicy = parsed(Quantities.restart) { Quantities.text($0) }
        .accepting(
            pattern: #"^(never|on-node-loss|always|on-failure(:\+?0*([1-9][0-9]{0,5}|1000000))?)$"#)
}
