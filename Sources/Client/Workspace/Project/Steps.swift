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
    /// Whether the task is a Slurm job, whose parents' files come back with each listing.
    private let isJob: Bool
    private let api: BlobAPI
    private let origins = UploadCacheFolder()?.origins(for: "") ?? FileOrigins()
    private let home = LocalUser.current.home
    private var user: String?
    /// The tasks that were looked up; `nil` for one that is no longer kept.
    private var known: [String: TaskView?] = [:]
    private var listed: [DependencyView: StepFiles?] = [:]
    /// What to tell the user.
    package private(set) var notices: [String] = []

    /// The maximum number of ancestor tasks to look up, besides the direct parents.
    private static let ancestorsMax = 64
    /// The maximum number of parents to look up; any others are taken for steps without a request.
    private static let parentsMax = 1_024
    /// The maximum number of paths that a task inherits one by one from an ancestor task; above it,
    /// the task inherits all of the ancestor's files.
    ///
    /// This applies to results that are already downloaded, but that the upload lacks.
    private static let missedPathsMax = 16
    /// The maximum number of paths listed in one notice.
    private static let shownMax = 10

    /// Prepares to find the files that a task inherits from its parents; sends no request.
    package init(in project: Project, beside plan: UploadPlan, isJob: Bool = false, _ api: BlobAPI)
    {
        (self.project, self.plan, self.isJob, self.api) = (project, plan, isJob, api)
    }

    /// The `FileOrigins` entry recording that all of a task's results were merged into `folder`.
    static func mergeFact(of task: String, in folder: String) -> String {
        "merged \(task) \(folder)"
    }

    /// Whether all of a task's results have been merged into the project at `top`.
    package static func hasMerged(_ task: String, into top: String) -> Bool {
        UploadCacheFolder()?.origins(for: "").knows(mergeFact(of: task, in: top)) == true
    }

    /// Warns if an ended task saw files that a parent had deleted without `--delete`, or lacked
    /// what a parent wrote in a data set or outside its home paths.
    package static func showLostChanges(
        for task: TaskView, sentAs spec: SpecView?, _ connection: Connection
    ) async {
        guard let spec, spec.atHome == true, task.state != .canceled else { return }
        for id in (spec.dependencies ?? []).map(\.task).distinct.suffix(ancestorsMax) {
            guard let step = try? await connection.task(id),
                step.spec?.resultFolder == spec.resultFolder
            else { continue }
            let name = step.name ?? ShortID.of(id)
            func line(_ cause: OutputRemark.Cause) -> String? {
                step.remarks.first { $0.cause == cause.rawValue }
                    .map { "earlier step \(name): \($0.message)" }
            }
            // `expand` has named the files of a step that had ended by then.
            if step.ended ?? "" > task.submitted,
                step.remarks.contains(where: { $0.cause == OutputMarks.unnamedCause })
            {
                Output.notice(
                    "this task lacked what the earlier step \(name) wrote in the home; \(cure(forUnnamedOf: id))"
                )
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
        let named = given.filter { $0.upload != nil || Self.passesFiles($0.condition) }
        guard !named.isEmpty else { return given }
        user = try? await api.connection.access().name
        let explicit = given.filter { $0.upload != nil }
        var implied = try await ancestry(of: named).filter { wanted in
            !explicit.contains { $0.task == wanted.task && ($0.upload == "" || $0 == wanted) }
        }
        // Skip the oldest ancestor tasks as long as their files are already downloaded. Once one
        // ancestor is needed, so are all later ones, or its files would overwrite theirs in the new
        // task.
        let all = implied + explicit
        let oldest = all.map(\.task).filter { !isMerged($0) }.min()
        let fetched = implied.filter { step in oldest.map { step.task < $0 } ?? true }
        let unfetched = implied.dropFirst(fetched.count)
        implied = []
        for step in unfetched where try await hasFiles(step) { implied.append(step) }
        let missed = await missedParts(of: fetched, before: implied + explicit)
        var uploads = explicit
        for step in missed + implied {
            uploads.insert(step, at: uploads.firstIndex { $0.task > step.task } ?? uploads.endIndex)
        }
        for upload in uploads.prefix(Self.ancestorsMax) {
            guard let edits = await hiddenEdits(by: upload) else { continue }
            guard isJob || explicit.contains(upload) else {
                throw ClientFailure(
                    run:
                        "the task would see \(edits); to use the step's, add --upload-from \(ShortID.of(upload.task))"
                )
            }
            notices.append("the task will see \(edits)")
        }
        await noteUnnamedFiles(of: all)
        if !isJob, let steps = implied.map(\.task).distinct.nonEmpty {
            let commands = steps.filter { !isMerged($0) }.map { "client cp \(ShortID.of($0)):" }
            notices.append(
                "the task starts from the files of \(steps.map(name).abridged); "
                    + (commands.count > 3 || commands.isEmpty
                        ? "'client cp' brings those here"
                        : "to have those here, run: \(commands.joined(separator: "; "))"))
        }
        let replaced = Set(
            (missed + implied).map { DependencyView(task: $0.task, condition: $0.condition) })
        return given.filter { $0.upload == nil && !replaced.contains($0) } + uploads
    }

    /// Warns of the local edits that the files of a retry's parents will hide.
    package mutating func noteHiddenEdits(under dependencies: [DependencyView]) async {
        for upload in dependencies.filter({ $0.upload != nil }).suffix(Self.ancestorsMax) {
            let parent = try? await api.connection.task(ifKept: upload.task)
            // A parent that has not completed is replaced by its own retry.
            guard parent?.state == .complete else { continue }
            known[upload.task] = .some(parent)
            if let edits = await hiddenEdits(by: upload) {
                notices.append("the task will see \(edits)")
            }
        }
    }

    /// `--upload-from` dependencies on the `named` tasks and their ancestors, oldest first.
    private mutating func ancestry(of named: [DependencyView]) async throws -> [DependencyView] {
        var wanted: Set<DependencyView> = []
        var due = Self.uploads(for: named)[...]
        let parents = Set(named.map(\.task))
        let countMax = min(parents.count, Self.parentsMax) + Self.ancestorsMax
        while let next = due.popFirst() {
            if known[next.task] == nil {
                guard known.count < countMax else {
                    // A step lists all steps whose files it took, so the oldest need no request.
                    if !isMerged(next.task) { wanted.insert(next) }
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
        let whole = Set(wanted.filter { $0.upload == "" }.map(\.task))
        return wanted.filter { $0.upload == "" || !whole.contains($0.task) }
            .sorted { ($0.task, $0.upload ?? "") < ($1.task, $1.upload ?? "") }
    }

    /// The dependencies that supply a task's input files.
    ///
    /// Each `--upload-from` dependency is kept. Any other parent that must have ended supplies all
    /// that it has stored.
    private static func uploads(for dependencies: [DependencyView]) -> [DependencyView] {
        let uploading = Set(dependencies.filter { $0.upload != nil }.map(\.task))
        return dependencies.compactMap {
            let condition = $0.condition == Dependency.Condition.success.name ? nil : $0.condition
            guard $0.upload != nil || passesFiles(condition) && !uploading.contains($0.task) else {
                return nil
            }
            return DependencyView(task: $0.task, condition: condition, upload: $0.upload ?? "")
        }
    }

    /// Whether a task that waits with this condition starts after its parent's end.
    private static func passesFiles(_ condition: String?) -> Bool {
        [nil, Dependency.Condition.any.name, Dependency.Condition.failure.name].contains(condition)
    }

    private func isStep(_ task: TaskView?) -> Bool {
        task?.spec?.files != nil && task?.submitter == user
            && task?.spec?.resultFolder == project.top
    }

    private func isMerged(_ id: String) -> Bool {
        origins.knows(Self.mergeFact(of: id, in: project.top))
    }

    /// Whether an ancestor task has or may yet produce files; throws if they are lost.
    private mutating func hasFiles(_ step: DependencyView) async throws -> Bool {
        let id = step.task
        guard let task = known[id] ?? nil else { return known[id] == nil }
        guard task.allOutputs.contains(where: { $0.lost == true }) else {
            guard task.state == .complete, task.array == nil,
                task.allOutputs.allSatisfy({ $0.files == nil && $0.error == nil })
            else { return true }
            return task.spec?.delete == true
                ? await files(of: step)?.deleted.isEmpty != true : false
        }
        guard isMerged(id) else {
            throw ClientFailure(
                run:
                    "the task would lack the files of \(name(of: id)): \(task.lossText); run that step again"
            )
        }
        return false
    }

    private func name(of id: String) -> String {
        (known[id] ?? nil)?.name.map { "\($0) (\(ShortID.of(id)))" } ?? "task \(ShortID.of(id))"
    }

    /// Returns dependencies that supply those files of fetched steps which the upload lacks, since
    /// they are ignored, unnamed in the home, deleted, or never came.
    ///
    /// It adds a notice about each step's files of which the task gets another version.
    private mutating func missedParts(of fetched: [DependencyView], before later: [DependencyView])
        async -> [DependencyView]
    {
        guard !fetched.isEmpty else { return [] }
        // Newest first, since only the last step that wrote or deleted a path counts.
        var (settled, parts, newer) = (Set<TreePath>(), [DependencyView](), [DependencyView]())
        for upload in later.suffix(Self.ancestorsMax) {
            guard let files = await files(of: upload) else { continue }
            settled.formUnion(files.deleted.union(files.written.keys))
        }
        var unchecked = fetched.dropLast(Self.ancestorsMax).map(\.task)
        for step in fetched.suffix(Self.ancestorsMax).reversed() {
            guard let files = await files(of: step) else {
                unchecked.append(step.task)
                continue
            }
            let own = files.written.filter { !$0.key.lies(inAnyOf: settled) }
            settled.formUnion(files.deleted.union(own.keys))
            if !own.isEmpty { newer.append(step) }
            guard let paths = missedPaths(among: own, of: step) else {
                // All of this step's files would hide those of the later ones.
                parts = newer
                continue
            }
            parts += paths.map {
                DependencyView(task: step.task, condition: step.condition, upload: "\($0)")
            }
        }
        if let steps = unchecked.distinct.map(name).nonEmpty {
            notices.append(
                "cannot check whether you still have the files of \(steps.abridged); the task gets yours as they are"
            )
        }
        return parts
    }

    /// The paths to take from a fetched step, or `nil` for all; names the files that then differ.
    private mutating func missedPaths(among files: [TreePath: StepFile], of step: DependencyView)
        -> [TreePath]?
    {
        let all = standings(of: files, from: step.task)
        // A journal or an index must not come back beside another version of its main file.
        var own = all.filter { path, standing in
            guard standing == .missing, let main = path.mainFile else { return true }
            return all[main] == .missing || !path.isJournal && all[main] ?? .same == .same
        }
        var taken = Set(plan.unsentTops(of: Array(own.keys)))
        let renamed = renamedFolders(
            above: own.filter { $1 != .same }.map(\.key), outside: taken, of: step.task)
        taken = taken.filter { !$0.lies(inAnyOf: renamed) }
        own = own.filter { !$0.key.lies(inAnyOf: renamed) }
        taken.formUnion(own.filter { $1 == .missing && !$0.lies(inAnyOf: taken) }.keys)
        if taken.count > Self.missedPathsMax {
            // Taking everything would hide the user's edits, so rather name what is missing.
            taken = Set(plan.unsentTops(of: own.filter { $1 == .same }.map(\.key)))
            guard taken.count <= Self.missedPathsMax else { return nil }
        }
        let phrases: KeyValuePairs<StepFile.Standing, String> = [
            .replaced: "a later run's", .reverted: "an earlier run's", .edited: "your own",
            .missing: "no or an older",
        ]
        let differing = own.filter { $1 != .same && !$0.lies(inAnyOf: taken) }
        for (standing, phrase) in phrases {
            let paths = differing.filter { $1 == standing }.map(\.key)
            guard let names = Self.names(paths) else { continue }
            let isOnly = differing.count == 1 && taken.isEmpty
            let source = step.task + (isOnly ? ":\(paths[0])" : "")
            notices.append(
                "the task will see \(phrase) \(names), and not the version from \(name(of: step.task)); to "
                    + "use that one, add --upload-from \(Shell.quoted(source))")
        }
        return taken.sorted()
    }

    /// Finds and names the run folders above `paths` whose download has got another name.
    private mutating func renamedFolders(
        above paths: [TreePath], outside unsent: Set<TreePath>, of step: String
    ) -> Set<TreePath> {
        let array = (known[step] ?? nil)?.array
        let run = array?.retryOf?.first ?? step
        let folders = Set(paths.flatMap { $0.parent.withFolders }).filter {
            !$0.lies(inAnyOf: unsent)
                && origins.knows(
                    RunFolders.renamingFact(
                        of: run, isSweep: array != nil, at: "\(project.top)/\($0)"))
        }
        let suffix = array == nil ? ".task-\(run.suffix(12))" : ".task-*"
        if let names = folders.sorted().map({ "\($0) as \($0)\(suffix)" }).nonEmpty {
            notices.append(
                "the task will see the run folders of \(name(of: step)) as you do: \(names.abridged)"
            )
        }
        return folders
    }

    /// The files that an ancestor task has written so far; `nil` if they cannot be listed.
    private mutating func files(of upload: DependencyView) async -> StepFiles? {
        if let files = listed[upload] { return files }
        guard let task = known[upload.task] ?? nil, let top = try? TreePath(upload.upload ?? "")
        else { return nil }
        let files = await StepFiles.read(task, below: top, api)
        listed[upload] = .some(files)
        return files
    }

    /// Compares a step's files with those in the project and in the home.
    private func standings(of files: [TreePath: StepFile], from step: String)
        -> [TreePath: StepFile.Standing]
    {
        let since = Lineage.submissionTime(of: step) ?? .min
        return files.reduce(into: [:]) {
            $0[$1.key] = $1.value.standing(at: localPath(of: $1.key), since: since, origins)
        }
    }

    private func localPath(of path: TreePath) -> [UInt8] {
        if let home, TreePath.taskHome.contains(path) {
            return Array(home.utf8) + path.bytes.dropFirst(TreePath.taskHome.bytes.count)
        }
        return TreePath.outside.contains(path)
            ? Array(path.bytes.dropFirst(TreePath.outside.bytes.count))
            : Array("\(project.top)/".utf8) + path.bytes
    }

    /// Describes the local edits since a step's submission that its outputs will hide, with the cure.
    private mutating func hiddenEdits(by upload: DependencyView) async -> String? {
        guard Lineage.submissionTime(of: upload.task) != nil,
            let files = await files(of: upload)
        else { return nil }
        let sent = UploadCacheFolder()?.origins(for: upload.task)
        let edited = standings(of: files.written, from: upload.task).filter {
            $1 == .edited && sent?.hasSentFile(at: localPath(of: $0)) != true
        }
        guard let names = Self.names(edited.map(\.key)) else { return nil }
        let cure =
            !isMerged(upload.task)
            ? "run 'client cp \(upload.task):', and then name that step with --after"
            : plan.unsentTops(of: edited.map(\.key)).isEmpty
                ? "fetch all earlier steps, and leave out --upload-from"
                : "send it with --upload or --home-path"
        return
            "the version from \(name(of: upload.task)), and not your later edit, of \(names); to "
            + "use yours, \(cure)"
    }

    /// Warns of files in the steps' homes that are no outputs, unless the upload has them.
    private mutating func noteUnnamedFiles(of steps: [DependencyView]) async {
        let sent = Set(plan.homePaths.compactMap(\.place))
        for step in steps.suffix(Self.ancestorsMax) {
            guard let files = await files(of: step) else { continue }
            let lacking = standings(of: files.unnamed, from: step.task).filter {
                $1 != .same || !$0.lies(inAnyOf: sent)
            }
            guard let names = Self.names(lacking.map(\.key)) else { continue }
            notices.append(
                "the task will not see \(names) from \(name(of: step.task)); \(Self.cure(forUnnamedOf: step.task))"
            )
        }
    }

    private static func cure(forUnnamedOf step: String) -> String {
        "to pass such files on, run: \(HomeNotices.command(for: step)); then name them with --home-path"
    }

    private static func names(_ paths: [TreePath]) -> String? {
        paths.sorted().prefix(shownMax).map { FileTreeError.quoted($0.shownFromHome) }.nonEmpty?
            .listed(of: paths.count)
    }
}

extension TreePath {
    /// Whether this path, or a folder above it, is among `paths`.
    fileprivate func lies(inAnyOf paths: Set<TreePath>) -> Bool {
        !paths.isEmpty && withFolders.contains(where: paths.contains)
    }

    /// This path, and the folders above it.
    fileprivate var withFolders: some Sequence<TreePath> {
        sequence(first: self) { $0.isRoot ? nil : $0.parent }
    }
}

extension SpecView {
    /// Whether a project's task started with files from parent tasks, besides its own upload.
    var hasSteps: Bool { atHome == true && dependencies?.contains { $0.upload != nil } == true }

    /// The IDs of the parents that passed a folder on to this task, or a part of it.
    func parents(supplying folder: TreePath) -> [String] {
        (dependencies ?? []).filter {
            guard let top = $0.upload.flatMap({ try? TreePath($0) }) else { return false }
            return top.contains(folder) || folder.contains(top)
        }.map(\.task)
    }

    /// The IDs of the parents that passed all their files on to this project task.
    var wholeParents: [String] {
        atHome == true ? (dependencies ?? []).filter { $0.upload == "" }.map(\.task) : []
    }
}
