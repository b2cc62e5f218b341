package import APIClient
import Console
package import ControlAPI
import Model

/// Brings the files of an attached task back when it has ended, or says where they are.
package struct FileReturn: Sendable {
    /// The node that the files come from.
    package let api: BlobAPI
    /// Whether the files are downloaded; otherwise a notice only says where they are.
    package let isWanted: Bool
    let plan: DownloadPlan
    /// Whether a pattern of `--download` that matches nothing fails the run.
    var needsMatches = false
    /// The session that `--follow` or live sync has begun.
    var session: DownloadSession?
    /// Whether the download installs signal handlers, which stay until the process exits.
    var catchesSignals = true

    /// The command that copies all files of a task to a folder.
    package static func command(for task: String, to folder: String = ".") -> String {
        "client cp \(task): \(folder)"
    }

    /// The `client cp` command that does this download later.
    package func command(for task: String) -> String {
        plan.isApart
            ? "client cp --apart \(Shell.quoted(plan.path)) \(task):"
            : Self.command(for: task, to: plan.path)
    }

    /// Creates the follower for `--follow`, which shares its session with the final download.
    package mutating func follower(of task: TaskView) -> Follower {
        let following = DownloadSession(plan, of: task, rounds: FollowedFiles())
        session = following
        return Follower(of: task, in: following, takesEnded: false, api)
    }

    /// Starts the download of a task or an array; `nil` if its files stay in the cluster.
    package func download(of task: TaskView) -> Download? {
        guard isWanted || plan.onlyAdds else { return nil }
        return Download(of: task, in: session ?? DownloadSession(plan, of: task), api)
    }

    /// Downloads a task's files or says how to get them, and reports problems on standard error.
    ///
    /// - Returns: `nil` on success; otherwise the exit code to use if the task succeeded.
    package func run(for task: TaskView) async -> Int32? {
        // With live sync, each stopped attempt's leftover files were already reported.
        let (notices, isWrong) =
            session?.rounds is LiveSyncFiles ? ([], false) : await stoppedAttempts(of: task)
        defer { for notice in notices { Output.error(notice) } }
        if task.ranks == nil, let error = task.outputs?.error {
            Output.notice(
                "the task's files were not stored: \(error)\(task.rescueText(to: plan.path))"
            )
            return 125
        }
        if task.ranks == nil { Output.notice(task.outputs?.kept?.mention(of: task.id)) }
        do {
            return try await reporting(code: 125) { try await bring(task) } && !isWrong ? nil : 125
        } catch {
            let failure = ClientFailure(error, code: 125)
            Output.notice(
                "the task's files did not all come back: \(failure.message); to try "
                    + "again, run: \(command(for: task.id))")
            return failure.code
        }
    }

    /// Reports unmatched `--download` patterns; returns whether the run may still succeed.
    package func report(unmatched patterns: [String]) -> Bool {
        for pattern in patterns {
            Output.notice("--download \(Shell.quoted(pattern)) matched no file in /work")
        }
        return patterns.isEmpty || !needsMatches
    }

    /// Downloads the task's results; returns `false` if any is missing or out of place.
    private func bring(_ task: TaskView) async throws -> Bool {
        let patterns = plan.request.patterns
        var parts = try await TaskResults(of: task, .init(runPatterns: patterns), api).parts
        // The run has reported its checkpoints already.
        for index in parts.indices { parts[index].notice = nil }
        let hasRun = parts.total != nil || task.started != nil && task.state != .lost
        guard isWanted || parts.total != nil, let download = download(of: task) else {
            let hasFiles = task.allOutputs.contains { $0.files != nil || $0.error != nil }
            let losses = hasFiles ? parts.losses : []
            for loss in losses { Output.notice(loss) }
            if let total = parts.total {
                Output.notice(
                    "the task wrote files (\(UsageText.bytes(total.sizeBytes))); to get them, "
                        + "run: \(command(for: task.id))")
            } else if hasRun, losses.isEmpty {
                return report(unmatched: patterns)
            }
            return losses.isEmpty
        }
        if catchesSignals, parts.total != nil { download.reader.interruption.begin() }
        let outcome = try await download.finishing { try await download.merge(parts) }
        if outcome.hasFailed { throw ClientFailure("those of some ranks are missing", code: 125) }
        guard !outcome.isIncomplete else { return false }
        // The node has named the patterns for which it has failed the task.
        let isMatched =
            !hasRun || task.outputs?.has(.unmatched) == true || report(unmatched: outcome.unmatched)
        try download.compare()
        return isMatched && !outcome.isWrong
    }

    /// Notices about stopped attempts; refetches the task, since the log's `TaskView` omits them.
    private func stoppedAttempts(of task: TaskView) async -> (lines: [String], isWrong: Bool) {
        guard task.checkpoint != nil, task.attempts.count > 1 else { return ([], false) }
        let whole = try? await api.connection.task(task.id)
        return await StoppedAttempts(api: api, task: whole ?? task).notices()
    }
}
