import Foundation
package import APIClient
import Console
import ControlAPI
import FileTrees
import Model
import Synchronization

/// Copies files of a task, an array or ranks to this machine, as `client cp` does.
package struct TaskCopy {
    /// Whether local files that have changed are replaced.
    package var force = false
    /// The checkpoint to copy from.
    package var from: String?
    /// If set, files are copied only from this attempt, and only from this rank.
    package var attempt, rank: Int?
    /// `follows` copies files while the task runs (`--follow`); `isInputs` copies the task's inputs
    /// (`--inputs`).
    package var (follows, isInputs) = (false, false)
    /// Whether the destination gets a separate subfolder for each array member, or for a task that
    /// is not an array.
    package var isApart = false
    /// Whether other tasks are copied to the same destination.
    package var isOneOfSeveral = false
    /// The user's home, if the files of the task's home go to their places in it.
    private var wholeHome: UserHome?
    private let path: String
    private var name, destination: String
    private let api: BlobAPI

    /// Prepares a copy; an empty `path` selects all outputs, and the destination `-` means standard
    /// output.
    package init(of name: String, path: String = "", to destination: String, _ node: Connection) {
        (self.name, self.path, self.destination, api) = (name, path, destination, BlobAPI(node))
    }

    /// Prepares to copy a task's files to where an attached run would have put them.
    package init(of name: String, path: String, _ node: Connection) async throws {
        let task = try await node.findTask(name)
        let here = LocalPath(".").resolved ?? "/"
        var top = "."
        if let sent = task.spec?.resultFolder, sent != here {
            // Check the submitter's folder before using it: it may be on another machine.
            guard LocalPath(sent).type == S_IFDIR, try await node.access().name == task.submitter,
                try UploadCacheFolder()?.origins(for: task.id).knowsUpload == true
                    || Project.find()?.top == sent
            else {
                throw ClientFailure(
                    "task \(task.id) was sent from \(sent) by another user or machine, or that folder is gone; "
                        + "name a destination, as in: client cp \(Shell.quoted("\(name):\(path)")) ."
                )
            }
            top = here.lies(in: sent) ? LocalPath(sent).way(from: here) : sent
            if top == sent, (try? TreePath(path)) != .taskHome {
                Output.notice("copying to \(sent), from where the task was sent")
            }
        }
        let whole = try TreePath(path)
        if whole == .taskHome, let home = UserHome(LocalUser.current.variables) {
            self.init(of: task.id, path: path, to: top, node)
            wholeHome = home
            return
        }
        guard !whole.isBeyondProject else {
            throw ClientFailure(
                "cp: name a destination for a path outside the project, or copy all results with: client cp \(task.id):"
            )
        }
        guard !"\(whole)".lies(in: ".git") else {
            throw ClientFailure("cp: the task's .git would replace yours; name a destination")
        }
        let start = DownloadGlobs.literalStart(of: whole)
        let folder = start == whole && !path.hasSuffix("/.") ? whole.parent : start
        let origins = UploadCacheFolder()?.origins(for: task.id) ?? FileOrigins()
        if let link = NamedLinks.foreignLink(toward: folder, in: top, origins) {
            throw ClientFailure(
                "cp: the link \(LocalPath(link).way(from: here)) leaves the folder, and a task has "
                    + "made it or had its own copy; name a destination, as in: client cp "
                    + "\(Shell.quoted("\(name):\(path)")) .")
        }
        if whole.isRoot, let apart = task.spec?.apartFolder,
            NamedLinks.foreignLink(toward: apart, in: top, origins) == nil
        {
            self.init(of: task.id, to: "\(top)/\(apart)", node)
            isApart = true
            return
        }
        self.init(of: task.id, path: path, to: folder.isRoot ? top : "\(top)/\(folder)/", node)
    }

    /// Converts a local path to its path among a task's files.
    package static func place(of path: String) -> String {
        if path.isAbsolutePath, let place = try? Project.find()?.place(of: path), place != path {
            return place
        }
        return UserHome(ProcessInfo.processInfo.environment)?.name(of: path == "~" ? "~/" : path)
            .map {
                "\(TreePath.taskHome)/\($0)"
            }
            ?? (path.isAbsolutePath && !path.lies(in: TaskFiles.directory)
                ? "\(TreePath.outside)\(path)" : path)
    }

    /// Copies the files, and reports which local files were kept and what was skipped.
    @discardableResult
    package func run() async throws -> DownloadOutcome {
        let task = try await api.connection.findTask(name)
        if task.spec == nil, let submitter = task.submitter {
            throw ClientFailure(
                "task \(task.id) belongs to \(submitter), and the role user may copy only its "
                    + "own files; ask the owner or an administrator")
        }
        try task.check(rank: rank)
        if isApart, task.array == nil && task.member == nil || isOneOfSeveral || isInputs {
            var own = self
            own.name = task.id
            own.destination = try MemberFolders.path(of: task, in: destination)
            (own.isApart, own.isOneOfSeveral) = (task.array != nil && !isInputs, false)
            return try await own.run()
        }
        if destination != "-" {
            let name = path.hasSuffix("/.") ? nil : LocalPath(path).names.last
            NamedLinks.add(on: "\(destination)/\(name ?? "")")
        }
        let isFollowing = follows && !task.isTerminal && task.spec?.files != nil
        let isLatest = destination != "-" && from == nil && attempt == nil && !isInputs
        guard isFollowing else {
            return try await copy(task, resumes: isLatest && (follows || task.isTerminal))
        }
        let session = DownloadSession(
            plan(for: task, hasEnded: true), of: task, rounds: FollowedFiles(), resumes: isLatest)
        try await Follower(of: task, in: session, takesEnded: true, api).followUntilSignal()
        var waiter = TaskWaiter(of: [task], api.connection)
        let ended = try await api.connection.task(try await waiter.end(of: task.id).id)
        if ended.state != .complete { Output.notice("task \(task.id) has ended as \(ended.state)") }
        return try await copy(ended, in: session)
    }

    private func plan(for task: TaskView, hasEnded: Bool) -> DownloadPlan {
        var plan = DownloadPlan(
            path: destination, request: .init(path), isApart: isApart, home: homeTargets(of: task),
            force: force, needsAll: true)
        if hasEnded, from == nil, attempt == nil, rank == nil, !isApart, !isInputs {
            plan.compared =
                path.isEmpty
                ? .init(copying: task, to: destination)
                : .init(copying: path, of: task, to: destination)
        }
        return plan
    }

    /// Copies the files in a follower's session, or in a new one, which `resumes` that of a dead follower.
    private func copy(_ task: TaskView, in following: DownloadSession? = nil, resumes: Bool = false)
        async throws -> DownloadOutcome
    {
        if from == nil, attempt == nil, !isInputs, let number = task.results?.completeAttempt {
            Output.notice(
                "task \(task.id) ended as \(task.state), but attempt \(number) had completed; "
                    + "copying the files of that attempt")
            var complete = self
            complete.attempt = number
            return try await complete.copy(task, in: following, resumes: resumes)
        }
        var (notices, isWrong) = ([String](), false)
        if from == nil, attempt == nil, destination != "-", !isInputs,
            try task.checkpoint(holding: path) == nil
        {
            let start = DownloadGlobs.literalStart(of: try TreePath(path))
            (notices, isWrong) = await StoppedAttempts(api: api, task: task, path: start).notices()
        }
        if isInputs, path.isEmpty, let spec = task.spec {
            DataPaths.omissions(fromInputsOf: spec).forEach(Output.notice)
        } else if path.isEmpty {
            let causes = [OutputRemark.Cause.dataChanges, .dataCopies].map(\.rawValue)
            for remark in task.remarks where causes.contains(remark.cause) {
                Output.notice(remark.message)
            }
        }
        // Print the notices even on failure: the path may exist only in an earlier attempt.
        defer { for notice in notices { Output.error(notice) } }
        let choice = TaskResults.Choice(
            path: path, checkpoint: from, attempt: attempt, rank: rank, isInputs: isInputs,
            takesUnnamed: following == nil && path.lies(in: TaskFiles.homeFolder))
        let results = try await TaskResults(of: task, choice, api)
        do {
            guard destination == "-" else {
                var shown = results.task
                if isInputs { shown.array = nil }
                let session =
                    following
                    ?? DownloadSession(
                        plan(for: shown, hasEnded: shown.isTerminal), of: shown, resumes: resumes)
                var outcome = try await copy(results, of: shown, in: session)
                outcome.isWrong = outcome.isWrong || isWrong
                return outcome
            }
            try await FilePrinter(
                path: path, tops: task.spec?.localPaths ?? [], reader: PartReader(api)
            ).print(from: results)
            return DownloadOutcome()
        } catch let error as ServerError where error.code == .notFound {
            guard !isInputs else {
                throw ClientFailure(
                    "no reachable node has the files that were sent with task \(task.id); nodes remove "
                        + "them first when they need room")
            }
            guard let cause = task.results?.absence, attempt == nil else { throw error }
            throw ClientFailure("task \(task.id) no longer has those files: \(cause)")
        }
    }

    /// Where files from the task's home go.
    ///
    /// They go to the local home only when all results are copied into the task's own project,
    /// or when the user asks for the whole home.
    private func homeTargets(of task: TaskView) -> HomeTargets? {
        let recorded = HomeRecord(of: task)
        if let wholeHome {
            return HomeTargets(paths: recorded.paths, wholeHome: wholeHome, isAsked: true)
        }
        guard path.isEmpty else { return nil }
        guard !isApart, !isInputs, LocalPath(destination).resolved == task.spec?.resultFolder else {
            return HomeTargets(paths: [], staysInside: true)
        }
        return HomeTargets(recorded)
    }

    private func copy(_ results: TaskResults, of task: TaskView, in session: DownloadSession)
        async throws -> DownloadOutcome
    {
        if isApart, task.spec?.array?.chunk ?? 1 > 1 {
            Output.notice("the members of a chunk share their files, so each chunk gets one folder")
        }
        let download = Download(of: task, in: session, api)
        download.reader.interruption.begin()
        let bar = LiveLine()
        if let total = results.retry?.chunks.count ?? task.array?.chunks {
            bar.start { columns in
                let done = download.doneCount.load(ordering: .relaxed)
                return ProgressLine.text(
                    label: "downloading", fraction: Double(done) / Double(max(total, 1)),
                    figures: "\(done) of \(total) chunks", figuresColumns: 26, columns: columns)
            }
        }
        defer { bar.finish() }
        let outcome = try await download.finishing {
            try await results.forEachBatch(download.merge)
        }
        if task.array != nil, let text = task.unreportedText { throw ClientFailure(text) }
        guard !outcome.isIncomplete, results.retry?.isIncomplete != true else {
            throw ClientExit(1)
        }
        guard
            outcome.copiedCount > 0
                || path.isEmpty
                    && (session.comparison?.comparison.hasDeletions == true
                        || session.rounds != nil)
        else {
            if session.notices.home.hasNamedUncopied { throw ClientExit(outcome.isWrong ? 125 : 1) }
            throw results.absence
        }
        try download.compare()
        if task.array != nil, !task.isTerminal {
            Output.notice("the array has not ended; copied the files of the chunks that have")
        }
        return outcome
    }
}

extension SpecView {
    /// The folder on the submitter's machine that corresponds to `/work`.
    package var resultFolder: String? { localPaths?.first ?? localFolder }

    /// The folder that the run named with `--apart`, if it lies in `resultFolder`.
    fileprivate var apartFolder: TreePath? {
        let typed = (localOptions ?? []).prefix { $0 != "--" }.drop { $0 != "--apart" }.dropFirst()
            .first
        guard let typed, let top = resultFolder,
            case let path = HomePathFinder.joining(typed, to: localFolder ?? top),
            path.lies(in: top), !LocalPath(path).names.contains(".git")
        else { return nil }
        return try? TreePath(LocalPath(path).below(top))
    }
}
