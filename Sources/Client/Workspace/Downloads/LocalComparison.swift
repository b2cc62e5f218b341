import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Reports how the local folder differs from the task's final copy, and applies `--delete`.
///
/// The merges of one download use it one at a time.
package final class LocalComparison: @unchecked Sendable {
    /// Whether an input was uploaded from the same relative path in the local folder.
    let wasSentInPlace: (TreePath) -> Bool
    private(set) var comparison: FolderComparison?
    private let folder: String
    private let patterns: [String]
    private let isWhole, deletes: Bool
    private var local: LocalMerge?
    private var latestMarks: TreeView?
    /// The task, if only one of its paths is copied.
    private var partlyCopied: TaskView?
    /// Whether the task was sent from another folder.
    private var isElsewhere = false

    /// The maximum number of paths listed in one notice.
    private static let shownMax = 10

    /// Compares the folder with the results of a task or an array.
    init(
        in folder: String, patterns: [String], isWhole: Bool, deletes: Bool,
        wasSentInPlace: @escaping (TreePath) -> Bool
    ) {
        (self.folder, self.patterns, self.wasSentInPlace) = (folder, patterns, wasSentInPlace)
        (self.isWhole, self.deletes) = (isWhole, deletes)
    }

    /// A comparison for `client cp`; `nil` unless the task has ended, and `folder` is the one that was sent
    /// or another project.
    ///
    /// That one keeps what the task has deleted.
    convenience init?(copying task: TaskView, to folder: String) {
        guard task.isTerminal, task.member == nil, let spec = task.spec, let sent = spec.localPaths,
            let real = LocalPath(folder).resolved
        else { return nil }
        let isSent =
            sent.contains(real)
            || !sent.contains(where: Files.exists)
                && UploadCacheFolder()?.origins(for: task.schedule ?? task.id).hasSentFile(in: real)
                    == true
        guard isSent || Files.exists("\(real)/\(ProjectFile.name)") else { return nil }
        self.init(
            in: folder, patterns: spec.files?.download ?? [], isWhole: isSent && !spec.hasSteps,
            deletes: isSent && spec.delete == true, wasSentInPlace: { _ in false })
        isElsewhere = !isSent
    }

    /// A comparison for `client cp TASK:PATH`; `nil` unless that puts the path where it was sent from.
    ///
    /// It deletes nothing, since the task may have moved a file to a path that is not copied.
    convenience init?(copying path: String, of task: TaskView, to folder: String) {
        guard task.isTerminal, task.member == nil, let top = task.spec?.resultFolder,
            let place = try? TreePath(path), !place.isRoot, !TreePath.taskHome.contains(place),
            DownloadGlobs.literalStart(of: place) == place, !path.hasSuffix("/."),
            let real = LocalPath(folder).resolved,
            real == LocalPath("\(top)/\(place)").parent.resolved
        else { return nil }
        self.init(
            in: top, patterns: ["./\(place)"], isWhole: false, deletes: false,
            wasSentInPlace: { _ in false })
        partlyCopied = task
    }

    /// Whether the task started with this folder's files, and all that it changed comes back.
    var isMirror: Bool { isWhole && patterns.isEmpty }

    /// Begins to compare the files of one download.
    func begin(_ local: LocalMerge, of task: TaskView) {
        (self.local, latestMarks) = (local, nil)
        var lineage = local.lineage
        // The retry of an array resumes only some members.
        if task.array != nil || task.member != nil { lineage.resumed = nil }
        comparison = FolderComparison(
            of: folder, local.origins, local.journal,
            downloads: patterns.isEmpty ? nil : try? DownloadGlobs(patterns),
            isWhole: isWhole, deletes: deletes, lineage: lineage)
    }

    /// Records which files a rank or chunk deleted, unless `marks` comes from the same tree as in
    /// the previous call.
    func add(_ marks: OutputMarks, from tree: TreeView?) {
        if tree != latestMarks { comparison?.add(marks) }
        latestMarks = tree
    }

    /// Applies `--delete` and reports the differences; call it after all files are downloaded.
    package func finish() throws {
        guard let local, let comparison else { return }
        defer { local.conclude() }
        let findings = try local.changing { try comparison.finish() }
        if partlyCopied == nil {
            local.origins.claim(
                Steps.mergeFact(of: local.lineage.author, in: LocalPath(folder).destination))
        }
        for line in lines(about: findings) { local.user.say("client: \(line)") }
    }

    private func lines(about findings: FolderComparison.Findings) -> [String] {
        let obstacle =
            local?.origins.knowsUpload == true
            ? "it or its journal has changed here, is in use, has content that was not sent, "
                + "or lies behind a link"
            : "this machine does not remember what was sent"
        let cure =
            partlyCopied.flatMap { $0.spec?.delete == true ? "run: client cp \($0.id):" : nil }
            ?? (isElsewhere
                ? "remove them yourself, since it was sent from another folder"
                : local?.lineage.schedule == nil
                    ? "run it with --delete"
                    : "remove them yourself, since a schedule has no --delete")
        let actor = comparison?.hasLaterDeletions == true ? "the task or a later step" : "the task"
        return [
            Self.names(findings.moved).map {
                "moved \($0), which \(actor) deleted, to \(LocalMerge.shown(findings.place))"
            },
            Self.names(findings.staying).map {
                deletes
                    ? "kept \($0), which \(actor) deleted, since \(obstacle)"
                    : "kept \($0), which the task deleted; to delete such files here too, \(cure)"
            },
            Self.names(findings.unsent.filter(Self.isNews)).map {
                "the task began without \($0), which you did not send, and has replaced what was "
                    + "there; to send such files, add --upload PATH"
            },
            Self.names(findings.leftovers.filter(Self.isNews)).map {
                "\($0) came from an earlier run, and not from this one, which was not sent that "
                    + "folder; remove what is out of date"
            },
            Self.names(findings.unresumed.filter(Self.isNews)).map {
                "\($0) came from the task that this one retries, and not from this one; remove what is out of date"
            },
        ].compactMap { $0 }
    }

    /// Whether a path is worth reporting; folders of experiment trackers such as wandb are not.
    private static func isNews(_ path: TreePath) -> Bool {
        !KnownTools.isTrackers("\(path)")
    }

    private static func names(_ paths: [TreePath]) -> String? {
        paths.prefix(shownMax).map(\.description).nonEmpty?.listed(of: paths.count)
    }
}
