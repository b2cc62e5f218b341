/// What a user asked to be run; written once at submission, with later updates stored beside it.
package struct TaskSpec: Hashable, Sendable {
    /// The program and its arguments; if empty, the image's default command runs.
    package var command: [String]
    /// `KEY=VALUE` settings of the task's environment, in the user's order.
    package var environment: [String] = []
    /// The program's initial directory; `nil` for the image's, or `/` if it has none.
    package var workingDirectory: String?
    /// Where the container's root file system comes from.
    package var rootfs: RootFilesystem = .host
    /// The resources reserved for the task; they are also its limits, unless in `unnamedLimits`.
    package var resources: Resources = .defaultRequest
    /// How many processes and threads the task may have, 1 or more; see `pidsLimit`.
    package var pidsMax: UInt32 = 512
    /// The limits that the user did not set; empty if an older version accepted the task.
    package var unnamedLimits: UnnamedLimits = []
    /// Directories of the node that the task sees.
    package var volumes: [VolumeMount] = []
    /// When the task is run again.
    package var restart: RestartPolicy = .onNodeLoss
    /// The maximum number of attempts (1 or more), whatever their outcomes; if `nil`, only the
    /// restart policy limits them.
    package var attemptsMax: UInt32?
    /// What happens when the task's node is cut off from the lock.
    package var onPartition: PartitionPolicy = .rerun
    /// How long the cluster waits at most for a paused attempt; `nil` for `patienceUsual`.
    package var patience: Duration?
    /// How long the task may run; `nil` for no limit.
    package var timeout: Duration?
    /// How long a task may take to end after SIGTERM before it is killed.
    package var grace: Duration = .seconds(10)
    /// Labels `K=V` that a node must carry to take the task.
    package var constraints: [String] = []
    /// How long the ended task is kept before it may be collected; `nil` for the node's own setting.
    package var retention: Duration?
    /// The task's optional name, which need not be unique.
    package var name: String?
    /// `KEY=VALUE` labels for finding the task.
    package var labels: [String] = []
    /// The task's files in `/work`; `nil` if it has no `/work`.
    package var files: TaskFiles?
    /// The paths of the uploaded folder on the client's machine; in the container, each is a
    /// symlink to `/work`.
    package var localPaths: [String] = []
    /// The submitter's home path; folders uploaded from it are symlinked into the task's home.
    package var localHome: String?
    /// Whether the container mirrors the submitter's paths: the project at `localPaths[0]`, and the
    /// home folder at `localHome`.
    package var livesAtHome = false
    /// The paths below `localHome` that travel with the task, in `TaskFiles.homeFolder`.
    package var homePaths: [String] = []
    /// The absolute paths outside the project and the home whose files are results, in
    /// `TaskFiles.outsideFolder`; one that ends with a slash is a folder from the start.
    package var outsidePaths: [String] = []
    /// Whether the task fails if its results cannot be those of a local run; false for the tasks
    /// and schedules that a release before 0.9.0 has accepted.
    package var isStrict = false
    /// Whether each member of an array, or each run of a schedule, starts from the files of the one
    /// before it; that holds only while they run one at a time.
    package var isSequence = false
    /// Whether a client offers its standard input, of which it gives up only what the program reads.
    package var isOfferedInput = false
    /// The submitter's `HOME`, if that is a link to `localHome`.
    package var homeLink: String?
    /// The folders below `localHome` in which the node notes what the task looks for; `.` is the home.
    package var watchedFolders: [String] = []
    /// The version of the persistent `~/.cache` to use, or `nil` for no cache; raising the version
    /// starts an empty cache.
    package var cacheGeneration: UInt32?
    /// The variables in `environment` that the client added itself; they are not secret.
    package var localVariables: [String] = []
    /// The folder from which a task with files was submitted.
    package var localFolder: String?
    /// The command-line options that selected the task's files, as typed in `localFolder`.
    package var localOptions: [String] = []
    /// The Git commit that `localFolder` had checked out.
    package var localCommit: String?
    /// Whether the files tracked by Git differed from `localCommit` at submission.
    package var hasLocalChanges = false
    /// Whether the inputs that the task deletes are removed from the submitter's folder too.
    package var deletesLocally = false
    /// The installed folders sent with the task; requires `files`.
    package var software: TaskSoftware?
    /// The architecture that the user asked for.
    package var askedArchitecture: ArchitectureChoice?
    /// The submitter's architecture; `nil` for x86-64.
    package var localArchitecture: Architecture?
    /// What the programs among the uploads need; `nil` if the client could not tell.
    package var programArchitecture: ArchitectureChoice?
    /// The architecture that the submitting node chose, unless that is x86-64; see
    /// `requiredArchitecture`.
    package var architecture: Architecture?
    /// Samples of the task's large trees, set by the submitting node; they only affect placement.
    package var sketches: [TreeSketch] = []
    /// Nodes that had the task's largest trees at submission; they only affect placement.
    package var dataHolders: [NodeID] = []
    /// The data sets that the task sees; requires `files`.
    package var data: [DataMount] = []
    /// The folders that each attempt passes on to the next; requires `files`.
    package var checkpoint: CheckpointSpec?
    /// Whether each checkpoint also has the job's other outputs.
    package var checkpointsOutputs = false
    /// Whether the submitter's client sends edits to the running task; requires live sync.
    package var syncsEdits = false
    /// The record's role in an array; `nil` if it is not part of one.
    package var arrayRole: ArrayRole?
    /// Whether a `{}` argument becomes the array member's index, if the array has no entries.
    package var hasIndexArgument = false
    /// Whether an array's `{}` placeholder is also replaced where it is only part of an argument,
    /// provided that the argument has no white space.
    package var replacesInWords = false
    /// The `NAME=VALUES` settings of an array's `Grid`.
    package var grid: [String] = []
    /// The tasks that this task waits for.
    package var dependencies: [Dependency] = []
    /// The earlier arrays that this array retries, oldest first; arrays without output files are
    /// left out.
    package var retried: [RetriedArray] = []
    /// The tasks whose unfinished work this retry takes over whole, oldest first.
    ///
    /// Unlike `retried`, it only affects what users are shown, and keeps no task from collection.
    package var replaced: [TaskID] = []
    /// The submitting Unix user or API token name; `nil` if an older version accepted the task.
    package var submitter: String?
    /// The head job (a task or array) that submitted this task; only used to explain waits.
    package var submittingTask: TaskID?
    /// Whether the task has an API socket, and its original submitter has a role above `user`.
    ///
    /// Tasks that a head job submits count as submitted by the head job's submitter.
    package var hasTrustedSubmitter = false
    /// The Unix user as which the task accesses node files and network; set at submission.
    package var account: UnixAccount?
    /// Whose account that is, if it is not the submitter's, as in an admin's retry.
    package var accountName: String?
    /// The most memory that a task without `--memory` may use; set by the node that claims it.
    package var memoryCapBytes: UInt64?
    /// The scheduling priority, in the range `priorities`; higher values start first.
    package var priority: Int32 = 0
    /// When the task was put ahead of its submitter's other tasks; the latest goes first.
    package var firstSince: WallTime?
    /// Whether the task must not start until it is released.
    package var isHeld = false
    /// The most that an array's `parallelMax` may be raised to; `nil` for the submitted value.
    ///
    /// Nodes use this bound to tell that a stopped array has ended, so it can never change.
    package var parallelCeiling: UInt32?
    /// The events that the submitter is told of; `nil` for the usual ones.
    package var notify: NotifyEvents?
    /// Whether the task may be stopped and requeued for a task that takes precedence.
    package var isPreemptible = false
    /// The task's earliest start time.
    package var notBefore: WallTime?
    /// The record's role in a schedule; `nil` if it is not part of one.
    package var scheduleRole: ScheduleRole?
    /// The heap-allocated backing storage of `ranks`.
    var boxedRanks: BoxedRankSpec?
    /// The container's process and isolation settings.
    package var options = ContainerOptions()
    /// Fields written by a newer version, kept as they came so that they are passed on.
    package var unknownFields: [UInt8] = []

    /// The wire tag and format of each stored setting but `options`; `SpecField` explains tags.
    static let fields: [SpecField] = [
        .list(1, \.command, of: text, max: listCountMax),
        .list(2, \.environment, of: text, max: listCountMax),
        .optional(3, \.workingDirectory, text),
        .value(4, \.rootfs, .directory, unless: { $0.directoryPath == nil }),
        .value(5, \.resources, .resources),
        .value(6, \.pidsMax, .varint32),
        .list(7, \.volumes, of: .volume, max: listCountMax),
        .value(8, \.restart, .codable),
        .flag(9, \.onPartition, is: .wait),
        .optional(10, \.timeout, .nanoseconds),
        .value(11, \.grace, .nanoseconds),
        .list(12, \.constraints, of: text, max: listCountMax),
        .optional(13, \.retention, .nanoseconds),
        .optional(14, \.attemptsMax, .varint32),
        .value(54, \.rootfs, .image, unless: { $0.imageName == nil }),
        .optional(55, \.name, text),
        .list(57, \.labels, of: text, max: listCountMax),
        .value(59, \.unnamedLimits, .unnamedLimits, unless: { $0.isEmpty }),
        .optional(60, \.files, .codable),
        .optional(62, \.arrayRole, .codable),
        .list(64, \.dependencies, of: .codable, max: Dependency.countMax),
        .optional(65, \.submitter, .text(max: submitterSizeBytesMax)),
        .value(66, \.resources.counts, .codable, unless: { $0.isEmpty }),
        .value(67, \.priority, .priority, unless: { $0 == 0 }),
        .optional(68, \.notBefore, .codable),
        .optional(70, \.scheduleRole, .codable),
        .optional(72, \.account, .codable),
        .list(77, \.retried, of: .retriedArray, max: RetriedArray.countMax),
        .optional(78, \.software, .codable),
        .list(79, \.sketches, of: .sketch, max: TreeSketch.countMax),
        .value(80, \.checkpoint, .checkpoint(isSingleFolder: true)) { $0?.isSingleFolder != true },
        .flag(84, \.isPreemptible),
        .optional(90, \.boxedRanks, .ranks),
        .value(92, \.checkpoint, .checkpoint(isSingleFolder: false)) {
            $0?.isSingleFolder != false
        },
        .list(93, \.localPaths, of: .text(max: TaskFiles.pathSizeBytesMax), max: localPathsMax),
        .flag(94, \.deletesLocally),
        .optional(95, \.localHome, .text(max: TaskFiles.pathSizeBytesMax)),
        .list(97, \.localVariables, of: text, max: listCountMax),
        .optional(101, \.submittingTask, .codable),
        .flag(105, \.hasTrustedSubmitter),
        .flag(112, \.hasIndexArgument),
        .flag(114, \.onPartition, is: .pause),
        .optional(115, \.patience, .nanoseconds),
        .flag(120, \.replacesInWords),
        .optional(121, \.localFolder, .text(max: TaskFiles.pathSizeBytesMax)),
        .list(122, \.grid, of: text, max: Grid.nameCountMax),
        .list(123, \.localOptions, of: text, max: listCountMax),
        .flag(124, \.livesAtHome),
        .list(126, \.homePaths, of: .text(max: TaskFiles.pathSizeBytesMax), max: homePathsMax),
        .optional(127, \.homeLink, .text(max: TaskFiles.pathSizeBytesMax)),
        .optional(129, \.cacheGeneration, .varint32),
        .optional(131, \.localCommit, .text(max: commitSizeBytesMax)),
        .flag(133, \.hasLocalChanges),
        .list(134, \.data, of: .codable, max: DataMount.countMax),
        .list(135, \.dataHolders, of: .codable, max: dataHoldersMax),
        .flag(136, \.isHeld),
        .optional(137, \.firstSince, .codable),
        .optional(138, \.parallelCeiling, .varint32),
        .optional(139, \.notify, .codable),
        .value(140, \.resources.gpuMebibytes, .varint32, unless: { $0 == 0 }),
        .optional(141, \.accountName, .text(max: submitterSizeBytesMax)),
        .list(143, \.replaced, of: .codable, max: RetriedArray.countMax),
        .list(
            145, \.watchedFolders, of: .text(max: TaskFiles.pathSizeBytesMax),
            max: watchedFoldersMax),
        .flag(146, \.syncsEdits),
        .flag(148, \.checkpointsOutputs),
        .optional(149, \.localArchitecture, .codable),
        .optional(150, \.askedArchitecture, .codable),
        .optional(151, \.programArchitecture, .codable),
        .optional(152, \.architecture, .codable),
        .flag(153, \.isStrict),
        .list(154, \.outsidePaths, of: .text(max: TaskFiles.pathSizeBytesMax), max: homePathsMax),
        .flag(155, \.isSequence),
        .flag(157, \.isOfferedInput),
    ]

    /// The default for how long the cluster waits for a paused attempt.
    package static let patienceUsual: Duration = .seconds(1_800)
    /// The upper limit on how long the cluster may wait for a paused attempt.
    package static let patienceMax: Duration = .seconds(30 * 86_400)

    /// The longest name of a submitter, in bytes.
    package static let submitterSizeBytesMax = 256
    /// How many `localPaths` a task may have.
    package static let localPathsMax = 4
    /// How many `homePaths`, and how many `outsidePaths`, a task may have.
    package static let homePathsMax = 256
    /// How many `watchedFolders` a task may have.
    package static let watchedFoldersMax = 32
    /// How many `dataHolders` a task may have.
    package static let dataHoldersMax = 4
    /// The longest Git commit hash, in bytes: a SHA-256 in hexadecimal.
    package static let commitSizeBytesMax = 64
    /// The priorities that a task may have; the default is 0.
    package static let priorities: ClosedRange<Int32> = -1_000...1_000

    private static let text = FieldFormat.text(max: textSizeBytesMax)

    /// Whether a task that was sent no files has the new ones in its working folder as outputs.
    package var returnsNewFiles: Bool {
        isStrict && files == nil && rootfs == .host && workingDirectory == nil
    }

    /// Whether the task's attempts can have output files.
    package var mayHaveOutputs: Bool { files != nil || returnsNewFiles }

    /// Whether the user set a limit on memory, CPU or processes.
    ///
    /// Older versions did not record that; for their tasks, any non-default value counts as set.
    package var asksForLimits: Bool {
        guard unnamedLimits.isEmpty else { return !unnamedLimits.contains(.all) }
        let usual = TaskSpec(command: [])
        return resources.cpuMillis != usual.resources.cpuMillis
            || resources.memoryBytes != usual.resources.memoryBytes || pidsMax != usual.pidsMax
    }

    /// How long the cluster waits at most for a paused attempt; `nil` if the task does not pause.
    package var patienceLimit: Duration? {
        onPartition == .pause ? min(patience ?? Self.patienceUsual, Self.patienceMax) : nil
    }

    /// Whether the task has a command, or an image that can supply one.
    package var hasProgram: Bool {
        if case .image = rootfs, command.isEmpty { return true }
        return command.first?.isEmpty == false
    }

    /// Makes the spec of a task that runs `command` with every other setting at its default.
    package init(command: [String]) {
        self.command = command
    }
}

