import FileTrees
import Glibc
import Model

/// The folder that a task sees as `/work`, with the records that tell its outputs from the rest.
///
/// The task controls everything below `root`, and nothing beside it.
struct WorkFolder: Sendable {
    /// Holds the folder and its records.
    let directory: String

    /// What is mounted at `/work`.
    var root: String { "\(directory)/root" }
    /// The state of the inputs as they were unpacked.
    var baseline: String { "\(directory)/baseline" }
    /// The mount points below `/work`, each followed by a NUL byte.
    private var mountsFile: String { "\(directory)/mounts" }
    /// The outputs, once they are stored.
    private var resultFile: String { "\(directory)/result" }

    /// Whether the folder was prepared completely, and is still there.
    var isReady: Bool { Files.exists(mountsFile) && Files.exists(root) }

    // MARK: Before the task runs

    /// Makes the empty folder.
    func create(for user: ProcessUser) throws(RunnerError) {
        try Files.makeDirectory(root, mode: 0o755)
        guard chown(root, user.user, user.group) == 0, chmod(root, 0o755) == 0 else {
            throw Files.failure("set the owner of", root)
        }
    }

    /// Makes the working directory and the parents of mount points, and records the mount points.
    ///
    /// The runtime would make those folders too, but for root instead of the task's user.
    func finish(_ plan: ContainerPlan) throws(RunnerError) {
        let mountPoints = plan.tree.mounts.compactMap { plan.pathInWork($0.target) }
        let start = plan.spec.workingDirectory.flatMap(plan.tree.resolve).flatMap(plan.pathInWork)
        let user = plan.account.user
        for names in mountPoints.map({ Array($0.dropLast()) }) + [start ?? []] {
            // The plan has resolved all links. The runtime reports whatever cannot be made.
            for depth in names.indices {
                let path = root + Files.path(names[...depth])
                guard mkdir(path, 0o755) == 0 else { continue }
                _ = chown(path, user.user, user.group)
                chmod(path, 0o755)
            }
        }
        let record = mountPoints.map { $0.joined(separator: "/") + "\0" }.joined()
        try Files.write(Array(record.utf8), to: mountsFile)
    }

    // MARK: While and after it runs

    /// What counts as the task's outputs.
    func outputs(of files: TaskFiles) throws -> PackSelection {
        files.downloads.isEmpty
            ? .changed(baseline: baseline) : .matching(try DownloadGlobs(files.downloads))
    }

    /// Packs a selection of the folder, without its mount points; links stay links.
    func pack(
        _ selection: PackSelection, into writer: TreeWriter, sizeBytesMax: UInt64,
        ticket: LargeJobLimit.Ticket
    ) throws -> FileTree {
        var options = PackOptions()
        options.isUntrusted = true
        options.selection = try LinkTargets(in: root, baseline: baseline).adding(to: selection)
        options.progress = { ticket.admit($0) }
        options.sizeBytesMax = sizeBytesMax
        let mountPoints = self.mountPoints
        if !mountPoints.isEmpty {
            options.filter = { path, status in
                if mountPoints.contains(path) { return .skip }
                let isParent = status.kind == .folder && mountPoints.contains(where: path.contains)
                return isParent ? .descend : .include
            }
        }
        return try TreePacker.pack([PackSource(path: root)], into: writer, options: options).tree
    }

    private var mountPoints: [TreePath] {
        (Files.read(mountsFile) ?? []).split(separator: 0).compactMap {
            try? TreePath(String(decoding: $0, as: UTF8.self))
        }
    }

    /// The outputs that were stored from the folder; `nil` if none were.
    var result: AttemptOutputs? {
        guard let text = Files.text(resultFile), text.utf8.last == UInt8(ascii: ".") else {
            return nil
        }
        return OutcomeReason(stored: String(text.dropLast())).outputs
    }

    /// Records the stored outputs if the disk has room; a final dot marks the record as whole.
    func record(_ outputs: AttemptOutputs) {
        try? Files.write(OutcomeReason("", outputs: outputs).bytes + ".".utf8, to: resultFile)
    }

    /// An error's message, with paths as the task sees them.
    func describe(_ error: any Error) -> String {
        "\(error)".replacing(root, with: TaskFiles.directory)
    }
}
