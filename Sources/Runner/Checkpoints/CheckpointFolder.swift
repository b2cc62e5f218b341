import FileTrees
import Model

/// A task's checkpoint folders in `/work`, and the records that a restarted daemon needs.
///
/// If `/work` is an overlay, its upper folder is watched, since every change appears there.
struct CheckpointFolder: Sendable {
    let work: WorkFolder
    private var scope: CheckpointScope
    let interval: Duration
    /// The path of `/work` in the container, with all symlinks resolved.
    private let mountPoint: String
    /// The checkpoint that was restored; `nil` if none was, or if `isFromRelease3`.
    let startTree: BlobDigest?
    /// Whether release 0.3.0 created the container; that release recorded only checkpoint settings.
    let isFromRelease3: Bool
    /// Whether the task's other outputs are stored with each checkpoint.
    private let hasOutputs: Bool

    /// The directory of the daemon's checkpoint state files, which the task cannot access.
    var records: String { Self.records(of: work) }
    /// The file that holds the last scan's `OpenFileRecord`.
    private var openFile: String { "\(records)/open" }
    /// The file that records the tree last stored or restored, and which version of the checkpoint
    /// folder that tree holds.
    private var storedFile: String { "\(records)/stored" }
    /// A marker file, created when the node first asks the program to stop.
    private var stopMark: String { "\(records)/stop" }
    /// The file that names the tree to roll back to before the outputs are stored.
    private var rollbackFile: String { "\(records)/rollback" }
    private var cache: UploadCache { UploadCache(path: "\(records)/cache") }

    private static let liveSyncMarker = "desk"
    private static let outputsMarker = "outputs"
    /// The word in `rollbackFile` that marks the tree as the ranks' merged checkpoint.
    private static let mergedWord = "merged"

    static func records(of work: WorkFolder) -> String { "\(work.directory)/checkpoint" }

    /// Loads the folders saved by `record`; `nil` for a task without checkpoints.
    init?(in work: WorkFolder) {
        func fields(of name: String) -> [String]? {
            Files.read("\(Self.records(of: work))/\(name)")?.split(separator: 0)
                .map { String(decoding: $0, as: UTF8.self) }
        }
        guard let settings = fields(of: "settings"), settings.count == 3,
            let nanoseconds = Int64(settings[1])
        else { return nil }
        let recorded = fields(of: "scope")
        let words = recorded ?? ["-", "-", settings[0]]
        guard words.count >= 2,
            let scope = try? CheckpointScope(
                folders: Array(words.dropFirst(2)), hasLiveSync: words[0] == Self.liveSyncMarker)
        else { return nil }
        (self.work, self.scope) = (work, scope)
        (interval, mountPoint) = (.nanoseconds(nanoseconds), settings[2])
        hasOutputs = words[0] == Self.outputsMarker
        (startTree, isFromRelease3) = (BlobDigest(words[1]), recorded == nil)
    }

    /// The top-level folders that checkpoints cover; the root path means all of `/work`.
    var paths: [TreePath] { scope.paths }

    /// The `--checkpoint` folders, which may include `/work` itself.
    var namedPaths: [TreePath] { scope.namedPaths }

    /// Whether live sync stores the files of `/work` outside the checkpoint folders.
    var hasLiveSync: Bool { scope.hasLiveSync }

    /// A view of just the `--checkpoint` folders, which live sync stores as a unit; `nil` if none.
    var namedPart: CheckpointFolder? {
        scope.refusedPart.map { named in
            var part = self
            part.scope = named
            return part
        }
    }

    /// A view of all of `/work`, as live sync has it; `nil` without `checkpointsOutputs`.
    var outputsPart: CheckpointFolder? {
        guard hasOutputs else { return nil }
        var part = self
        part.scope = scope.withLiveSync
        return part
    }

    /// Whether a path is in the checkpoint's scope; ignore rules are not applied.
    func contains(_ other: TreePath) -> Bool { scope.contains(other) }

    /// The paths under which the container shows `/work`.
    var names: WorkNames { work.names ?? WorkNames(top: mountPoint) }

    // MARK: Before the task runs

    /// Records a container's checkpoint folders, once its `/work` is fully set up.
    static func record(
        _ spec: CheckpointSpec, hasOutputs: Bool = false, in work: WorkFolder, mountPoint: String
    )
        throws(RunnerError)
    {
        func write(_ fields: [String], as name: String) throws(RunnerError) {
            try Files.write(
                text: fields.joined(separator: "\0"), to: "\(records(of: work))/\(name)")
        }
        try Files.makeDirectory(records(of: work))
        let tree = spec.start.map { "\($0.tree.digest)" } ?? "-"
        try write(
            [spec.hasLiveSync ? liveSyncMarker : hasOutputs ? outputsMarker : "-", tree]
                + spec.folders, as: "scope")
        try write([spec.folder, "\(spec.interval.nanoseconds)", mountPoint], as: "settings")
        guard let start = spec.start, let folder = CheckpointFolder(in: work),
            let survey = try? folder.survey()
        else { return }
        folder.remember(start.tree.digest, as: survey.version)
    }

    // MARK: While and after it runs