extension Resources {
    /// The default request: a tenth of a core and 64 MiB.
    package static let defaultRequest = Resources(cpuMillis: 100, memoryBytes: 64 << 20)
}

/// Where a container's root file system comes from.
package enum RootFilesystem: Hashable, Sendable {
    /// The node's own `/usr` and the harmless parts of `/etc`, read-only.
    case host
    /// A directory that exists on every node that takes the task.
    case directory(String)
    /// A container image, which any node can fetch from its peers.
    ///
    /// The name is resolved to a digest at submission, so that all attempts run the same image.
    case image(ImageName, ImageDigest?)

    /// The directory's path, if the root file system is a directory.
    package var directoryPath: String? {
        if case .directory(let path) = self { path } else { nil }
    }

    /// The image's name, if the root file system is an image.
    package var imageName: ImageName? {
        if case .image(let name, _) = self { name } else { nil }
    }

    /// The image's digest, once the name is resolved.
    package var imageDigest: ImageDigest? {
        if case .image(_, let digest) = self { digest } else { nil }
    }
}

/// A directory of the node that a task sees.
package struct VolumeMount: Hashable, Sendable {
    /// The absolute path on the node; below a directory that its operator allowed.
    package var source: String
    /// The absolute path in the container.
    package var target: String
    /// Whether the volume is mounted read-only.
    package var isReadOnly: Bool

    package init(source: String, target: String, isReadOnly: Bool) {
        self.source = source
        self.target = target
        self.isReadOnly = isReadOnly
    }
}

