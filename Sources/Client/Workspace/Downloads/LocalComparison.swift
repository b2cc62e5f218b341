import APIClient
import Console
import ControlAPI
import FileTrees
import Model
import OperatingSystem

/// Reports how the local folder differs from the task's final copy, and applies `--delete`.
///
/// The merges of one download use it one at a time.
final class LocalComparison {
    /// Which folder is compared with what.
    struct Scope: Sendable {
        let folder: String
        var patterns: [String] = []
        /// Whether the task started with this folder's files.
        var isWhole = false
        var deletes = false
        /// Whether an input was uploaded from the same relative path in the local folder.
        var wasSentInPlace: @Sendable (TreePath) -> Bool = { _ in false }
        /// Whether only one of the task's paths is copied.
        var isPartial = false
        /// Whether the task was sent from another folder.
        var isElsewhere = false

        /// Whether the task started with this folder's files, and all that it changed comes back.
        var isMirror: Bool { isWhole && patterns.isEmpty }
    }

    let scope: Scope
    let comparison: FolderComparison
    private let task: TaskView
    private let lineage: Lineage
    private let origins: FileOrigins
    private let journal: ChangeJournal
    private var latestMarks: TreeView?
    /// What the task has deleted outside the project.
    private var deletedInHome: Set<TreePath> = []

    /// The maximum number of paths listed in one notice.
    private static let shownMax = 10

    /// Compares the folder with the results of a task or an array.
    init(
        _ scope: Scope, of task: TaskView, _ own: Lineage, _ origins: FileOrigins,
        _ journal: ChangeJournal
    ) {
        var lineage = own
        // The retry of an array resumes only some members.
        if task.array != nil || task.member != nil { lineage.resumed = nil }
        lineage.group = task.member?.array
        (self.scope, self.task, self.lineage) = (scope, task, lineage)
        (self.origins, self.journal) = (origins, journal)
        comparison = FolderComparison(
            of: scope.folder, origins, journal,
            downloads: scope.patterns.isEmpty ? nil : try? DownloadGlobs(scope.patterns),
            isWhole: scope.isWhole, deletes: scope.deletes, lineage: lineage)
    }

    /// Whether a local file that the task was not sent must have been excluded.
    var knowsExclusions: Bool { scope.isWhole && origins.knowsUpload }

    /// Whether an excluded file may bear on a result, unlike those of caches, tools and experiment trackers.
    func mayMatter(_ path: TreePath) -> Bool {
        let folders = sequence(first: path.parent, next: \.parent).prefix { !$0.isRoot }
        return !path.isHidden && Self.isNews(path)
            && !folders.contains { Files.exists("\(scope.folder)/\($0)/CACHEDIR.TAG") }
    }

    /// Records which files a rank or chunk deleted, unless `marks` comes from the same tree as in
    /// the previous call.
    func add(_ marks: OutputMarks, from tree: TreeView?) {
        guard tree != latestMarks else { return }
        latestMarks = tree
        comparison.add(marks)
        if marks.isOfSequence { deletedInHome = [] }
        deletedInHome.formUnion(marks.deleted.filter(\.isBeyondProject))
    }

    /// Applies `--delete`, and returns the lines on the differences.
    func finish(home: HomeTargets?, of user: LocalUser) throws -> [String] {
        let findings = try comparison.finish()
        if !scope.isPartial {
            origins.claim(
                Steps.mergeFact(of: lineage.author, in: LocalPath(scope.folder).destination))
        }
        var inHome = FolderComparison.Findings()
        for path in home?.paths ?? [] where !deletedInHome.isEmpty {
            try applyDeletions(in: path, of: user, adding: &inHome)
        }
        return lines(about: findings) + lines(about: inHome)
    }

    /// Applies what the task has deleted in a path outside the project that it was sent.
    private func applyDeletions(
        in path: HomePath, of user: LocalUser, adding all: inout FolderComparison.Findings
    ) throws {
        let real = LocalPath(path.real)
        guard let place = path.place, let name = real.name.map({ Array($0.utf8) }) else { return }
        var marks = OutputMarks()
        for gone in deletedInHome where gone.contains(place) || place.contains(gone) {
            let own = TreePath(valid: name + gone.bytes.dropFirst(place.bytes.count))
            marks.deleted.formUnion([own].compactMap { $0 })
        }
        guard !marks.deleted.isEmpty else { return }
        var own = lineage
        own.resumed = nil
        let folder = FolderComparison(
            of: real.parent.path, origins, journal, downloads: nil, isWhole: false,
            deletes: scope.deletes, lineage: own)
        folder.backups = (user.home ?? scope.folder, LocalPath(path.name).names.dropLast())
        folder.add(marks)
        let findings = try folder.finish()
        func inTask(_ local: TreePath) -> TreePath? {
            TreePath(valid: place.bytes + local.bytes.dropFirst(name.count))
        }
        all.moved += findings.moved.compactMap(inTask)
        all.staying += findings.staying.compactMap(inTask)
        if !findings.place.isEmpty { all.place = findings.place }
    }

    private func lines(about findings: FolderComparison.Findings) -> [String] {
        let obstacle =
            origins.knowsUpload
            ? "it or its journal has changed here, is in use, has content that was not sent, "
                + "or lies behind a link"
            : "this machine does not remember what was sent"
        let cure =
            scope.isPartial && task.spec?.delete == true
            ? "run: client cp \(task.id):"
            : (scope.isElsewhere
                ? "remove them yourself, since it was sent from another folder"
                : lineage.schedule == nil
                    ? "run it with --delete"
                    : "remove them yourself, since a schedule has no --delete")
        let actor = comparison.hasLaterDeletions ? "the task or a later step" : "the task"
        return [
            Self.names(findings.moved).map {
                "moved \($0), which \(actor) deleted, to \(DownloadNotices.shown(findings.place))"
            },
            Self.names(findings.staying).map {
                scope.deletes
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
        paths.prefix(shownMax).map(\.shownFromHome).nonEmpty?.listed(of: paths.count)
    }
}

extension LocalComparison.Scope {
    /// What `client cp` compares; `nil` unless `folder` is the one that was sent, or another project.
    ///
    /// That one keeps what the task has deleted.
    init?(copying task: TaskView, to folder: String) {
        guard let spec = task.spec, task.member == nil || spec.sequence == true,
            let sent = spec.localPaths,
            let real = LocalPath(folder).resolved
        else { return nil }
        let isSent =
            sent.contains(real)
            || !sent.contains(where: Files.exists)
                && UploadCacheFolder()?.origins(for: task.schedule ?? task.id).hasSentFile(in: real)
                    == true
        guard isSent || Files.exists("\(real)/\(ProjectFile.name)") else { return nil }
        self.init(
            folder: folder, patterns: spec.files?.download ?? [], isWhole: isSent && !spec.hasSteps,
            deletes: isSent && spec.delete == true, isElsewhere: !isSent)
    }

    /// What `client cp TASK:PATH` compares; `nil` unless that puts the path where it was sent from.
    ///
    /// It deletes nothing, since the task may have moved a file to a path that is not copied.
    init?(copying path: String, of task: TaskView, to folder: String) {
        guard task.member == nil, let top = task.spec?.resultFolder,
            let place = try? TreePath(path), !place.isRoot, !place.isBeyondProject,
            DownloadGlobs.literalStart(of: place) == place, !path.hasSuffix("/."),
            let real = LocalPath(folder).resolved,
            real == LocalPath("\(top)/\(place)").parent.resolved
        else { return nil }
        self.init(folder: top, patterns: ["./\(place)"], isPartial: true)
    }
}
