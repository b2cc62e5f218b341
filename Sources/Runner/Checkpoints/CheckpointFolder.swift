import CShims
import FileTrees
import Glibc
import Model

/// The checkpoint folder in a task's `/work`, with the records that a later daemon needs about it.
///
/// With an overlay at `/work`, every change shows in the upper folder, so that is what is watched.
struct CheckpointFolder: Sendable {
    let work: WorkFolder
    /// Relative to `/work`.
    let path: TreePath
    let interval: Duration
    /// Where the container has `/work`, with all links resolved.
    let mountPoint: String

    /// Holds the records, out of the task's reach.
    var records: String { Self.records(of: work) }
    /// The files that were open for writing at the last look, as `OpenFileRecord`.
    private var openFile: String { "\(records)/open" }
    /// The version of the folder that was last stored or restored, and its tree.
    private var storedFile: String { "\(records)/stored" }
    /// Made when the node first asks the program to end.
    private var stopMark: String { "\(records)/stop" }
    /// Names the tree that is to replace the folder before the outputs are stored.
    private var rollbackFile: String { "\(records)/rollback" }
    private var cache: UploadCache { UploadCache(path: "\(records)/cache") }

    private static func records(of work: WorkFolder) -> String { "\(work.directory)/checkpoint" }

    /// Finds the folder that `record` has recorded; `nil` for a task without checkpoints.
    init?(in work: WorkFolder) {
        let fields = Files.read("\(Self.records(of: work))/settings")?.split(separator: 0)
            .map { String(decoding: $0, as: UTF8.self) }
        guard let fields, fields.count == 3, let path = try? TreePath(fields[0]),
            let nanoseconds = Int64(fields[1])
        else { return nil }
        (self.work, self.path) = (work, path)
        (interval, mountPoint) = (.nanoseconds(nanoseconds), fields[2])
    }

    /// All folders that are stored; the root stands for all of `/work`.
    var paths: [TreePath] { [path] }

    /// Whether a path belongs to the checkpoint.
    func contains(_ other: TreePath) -> Bool { path.contains(other) }

    // MARK: Before the task runs

    /// Records the folder of a container whose `/work` is complete.
    static func record(_ spec: CheckpointSpec, in work: WorkFolder, mountPoint: String)
        throws(RunnerError)
    {
        try Files.makeDirectory(records(of: work))
        let fields = [spec.folder, "\(spec.interval.nanoseconds)", mountPoint]
        try Files.write(
            Array(fields.joined(separator: "\0").utf8), to: "\(records(of: work))/settings")
        guard let start = spec.start, let folder = CheckpointFolder(in: work),
            let survey = try? folder.survey()
        else { return }
        folder.remember(start.tree.digest, as: survey.version)
    }

    /// Replaces all that is at a path by a checkpoint; no process may be using `work`.
    ///
    /// - Returns: Whether the inputs had files there.
    @discardableResult
    static func restore(
        _ tree: BlobDigest, at path: TreePath, in work: WorkFolder, from blobs: BlobStore,
        options: UnpackOptions, admit: (TreeProgress) throws -> Void = { _ in }
    ) throws -> Bool {
        let reader = try blobs.reader(of: tree)
        let manifest = try TreeManifest(root: tree, from: reader)
        let before = try work.view { top, _ in try FolderSurvey(of: path, in: top) }
        var place = work.root
        for name in Files.components(path.description) {
            place += "/\(name)"
            guard Files.status(place).map({ $0.st_mode & S_IFMT }) == S_IFDIR else { break }
        }
        Files.remove(place)
        try LayeredUnpacker(into: work.root, options: options)
            .add(manifest, below: path, suffix: nil, from: ReadAhead(reader), admit: admit)
        guard try FolderSurvey(of: path, in: work.root).finding == .folder else {
            throw FileTreeError(.damaged, "the checkpoint has no folder \(path)")
        }
        if !work.inputLayers.isEmpty { try hideInputs(below: "\(work.root)/\(path)") }
        return before.hasFiles || before.finding == .notFolder
    }

    private static func hideInputs(below upperFolder: String) throws(RunnerError) {
        let folder = open(upperFolder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard folder >= 0 else { throw Files.failure("open", upperFolder) }
        defer { close(folder) }
        guard magpie_set_attribute(folder, "trusted.overlay.opaque", "y", 1) == 0 else {
            throw Files.failure("hide the inputs below", upperFolder)
        }
    }

    // MARK: While and after it runs

    /// Looks at all that the task has changed in the folder.
    func survey(settingAside aside: Set<TreePath> = []) throws -> FolderSurvey {
        try FolderSurvey(of: path, in: work.root, settingAside: aside)
    }

    /// Packs the folder, and reads only the files that have changed since it was last packed.
    ///
    /// - Throws: `CheckpointFailure` if there is no such folder, or it has no files.
    func pack(into writer: TreeWriter, options: PackOptions) throws -> FileTree {
        if work.mountPoints.contains(where: { $0.contains(path) }) {
            throw CheckpointFailure(.mounted)
        }
        var options = options
        (options.selection, options.cache) = (.below(path), cache)
        options.presentBlobs = Set(try cache.blobs().filter(writer.contains))
        return try work.view { top, _ in
            let survey = try FolderSurvey(of: path, in: top)
            if survey.finding == .notFolder { throw CheckpointFailure(.notFolder) }
            guard survey.hasFiles else { throw CheckpointFailure(.empty) }
            return try work.pack(top, into: writer, options)
        }
    }

    /// Whether the folder was in this version when it gave that tree.
    func isStored(_ version: BlobDigest, as tree: BlobDigest?) -> Bool {
        tree.map { Files.text(storedFile) == "\(version) \($0)" } ?? false
    }

    /// The tree that `remember` has noted.
    var lastTree: BlobDigest? {
        Files.text(storedFile)?.split(separator: " ").last.flatMap { BlobDigest(String($0)) }
    }

    /// Notes which tree a version of the folder has given; `nil` if the version does not tell.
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

    /// Has `rollBack` put a checkpoint in the place of the folder, which may be half-written.
    func planRollback(to tree: BlobDigest) { try? Files.write(text: "\(tree)", to: rollbackFile) }

    /// Keeps a half-written folder out of the outputs, if this node still has the last checkpoint.
    func rollBack(from blobs: BlobStore) throws {
        guard let tree = Files.text(rollbackFile).flatMap({ BlobDigest($0) }),
            let hold = try? blobs.reader(of: tree)
        else { return }
        try Self.restore(tree, at: path, in: work, from: blobs, options: UnpackOptions())
        withExtendedLifetime(hold) { Files.remove(rollbackFile) }
    }
}