extension FieldFormat<RootFilesystem> {
    fileprivate static let directory = Self(
        write: { rootfs, writer in
            if let path = rootfs.directoryPath { writer.string(path) }
        },
        read: { (reader) throws(CodecError) in
            .directory(try reader.string(max: TaskSpec.textSizeBytesMax))
        })

    fileprivate static let image = Self(
        write: { rootfs, writer in
            rootfs.imageName?.encode(into: &writer)
            writer.bool(rootfs.imageDigest != nil)
            rootfs.imageDigest?.encode(into: &writer)
        },
        read: { (reader) throws(CodecError) in
            let name = try ImageName(from: &reader)
            return .image(name, try reader.bool() ? try ImageDigest(from: &reader) : nil)
        })
}

extension FieldFormat<Resources> {
    fileprivate static let resources = Self(
        write: { resources, writer in
            writer.varint(UInt64(resources.cpuMillis))
            writer.varint(resources.memoryBytes)
        },
        read: { (reader) throws(CodecError) in
            Resources(cpuMillis: try reader.varint32(), memoryBytes: try reader.varint())
        })
}

extension FieldFormat<Int32> {
    fileprivate static let priority = Self(
        write: { $1.signed(Int64($0)) },
        read: { (reader) throws(CodecError) in
            let priority = Int32(clamping: try reader.signed())
            guard TaskSpec.priorities.contains(priority) else { throw .outOfBounds }
            return priority
        })
}