    /// Scans everything that the task has changed in the folders.
    func survey(settingAside aside: Set<TreePath> = []) throws -> FolderSurvey {
        guard scope.coversWork else {
            return try FolderSurvey(of: paths, in: work.root, settingAside: aside)
        }
        return try work.withChanges {
            try FolderSurvey(of: paths, in: work.root, settingAside: aside, rules: rules($0))
        }
    }

    /// Packs the folders, reading only files changed since the last pack.
    ///
    /// The filter in `options` is called once per entry, and may exclude it.
    ///
    /// - Throws: `CheckpointFailure` if a path is not a folder, or all are empty.
    func pack(into writer: TreeWriter, options: PackOptions) throws -> FileTree {
        let whole = scope.wholePaths
        if work.mountPoints.contains(where: { whole.contains(where: $0.contains) }) {
            throw CheckpointFailure(.mounted)
        }
        var options = options
        (options.selection, options.cache) = (scope.selection, cache)
        options.presentBlobs = BlobSet(try cache.blobs().filter(writer.contains))
        return try work.view { top, changes in
            let survey = try FolderSurvey(of: whole, in: top)
            if survey.finding == .notFolder { throw CheckpointFailure(.notFolder) }
            guard scope.coversWork || survey.hasFiles else { throw CheckpointFailure(.empty) }
            if scope.coversWork { try select(changes, in: top, &options) }
            return try work.pack(top, into: writer, options)
        }
    }

    /// Sets `options` to pack changed, non-ignored files, and to list deleted and ignored paths.
    private func select(_ changes: PackSelection, in top: String, _ options: inout PackOptions)
        throws
    {
        (options.selection, options.wholePaths) = (changes, scope.wholePaths)
        let (first, second) = (try rules(changes), try rules(changes))
        var trial = options
        trial.filter = first.decide
        var hasFiles = false
        try TreePacker.forEachFile(of: [PackSource(path: top)], options: work.confined(trial)) {
            _ in
            hasFiles = true
        }
        options.marks = CheckpointMarks(
            deleted: try DeletedInputs(in: top, changes: changes).paths, ignored: first.ignored)
        guard hasFiles || !options.marks.deleted.isEmpty else {
            let detail = options.marks.ignoredText.map { "ignore rules leave out \($0)" }
            throw CheckpointFailure(.empty, detail: detail ?? "no file has changed")
        }
        options.filter = { [other = options.filter] path, status in
            let own = second.decide(path, status)
            return own == .skip ? own : max(own, other?(path, status) ?? .include)
        }
    }

    private func rules(_ changes: PackSelection) throws -> WorkRules {
        try WorkRules(in: work.root, changes: changes, wholePaths: scope.wholePaths)
    }

    /// Whether this version of the folder was last stored as `tree`.
    func isStored(_ version: BlobDigest, as tree: BlobDigest?) -> Bool {
        tree.map { Files.text(storedFile) == "\(version) \($0)" } ?? false
    }

    /// The digest of the tree that the checkpoint folder was last stored as.
    var lastTree: BlobDigest? {
        Files.text(storedFile)?.split(separator: " ").last.flatMap { BlobDigest(String($0)) }
    }

    /// Caches `tree` as the stored copy of this `version` of the folder; `nil` clears the cache.
    func remember(_ tree: BlobDigest, as version: BlobDigest?) {
        Files.remove(storedFile)
        if let version { try? Files.write(text: "\(version) \(tree)", to: storedFile) }
    }

    /// The files that were open for writing when they were last recorded.
    var openFiles: OpenFileRecord { OpenFileRecord(Files.read(openFile) ?? []) }

    func record(_ open: OpenFileRecord) { try? Files.replace(openFile, with: open.bytes) }

    /// When the node first asked the program to end.
    var stopTime: WallTime? { Files.written(stopMark) }

    func recordStop() { try? Files.write([], to: stopMark) }

    /// Records the checkpoint that `rollBack` will restore: an earlier checkpoint if the final one
    /// was refused, or else the merged checkpoint of all ranks.
    ///
    /// - Parameters:
    ///   - tree: The checkpoint.
    ///   - isRefusal: Whether the folders may be half-written; otherwise the tree merges all ranks.
    ///     A refusal replaces only named folders, and with `.` nothing, since that would undo all outputs.
    func planRollback(to tree: BlobDigest, isRefusal: Bool = true) {
        try? Files.write(text: "\(tree)\(isRefusal ? "" : " \(Self.mergedWord)")", to: rollbackFile)
    }

    /// Whether `rollBack` may change the folders.
    var isRollbackPlanned: Bool { Files.exists(rollbackFile) }

    /// The folders that a rollback has replaced as a whole.
    var rolledBackPaths: [TreePath] { Files.exists(rolledBackMark) ? scope.wholePaths : [] }

    private var rolledBackMark: String { "\(records)/rolled-back" }

    /// Restores the checkpoint recorded in `rollbackFile`, if this node still stores it.
    func rollBack(from blobs: BlobStore) throws {
        guard let words = Files.text(rollbackFile)?.split(separator: " ").map(String.init),
            let tree = words.first.flatMap({ BlobDigest($0) }),
            let part = words.last == Self.mergedWord ? scope : scope.refusedPart,
            let hold = try? blobs.reader(of: tree)
        else { return }
        try Files.write([], to: rolledBackMark)
        try CheckpointUnpacker(part, into: work).unpack(tree, from: blobs)
        withExtendedLifetime(hold) { Files.remove(rollbackFile) }
    }
}
