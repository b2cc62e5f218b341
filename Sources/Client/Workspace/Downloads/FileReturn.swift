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
    /// The `--download` patterns, which the node has applied already.
    let patterns: [String]
    var destination: Download.Destination
    /// Whether the download installs signal handlers, which stay until the process exits.
    var catchesSignals = true

    /// The command that copies all files of a task to a folder.
    package static func command(for task: String, to folder: String = ".") -> String {
        "client cp \(task): \(folder)"
    }

    /// The `client cp` command that does this download later.
    package func command(for task: String) -> String {
        destination.isApart
            ? "client cp --apart \(Shell.quoted(destination.path)) \(task):"
            : Self.command(for: task, to: destination.path)
    }

    /// Creates the follower for `--follow`, which shares its state with the final download.
    package mutating func follower(of task: TaskView) -> Follower {
        Follower("", patterns: patterns, of: task, takesEnded: false, into: &destination, api)
    }

    /// Starts the download of a task or an array.
    package func download(of task: TaskView) -> Download {
        Download(.all(patterns: patterns), of: task, into: destination, api)
    }

    /// Downloads a task's files or says how to get them, and reports problems on standard error.
    ///
    /// - Returns: `nil` on success; otherwise the exit code to use if the task succeeded.
    package func run(for task: TaskView) async -> Int32? {
        // With live sync, each stopped attempt's leftover files were already reported.
        let notices = destination.rounds is LiveSyncFiles ? [] : await stoppedAttempts(of: task)
        defer { for notice in notices { Output.error(notice) } }
        if task.ranks == nil, let error = task.outputs?.error {
            Output.notice(
                "the task's files were not stored: \(error)\(task.rescueText(to: destination.path))"
            )
            return 125
        }
        if task.ranks == nil { Output.notice(task.outputs?.kept?.mention(of: task.id)) }
        do {
            return try await reporting(code: 125) { try await bring(task) } ? nil : 125
        } catch {
            let failure = ClientFailure(error, code: 125)
            Output.notice(
                "the task's files did not all come back: \(failure.message); to try "
                    + "again, run: \(command(for: task.id))")
            return failure.code
        }
    }

    /// Reports unmatched `--download` patterns, and how the local folder differs from the task's.
    ///
    /// Call it only if no part of the results is missing.
    package func conclude(unmatched patterns: [String]) throws {
        for pattern in patterns {
            Output.notice("--download \(Shell.quoted(pattern)) matched no file in /work")
        }
        try destination.comparison?.finish()
    }

    /// Downloads the task's results; returns `false` if any part is missing.
    private func bring(_ task: TaskView) async throws -> Bool {
        var parts = try await TaskResults(of: task, .init(runPatterns: patterns), api).parts
        // The run has reported its checkpoints already.
        for index in parts.indices { parts[index].notice = nil }
        let hasRun = parts.total != nil || task.started != nil && task.state != .lost
        guard isWanted else {
            let hasFiles = task.allOutputs.contains { $0.files != nil || $0.error != nil }
            let losses = hasFiles ? parts.losses : []
            for loss in losses { Output.notice(loss) }
            if let total = parts.total {
                Output.notice(
                    "the task wrote files (\(UsageText.bytes(total.sizeBytes))); to get them, "
                        + "run: \(command(for: task.id))")
            } else if hasRun, losses.isEmpty {
                try conclude(unmatched: patterns)
            }
            return losses.isEmpty
        }
        let download = download(of: task)
        if catchesSignals, parts.total != nil { download.reader.interruption.begin() }
        try await download.finishing { try await download.merge(parts) }
        if download.hasFailed { throw ClientFailure("those of some ranks are missing", code: 125) }
        if !download.isIncomplete { try conclude(unmatched: hasRun ? download.unmatched : []) }
        return !download.isIncomplete
    }

    /// Notices about stopped attempts; refetches the task, since the log's `TaskView` omits them.
    private func stoppedAttempts(of task: TaskView) async -> [String] {
        guard task.checkpoint != nil, task.attempts.count > 1 else { return [] }
        let whole = try? await api.connection.task(task.id)
        return await StoppedAttempts(api: api, task: whole ?? task).notices()
    }
}