extension FieldFormat<VolumeMount> {
    fileprivate static let volume = Self(
        write: { volume, writer in
            writer.string(volume.source)
            writer.string(volume.target)
            writer.bool(volume.isReadOnly)
        },
        read: { (reader) throws(CodecError) in
            VolumeMount(
                source: try reader.string(max: TaskSpec.textSizeBytesMax),
                target: try reader.string(max: TaskSpec.textSizeBytesMax),
                isReadOnly: try reader.bool())
        })
}

extension FieldFormat<RetriedArray> {
    fileprivate static let retriedArray = Self(
        write: { array, writer in
            array.id.encode(into: &writer)
            writer.varint(UInt64(clamping: array.memberCount))
            writer.varint(UInt64(clamping: array.completeCount))
        },
        read: { (reader) throws(CodecError) in
            let id = try TaskID(from: &reader)
            let members = try reader.varint(max: UInt64(MemberIndices.countMax))
            return RetriedArray(
                id: id, memberCount: Int(members),
                completeCount: Int(try reader.varint(max: members)))
        })
}

extension FieldFormat<UnnamedLimits> {
    fileprivate static let unnamedLimits = Self(
        write: { $1.byte($0.rawValue) },
        read: { (reader) throws(CodecError) in
            let limits = UnnamedLimits(rawValue: try reader.byte())
            guard !limits.isEmpty else { throw .malformed }
            return limits
        })
}
