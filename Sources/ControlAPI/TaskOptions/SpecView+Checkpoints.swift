import Model

/// The options that let a task keep its progress.
extension SpecView {
    /// The checkpoint options; `checkpoint` must come first, since the others amend what it sets.
    static let checkpointOptions: [TaskOption] = [
        TaskOption(
            "checkpoint", .init("checkpoint", value: "dir"),
            view: \.checkpoint, spec: \.checkpointFolder, type: .checkpointFolder,
            help: "Store this folder of /work regularly and when an attempt ends, and put it back "
                + "for the next attempt or a retry, on any node. With '.', store all changes to "
                + "/work that no ignore rule excludes. Repeatable.",
            apiHelp: "Store this folder of /work regularly and when an attempt ends, and put it "
                + "back for the next attempt or a retry, on any node. With '.', store all changes "
                + "to /work that no ignore rule excludes."
        ).only(.commands),
        TaskOption(
            "more_checkpoints", nil, view: \.moreCheckpoints, spec: \.moreCheckpointFolders,
            type: OptionType<[String], [String]>.list(of: .checkpointFolder).requiring(
                { $0.count < CheckpointSpec.foldersMax },
                else: { _ in
                    "a task may have \(CheckpointSpec.foldersMax) checkpoint folders; name a "
                        + "folder that holds several of them"
                }
            ).accepting("maxItems", CheckpointSpec.foldersMax - 1),
            help: "Further folders that are stored together with checkpoint."),
        TaskOption(
            "desk", nil, view: \.desk, spec: \.hasLiveSync, type: .flag,
            help: "Store the changes to the rest of /work too, file by file, for a task in which "
                + "somebody works."),
        TaskOption(
            "sync", .init("sync"), view: \.sync, spec: \.syncsEditsLive, type: .flag,
            help:
                "Send each edit in the project to the running task while 'run', 'exec' or 'forward' "
                + "is connected to it, and bring back what the task saves.",
            apiHelp: "Implies desk, and mounts the client, through which the submitter sends edits."
        ).only(.project),
        TaskOption(
            "checkpoint_outputs", nil, view: \.checkpointOutputs,
            spec: \.checkpointsOutputs, type: .flag,
            help:
                "Store the task's other new and changed files with each checkpoint, so that its next "
                + "attempt or a retry starts with them. Has no effect without a checkpoint folder."
        ),
        TaskOption(
            "checkpoint_every_seconds", .init("checkpoint-every", value: "duration"),
            view: \.checkpointEverySeconds, spec: \.checkpointInterval,
            type: .duration(
                in: CheckpointSpec.intervals.lowerBound
                    .seconds...CheckpointSpec.intervals.upperBound.seconds,
                "1 second to 7 days"),
            help: "How often the checkpoint folder is stored, if it has changed (default: 5 "
                + "minutes)."
        ).only(.commands),
    ]

    /// All folders that `--checkpoint` has named.
    package var checkpointFolders: [String] {
        (checkpoint.map { [$0] } ?? []) + (moreCheckpoints ?? [])
    }

    /// Checks the checkpoint options for conflicts with the rest of `spec`.
    func checkCheckpoints(in spec: TaskSpec) throws(InvalidInput) {
        guard checkpoint != nil || checkpointFolders.isEmpty else {
            throw InvalidInput(
                field: "more_checkpoints", "needs a first folder; put one into checkpoint")
        }
        let syncConflicts: KeyValuePairs = [
            "an array, whose members share one folder of yours": spec.array != nil,
            "--nodes, since each rank has its own files": spec.ranks != nil,
            "--download, since all that the task saves comes back": files?.download?.isEmpty
                == false,
        ]
        if spec.syncsEdits, let (subject, _) = syncConflicts.first(where: \.value) {
            throw InvalidInput(
                field: "sync", "cannot be combined with \(subject); omit one of them")
        }
        guard let folders = spec.checkpoint?.folders else {
            guard checkpointEverySeconds != nil else { return }
            throw InvalidInput(
                field: "checkpoint_every_seconds", "needs a folder to store; add --checkpoint DIR")
        }
        func refusal(_ cause: String) -> InvalidInput { InvalidInput(field: "checkpoint", cause) }
        if spec.array?.chunkSize ?? 1 > 1 {
            throw refusal(
                "cannot be combined with --chunk above 1, since the members of a chunk share one "
                    + "folder; omit --chunk")
        }
        if files?.program != nil {
            throw refusal(
                "cannot be combined with files.program, which may run without /work; omit that")
        }
        let mounts =
            spec.volumes.map(\.target) + spec.options.tmpfs.map(\.target)
            + (spec.software?.folders.map(\.path) ?? []) + spec.data.map(\.path)
        for folder in folders {
            let names = "\(TaskFiles.directory)/\(folder)".pathNames
            guard let mount = mounts.first(where: { names.starts(with: $0.pathNames) }) else {
                continue
            }
            throw refusal(
                "\(folder) lies in the mount at \(mount), which is not stored; choose another folder"
            )
        }
    }
}

