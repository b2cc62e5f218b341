import Gossip
import Model

/// A task that a client has submitted, validated and ready for the table.
struct Submission: Sendable {
    let task: TaskID
    /// The spec as it will be stored, with its image name resolved.
    let spec: TaskSpec
    let ack: AckLevel
    /// How many disks must hold the task; never more than there are reachable members.
    let copiesWanted: Int
    /// Whether the table has the task already, from an earlier request here or elsewhere.
    let isRepeat: Bool
    /// How many disks are known to hold the task's inputs, if it has any.
    var inputCopies: Int?

    /// Validates a spec; `known` is that of the task with the same ID, if the table has one.
    init(
        _ requested: TaskSpec, as task: TaskID, known: TaskSpec?, ack: AckLevel,
        _ catalog: ImageCatalog, _ members: [MemberInfo]
    ) throws(Refusal) {
        self.task = task
        spec = try Submission.resolvingImage(of: requested, known: known, catalog)
        try Submission.validate(spec)
        guard known == nil || known == spec else {
            throw Refusal(.conflict, "the ID \(task) already belongs to a different task")
        }
        isRepeat = known != nil
        self.ack = ack
        copiesWanted = ack.copies(among: members)
    }

    /// Pins an image name to the image that it means now, or meant at the first submission.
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

    private static func validate(_ spec: TaskSpec) throws(Refusal) {
        guard spec.hasProgram else {
            throw Refusal(.invalid, "the task has no command; give a program to run")
        }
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
        guard spec.isReadable else {
            throw Refusal(
                .invalid,
                "the task has more than \(TaskSpec.listCountMax) arguments, variables, volumes or "
                    + "constraints, or a value longer than \(TaskSpec.textSizeBytesMax >> 10) KiB; "
                    + "put large inputs into a volume")
        }
    }
}

extension AckLevel {
    /// How many disks that is; never more than there are reachable members.
    func copies(among members: [MemberInfo]) -> Int {
        let wanted =
            switch self {
            case .copies(let count): max(Int(count), 1)
            case .majority: members.count { $0.state != .left } / 2 + 1
            }
        return min(wanted, members.count { $0.state.isInReach })
    }
}
