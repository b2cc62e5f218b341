package import APIClient
import Console
package import ControlAPI
package import FileTrees
import Model

/// Brings the files of an attached task back when it has ended, or says where they are.
package struct FileReturn: Sendable {
    /// Where the files come from.
    package let api: BlobAPI
    /// Whether the files are copied; otherwise they are only mentioned.
    package let isWanted: Bool
    /// The `--download` patterns, which the node has applied already.
    package let patterns: [String]
    /// The upload cache of `folder`, if that was sent as the top of `/work`.
    package var cache: UploadCache?
    /// Where they go.
    package var folder = "."
    /// Whether signals are caught, which cannot be undone.
    var catchesSignals = true
    var records: @Sendable () -> UploadCacheFolder? = { UploadCacheFolder() }
    /// The downloads that were made while the task ran, if it is a desk.
    package var liveSync: LiveSyncFiles?
    /// Compares `folder` with the task's, if the files are copied.
    package var comparison: LocalComparison?

    /// The command that copies all files of a task to a folder.
    package static func command(for task: String, to folder: String = ".") -> String {
        "client cp \(task): \(folder)"
    }

    /// Does it, and reports all problems on standard error.
    ///
    /// - Returns: `nil` if all went well; otherwise the exit code for a task that succeeded.
    package func run(for task: TaskView) async -> Int32? {
        // A desk has named what an attempt left behind when that happened.
        let notices = liveSync == nil ? await stoppedAttempts(of: task) : []
        defer { for notice in notices { Output.error(notice) } }
        if task.ranks == nil, let error = task.outputs?.error {
            Output.notice(
                "the task's files were not stored: \(error)\(task.rescueText(to: folder))")
            return 125
        }
        if task.ranks == nil, let text = task.outputs?.kept?.mention(of: task.id) {
            Output.notice(text)
        }
        // An attempt that was lost has left no outputs but its checkpoint.
        let checkpoint = patterns.isEmpty && task.state != .complete ? task.checkpoint : nil
        var ranks = RankFiles(of: task)
        if ranks.trees[0] == nil, let checkpoint { ranks.replaceRankZero(by: checkpoint) }
        let hasFiles = isWanted || task.allOutputs.contains { $0.files != nil || $0.error != nil }
        let code: Int32? = hasFiles && ranks.reportLosses() ? 125 : nil
        let own = task.outputs?.files ?? checkpoint?.files
        let files = task.ranks == nil ? own : ranks.total
        let command = FileReturn.command(for: task.id, to: folder)
        if files == nil, task.started != nil, task.state != .lost, code == nil {
            report(unmatched: patterns)
        }
        guard isWanted else {
            guard let files else { return code }
            Output.notice(
                "the task wrote files (\(UsageText.bytes(files.sizeBytes))); to get "
                    + "them, run: \(command)")
            return code
        }
        do {
            let marks = task.outputs?.files == nil ? checkpoint?.marks : nil
            try await reporting(code: 125) {
                if task.ranks != nil {
                    try await download(ranks, of: task)
                } else if let files {
                    try await download(files.tree(), omitting: marks ?? PathOmission(), of: task)
                }
                if task.ranks == nil, task.outputs?.files == nil {
                    try await comparison?.add(marksOf: task.outputs, api)
                }
                if code == nil { try comparison?.finish() }
            }
            return code
        } catch {
            let failure = ClientFailure(error, code: 125)
            Output.notice(
                "the task's files did not all come back: \(failure.message); to try "
                    + "again, run: \(command)")
            return failure.code
        }
    }

    /// The view that ends a log lacks the outputs of earlier attempts, so the task is asked for.
    private func stoppedAttempts(of task: TaskView) async -> [String] {
        guard task.checkpoint != nil, task.attempts.count > 1 else { return [] }
        let whole = try? await api.connection.task(task.id)
        return await StoppedAttempts(api: api, task: whole ?? task).notices()
    }

    private func download(_ tree: FileTree, omitting omission: PathOmission, of task: TaskView)
        async throws
    {
        let download = TreeDownload(
            api: api, tree: tree.digest, task: task, cache: cache, records: records,
            liveSync: liveSync,
            patterns: patterns, comparison: comparison)
        if catchesSignals { download.interruption.begin() }
        try await download.read { manifest, source in
            let selection = try FileSelection(
                .all(patterns: patterns), in: manifest, from: source, omitting: omission)
            if selection.omitsGit { Output.error(LocalMerge.gitMessage(for: task.id)) }
            if selection.entryCount > 0 {
                try download.merge(selection, from: source, into: folder)
            } else {
                comparison?.comparison.add(try LocalComparison.marks(of: task.outputs, api))
            }
            guard !patterns.isEmpty else { return }
            report(unmatched: try DownloadGlobs(patterns).unmatched(in: manifest, from: source))
        }
        await FetchedResults.report(tree.digest, of: task.id, api.connection)
    }

    private func download(_ ranks: RankFiles, of task: TaskView) async throws {
        let download = ArrayDownload(
            .all(patterns: patterns), of: task.id, into: folder, api, cache: cache)
        (download.comparison, download.isAttached) = (comparison, true)
        var ranks = ranks
        try await ranks.takeMergedFolders(of: task, api)
        if catchesSignals { download.interruption.begin() }
        try await ranks.merge(with: download)
        guard download.failureCount == 0 else {
            throw ClientFailure("those of some ranks are missing", code: 125)
        }
        if ranks.causes.isEmpty, ranks.total != nil { report(unmatched: download.unmatched) }
    }

    /// Says that these patterns matched nothing.
    package func report(unmatched patterns: [String]) {
        for pattern in patterns {
            Output.notice("--download \(Shell.quoted(pattern)) matched no file in /work")
        }
    }
}
