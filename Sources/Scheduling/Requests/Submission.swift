import Content
package import Gossip
import Messaging
import Model
import Table

/// A task that a client has submitted, validated and ready for the table.
struct Submission: Sendable {
    let task: TaskID
    /// The spec as it will be stored, with its image name and its parents resolved.
    let spec: TaskSpec
    let ack: AckLevel
    /// How many nodes must store the task on disk; at most the number of reachable nodes.
    let copiesWanted: Int
    /// Whether the table has the task already, from an earlier request here or elsewhere.
    let isRepeat: Bool
    /// How many disks are known to hold the task's inputs and entries, if it has any.
    var inputCopies: Int?

    /// Validates a spec, which may be a resubmission of a known task with the same ID.
    init(
        _ requested: TaskSpec, as task: TaskID, ack: AckLevel, _ table: TaskTable,
        _ catalog: ImageCatalog, _ members: [MemberInfo], _ mutation: NodeMutation?
    ) throws(Refusal) {
        let known = table.record(task)?.submittedSpec
        self.task = task
        var resolved = try Submission.resolvingImage(of: requested, known: known, catalog)
        // Keep the first submitter: a retry may use another API token.
        if let known { (resolved.submitter, resolved.account) = (known.submitter, known.account) }
        if let known { resolved.submittingTask = known.submittingTask }
        if let known { resolved.accountName = known.accountName }
        if let known { resolved.hasTrustedSubmitter = known.hasTrustedSubmitter }
        if let known { resolved.isStrict = known.isStrict }
        if let known { resolved.sketches = known.sketches }
        if let known { resolved.dataHolders = known.dataHolders }
        if let first = known?.schedule {
            resolved.schedule?.start = first.start
            resolved.schedule?.repeatsAfter = first.repeatsAfter
        }
        try resolved.resolveRanks()
        try resolved.checkCheckpoints()
        let needsFolder =
            resolved.checkpoint != nil || !resolved.data.isEmpty
            || resolved.isSequence && resolved.returnsNewFiles
        if needsFolder, resolved.files == nil {
            resolved.files = TaskFiles(inputs: nil)
        }
        if known == nil { try resolved.checkPlace(as: task, in: table) }
        resolved = try resolved.resolvingParents(as: task, known: known, table)
        if let known {
            resolved.architecture = known.architecture
        } else {
            try resolved.chooseArchitecture(catalog, table, members, mutation)
        }
        spec = resolved
        try Submission.validateArray(spec)
        try Submission.validate(spec)
        if known == nil, spec.array != nil, let cause = table.arrayRefusal(spec, id: task) {
            throw Refusal(.overloaded, cause)
        }
        if known == nil, !spec.kind.startsAlone, let cause = table.intervalRefusal {
            throw Refusal(.overloaded, cause)
        }
        guard known == nil || known == spec else {
            throw Refusal(.conflict, "the ID \(task) already belongs to a different task")
        }
        isRepeat = known != nil
        self.ack = ack
        copiesWanted = ack.copies(among: members)
    }

    /// Resolves the spec's image name to a digest; a resubmission keeps the first digest.
    private static func resolvingImage(
        of spec: TaskSpec, known: TaskSpec?, _ catalog: ImageCatalog
    ) throws(Refusal) -> TaskSpec {
        guard case .image(let name, nil) = spec.rootfs else { return spec }
        var spec = spec
        if case .image(name, let digest?)? = known?.rootfs {
            spec.rootfs = .image(name, digest)
            return spec
        }
        guard let digest = catalog.resolve(name)?.entry.digest else {
            throw Refusal(
                .notFound,
                "there is no image \(name) in the cluster; add it with `client image import FILE "
                    + "\(name)` or `client image pull \(name)`, or list the images with `client "
                    + "image ls`")
        }
        spec.rootfs = .image(name, digest)
        return spec
    }

    private static func validateArray(_ spec: TaskSpec) throws(Refusal) {
        guard !spec.kind.isFolded else {
            throw Refusal(.invalid, "a part of an array can't be submitted; submit an array")
        }
        guard let array = spec.array else { return }
        guard array.isWithinBounds else {
            throw Refusal(
                .invalid,
                "the array is empty or too large, or a limit is out of range; it may have "
                    + "\(MemberIndices.countMax) members in \(ArraySpec.chunkCountMax) chunks")
        }
        guard !spec.options.hasInput, spec.options.terminal == nil else {
            throw Refusal(.invalid, "an array has no standard input or terminal; omit -i and -t")
        }
        guard spec.restart != .always else {
            throw Refusal(
                .invalid, "an array with --restart always would never end; use another policy")
        }
    }

    private static func validate(_ spec: TaskSpec) throws(Refusal) {
        guard spec.hasProgram else {
            throw Refusal(.invalid, "the task has no command; give a program to run")
        }
        guard !spec.isPreemptible || spec.restart != .never else {
            throw Refusal(
                .invalid, "a preemptible task must be able to run again; omit --restart never")
        }
        guard spec.resources.gpuMebibytes == 0 || spec.resources.counts[ResourceCounts.gpu] == 0
        else { throw Refusal(.invalid, "--gpu-memory can't be used with --gpus; omit one of them") }
        guard spec.encoded.count <= TaskSpec.sizeBytesMax else {
            throw Refusal(
                .invalid,
                "the task's description is larger than \(TaskSpec.sizeBytesMax >> 10) KiB; "
                    + "put large inputs into a volume")
        }
        if let files = spec.files, (try? TaskFiles(decoding: files.encoded)) == nil {
            throw Refusal(
                .invalid,
                "the task has more than \(TaskFiles.downloadsMax) download patterns, or one that is "
                    + "longer than \(TaskFiles.pathSizeBytesMax) bytes")
        }
        if let software = spec.software,
            spec.files == nil || (try? TaskSoftware(decoding: software.encoded)) != software
        {
            throw Refusal(
                .invalid,
                "a task with software needs files, and may have \(TaskSoftware.countMax) folders, "
                    + "links, search paths and system files each, with paths of up to "
                    + "\(TaskFiles.pathSizeBytesMax) bytes")
        }
        guard spec.isReadable else {
            throw Refusal(
                .invalid,
                "the task has more than \(TaskSpec.listCountMax) arguments, variables, volumes or "
                    + "constraints, or a value longer than \(TaskSpec.textSizeBytesMax >> 10) KiB; "
                    + "put large inputs into a volume")
        }
    }
}

/// How many disks must hold a task before its submission is acknowledged.
package enum AckLevel: Hashable, Sendable {
    /// This many disks, at least 1; fewer if too few nodes respond in `NodeConfiguration.ackWait`.
    case copies(UInt32)
    /// More than half of the nodes that have not left the cluster.
    case majority

    /// How many nodes must store a submission on disk; at most the number of reachable nodes.
    package func copies(among members: [MemberInfo]) -> Int {
        let wanted =
            switch self {
            case .copies(let count): max(Int(count), 1)
            case .majority: members.count { $0.state != .left } / 2 + 1
            }
        return min(wanted, members.count { $0.state.isInReach })
    }
}
