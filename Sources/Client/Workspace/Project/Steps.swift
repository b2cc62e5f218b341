package import APIClient
import Console
package import ControlAPI
import FileTrees
import Model

/// Gives a task in a project the files that its ancestor tasks wrote, as a shared disk would.
///
/// Here a step is a direct or indirect dependency that the same user submitted from this project.
package struct Steps {
    private let project: Project
    private let plan: UploadPlan
    private let api: BlobAPI
    private let origins = UploadCacheFolder()?.origins(for: "") ?? FileOrigins()
    private var user: String?
    /// The tasks that were looked up; `nil` for one that is no longer kept.
    private var known: [String: TaskView?] = [:]
    private var writtenFiles: [DependencyView: [TreePath: Int64]] = [:]
    /// What to tell the user.
    package private(set) var notices: [String] = []

    /// The maximum number of ancestor tasks to look up, besides the direct parents.
    private static let ancestorsMax = 64
    /// The maximum number of parents to look up; the task waits for any others, but gets no files
    /// from them.
    private static let parentsMax = 1_024
    /// The maximum number of paths that a task inherits one by one from an ancestor task; above it,
    /// the task inherits all of the ancestor's files.
    ///
    /// This applies to results that are already downloaded, but that ignore rules keep out of the
    /// upload.
    private static let missedPathsMax = 16
    /// An ancestor array's files are checked for local edits only if the array has at most this
    /// many chunks.
    private static let comparedChunksMax = 1_000

    /// Prepares to find the files that a task inherits from its parents; sends no request.
    package init(in project: Project, beside plan: UploadPlan, _ api: BlobAPI) {
        (self.project, self.plan, self.api) = (project, plan, api)
    }

    /// The `FileOrigins` entry recording that all of a task's results were merged into `folder`.
    static func mergeFact(of task: String, in folder: String) -> String {
        "merged \(task) \(folder)"
    }

    /// Warns if an ended task saw files that a parent had deleted without `--delete`, or lacked
    /// what a parent wrote in a data set.
    package static func showLostChanges(
        for task: TaskView, sentAs spec: SpecView?, _ connection: Connection
    ) async {
        guard let spec, spec.atHome == true, task.state != .canceled else { return }
        for id in (spec.dependencies ?? []).map(\.task).distinct.suffix(ancestorsMax) {
            guard let step = try? await connection.task(id),
                step.spec?.resultFolder == spec.resultFolder
            else { continue }
            let name = step.name ?? String(id.suffix(12))
            func line(_ cause: OutputRemark.Cause) -> String? {
                step.remarks.first { $0.cause == cause.rawValue }
                    .map { "earlier step \(name): \($0.message)" }
            }
            if spec.data != nil { Output.notice(line(.dataChanges)) }
            guard step.spec?.delete != true, let deletions = line(.deletedInputs) else { continue }
            Output.notice(deletions)
            Output.notice(
                "\(name) had no --delete, so this task saw those files if your folder still had them"
            )
        }
    }

    /// Adds `--upload-from` dependencies on the `given` parents and their ancestors, oldest first.
    package mutating func expand(_ given: [DependencyView]) async throws -> [DependencyView] {
        let named = given.filter { $0.upload != nil || $0.condition == nil }
        guard !named.isEmpty else { return given }
        user = try? await api.connection.access().name
        let explicit = given.filter { $0.upload != nil }
        var implied = try await ancestry(of: named).filter { wanted in
            !explicit.contains { $0.task == wanted.task && ($0.upload == "" || $0 == wanted) }
        }
        // Skip the oldest ancestor tasks as long as their files are already downloaded. Once one
        // ancestor is needed, so are all later ones, or its files would overwrite theirs in the new
        // task.
        let oldest = (implied + explicit).map(\.task).filter { !isMerged($0) }.min()
        let fetched = implied.filter { step in oldest.map { step.task < $0 } ?? true }
        implied = implied.dropFirst(fetched.count).filter { hasFiles($0.task) }
        let missed = await missedParts(of: fetched, before: implied + explicit)
        var uploads = explicit
        for step in missed + implied {
            uploads.insert(step, at: uploads.firstIndex { $0.task > step.task } ?? uploads.endIndex)
        }
        for upload in uploads.prefix(Self.ancestorsMax) { await noteHiddenEdits(by: upload) }
        if let steps = implied.map(\.task).distinct.nonEmpty {
            let commands = steps.filter { !isMerged($0) }.map { "client cp \($0.suffix(12)):" }
            notices.append(
                "the task starts from the files of \(steps.map(name).abridged); "
                    + (commands.count > 3 || commands.isEmpty
                        ? "'client cp' brings those here"
                        : "to have those here, run: \(commands.joined(separator: "; "))"))
        }
        let replaced = Set((missed + implied).filter { $0.condition == nil }.map(\.task))
        return given.filter {
            $0.upload == nil && ($0.condition != nil || !replaced.contains($0.task))
        } + uploads
    }

    /// `--upload-from` dependencies on the `named` tasks and their ancestors, oldest first.
    private mutating func ancestry(of named: [DependencyView]) async throws -> [DependencyView] {
        var wanted: Set<DependencyView> = []
        var (due, skipped) = (Self.uploads(for: named)[...], Set<String>())
        let parents = Set(named.map(\.task))
        let countMax = min(parents.count, Self.parentsMax) + Self.ancestorsMax
        while let next = due.popFirst() {
            if known[next.task] == nil {
                guard known.count < countMax else {
                    if !isMerged(next.task) { skipped.insert(next.task) }
                    continue
                }
                let task = try await api.connection.task(ifKept: next.task)
                known[next.task] = .some(task)
                if isStep(task) { due += Self.uploads(for: task?.spec?.dependencies ?? []) }
                if task == nil, !parents.contains(next.task), !isMerged(next.task) {
                    notices.append(
                        "the earlier step \(next.task) is no longer kept, so the task lacks its files"
                    )
                }
            }
            let task = known[next.task] ?? nil
            if isStep(task) {
                wanted.insert(next)
            } else if task?.spec?.files != nil, named.contains(DependencyView(task: next.task)),
                !named.contains(where: { $0.task == next.task && $0.upload != nil })
            {
                notices.append(
                    "\(name(of: next.task)) is from another user or folder, so the task only waits for it; "
                        + "to take its files, use --upload-from")
            }
        }
        if !skipped.isEmpty {
            notices.append(
                "the task lacks the files of \(skipped.sorted().abridged), since only the nearest \(countMax) "
                    + "steps are taken; fetch those with 'client cp', and submit it again")
        }
        let whole = Set(wanted.filter { $0.upload == "" }.map(\.task))
        return wanted.filter { $0.upload == "" || !whole.contains($0.task) }
            .sorted { ($0.task, $0.upload ?? "") < ($1.task, $1.upload ?? "") }
    }

    /// The dependencies that supply a task's input files.
    ///
    /// Each `--upload-from` dependency is kept. Any other parent that must succeed supplies all its
    /// files.
    private static func uploads(for dependencies: [DependencyView]) -> [DependencyView] {
        let uploading = Set(dependencies.filter { $0.upload != nil }.map(\.task))
        return dependencies.compactMap {
            let condition = $0.condition == Dependency.Condition.success.name ? nil : $0.condition
            guard $0.upload != nil || condition == nil && !uploading.contains($0.task) else {
                return nil
            }
            return DependencyView(task: $0.task, condition: condition, upload: $0.upload ?? "")
        }
    }

    private func isStep(_ task: TaskView?) -> Bool {
        task?.spec?.files != nil && task?.submitter == user
            && task?.spec?.resultFolder == project.top
    }

    private func isMerged(_ id: String) -> Bool {
        origins.knows(Self.mergeFact(of: id, in: project.top))
    }

    /// Whether an ancestor task has or may yet produce files; adds a notice if they are lost.
    private mutating func hasFiles(_ id: String) -> Bool {
        guard let task = known[id] ?? nil else { return false }
        guard task.allOutputs.contains(where: { $0.lost == true }) else {
            return task.state != .complete || task.array != nil || task.spec?.delete == true
                || task.allOutputs.contains { $0.files != nil || $0.error != nil }
        }
        if !isMerged(id) {
            notices.append("the task lacks the files of \(name(of: id)): \(task.lossText)")
        }
        return false
    }

    private func name(of id: String) -> String {
        (known[id] ?? nil)?.name.map { "\($0) (\(id.suffix(12)))" } ?? "task \(id.suffix(12))"
    }

    /// Returns dependencies that supply the ancestor tasks' files which the upload leaves out even
    /// though they were downloaded, such as ignored files.
    ///
    /// It also adds a notice about files that another run has since overwritten.
    private mutating func missedParts(of fetched: [DependencyView], before later: [DependencyView])
        async -> [DependencyView]
    {
        guard !fetched.isEmpty else { return [] }
        var (seen, parts) = (Set<TreePath>(), [DependencyView]())
        for upload in later.suffix(Self.ancestorsMax) {
            seen.formUnion(await written(by: upload).keys)
        }
        for step in fetched.suffix(Self.ancestorsMax).reversed() {
            var (own, others) = ([TreePath](), [TreePath]())
            for (path, made) in await written(by: step).sorted(by: { $0.key < $1.key })
            where seen.insert(path).inserted {
                guard let time = origins.downloadTime(of: path, in: project.top) else { continue }
                // A download never gives a file a later mtime than it had in the task, so a newer
                // local file must come from another run.
                if time > made { others.append(path) } else { own.append(path) }
            }
            let unsent = plan.unsentTops(of: own)
            let paths = unsent.count > Self.missedPathsMax ? [""] : unsent.map(\.description)
            parts += paths.map {
                DependencyView(task: step.task, condition: step.condition, upload: $0)
            }
            guard let first = others.first,
                let names = others.reduce(into: PathTally(), { $0.add($1) }).text
            else { continue }
            let source = step.task + (others.count == 1 ? ":\(first)" : "")
            notices.append(
                "the task will see a later run's \(names), and not the version from \(name(of: step.task)); to "
                    + "use that one, add --upload-from \(Shell.quoted(source))")
        }
        return parts
    }

    /// The files that an ancestor task has written so far, each with its latest mtime.
    private mutating func written(by upload: DependencyView) async -> [TreePath: Int64] {
        if let files = writtenFiles[upload] { return files }
        guard let task = known[upload.task] ?? nil,
            task.array?.chunks ?? 0 <= Self.comparedChunksMax,
            !task.allOutputs.contains(where: { $0.lost == true }),
            let top = try? TreePath(upload.upload ?? "")
        else { return [:] }
        var parts = task.storedParts
        if task.array != nil {
            try? await task.forEachEndedChunk(api.connection) {
                parts += $0.map { ResultPart($0, of: task.id) }
            }
        }
        let reader = PartReader(api)
        writtenFiles[upload] = try? await reader.blocking { [parts] in
            try reader.fetchManifests(of: parts)
            var files: [TreePath: Int64] = [:]
            for part in parts {
                guard let (manifest, source) = try part.files.map(reader.open) else { continue }
                let marks = try reader.marks(of: part)
                try manifest.forEachEntry(from: source) {
                    guard $0.kind == .file, top.contains($0.path), marks.isMade($0.path),
                        !"\($0.path)".lies(in: ".git"), !$0.path.isBytecode
                    else { return }
                    files[$0.path] = max(files[$0.path] ?? .min, $0.modifiedNanoseconds)
                }
            }
            return files
        }
        return writtenFiles[upload] ?? [:]
    }

    /// Warns if an ancestor task's outputs will override local edits made since its submission.
    private mutating func noteHiddenEdits(by upload: DependencyView) async {
        guard let task = known[upload.task] ?? nil,
            let since = MergeOptions.submissionTime(of: task.id)
        else { return }
        var hidden = PathTally()
        for path in await written(by: upload).keys.sorted()
        where origins.isEdited(path, in: project.top, since: since) {
            hidden.add(path)
        }
        guard let names = hidden.text else { return }
        notices.append(
            "the task will see the version from \(name(of: task.id)), and not your later edit, of \(names); to "
                + "use yours, run 'client cp \(task.id):', and then name that step with --after")
    }
}

extension SpecView {
    /// Whether a project's task started with files from parent tasks, besides its own upload.
    var hasSteps: Bool { atHome == true && dependencies?.contains { $0.upload != nil } == true }

    /// The IDs of the parents that passed all their files on to this project task.
    var wholeParents: [String] {
        atHome == true ? (dependencies ?? []).filter { $0.upload == "" }.map(\.task) : []
    }
}