extension TaskSpec {
    fileprivate var checkpointFolder: String? {
        get { checkpoint?.folders.first }
        set { checkpoint = newValue.map { CheckpointSpec(folder: $0) } }
    }

    /// The additional checkpoint folders, without duplicates.
    fileprivate var moreCheckpointFolders: [String] {
        get { Array((checkpoint?.folders ?? []).dropFirst()) }
        set {
            for folder in newValue where checkpoint?.folders.contains(folder) == false {
                checkpoint?.folders.append(folder)
            }
        }
    }

    fileprivate var hasLiveSync: Bool {
        get { checkpoint?.hasLiveSync ?? false }
        set {
            if newValue, checkpoint == nil { checkpoint = CheckpointSpec(folders: []) }
            checkpoint?.hasLiveSync = newValue
        }
    }

    fileprivate var syncsEditsLive: Bool {
        get { syncsEdits }
        set { (syncsEdits, hasLiveSync) = (newValue, newValue || hasLiveSync) }
    }

    fileprivate var checkpointInterval: Duration? {
        get { checkpoint?.interval }
        set { checkpoint?.interval = newValue ?? CheckpointSpec.intervalDefault }
    }
}

extension String {
    /// The path's components, omitting any that is `.`.
    fileprivate var pathNames: [String] {
        utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
            .filter { $0 != "." }
    }
}

extension OptionType<String, String> {
    /// The longest path component, as in Linux.
    private static let nameSizeBytesMax = 255
    /// The maximum depth of a checkpoint folder's path, which leaves room for its contents within a
    /// tree's depth limit.
    private static let depthMax = 64

    /// A relative path, or one under `/work`; the spec stores it normalised.
    fileprivate static let checkpointFolder = parsed(folder, show: { $0 })
        .accepting("maxLength", TaskFiles.pathSizeBytesMax)
        .accepting(
            pattern: #"^(/+work(/|$)|[^/])"#,
            except: #"\u0000|(^|/)\.\.(/|$)|[^/]{256}"#)

    private static func folder(_ text: String) throws(InvalidInput) -> String {
        var names = text.pathNames
        let advice = "name a folder inside \(TaskFiles.directory), such as ckpt"
        if text.isAbsolutePath {
            guard names.starts(with: TaskFiles.directory.pathNames) else {
                throw InvalidInput("\(text) is outside the task's folder; \(advice)")
            }
            names.removeFirst()
        }
        guard !names.contains("..") else { throw InvalidInput("\(text) contains '..'; \(advice)") }
        guard !text.isEmpty else { throw InvalidInput("the path is empty; \(advice)") }
        let folder = names.isEmpty ? CheckpointSpec.wholeWork : names.joined(separator: "/")
        guard text.utf8.count <= TaskFiles.pathSizeBytesMax, !text.utf8.contains(0),
            names.count <= depthMax, names.allSatisfy({ $0.utf8.count <= nameSizeBytesMax })
        else {
            throw InvalidInput(
                "the path may have \(TaskFiles.pathSizeBytesMax) bytes, \(depthMax) names of "
                    + "\(nameSizeBytesMax) bytes each, and no NUL")
        }
        return folder
    }
}
