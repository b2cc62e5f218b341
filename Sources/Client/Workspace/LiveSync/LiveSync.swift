import APIClient
import Console
package import ControlAPI
import FileTrees
import Glibc
import Model

/// Copies the files of an interactive task to this machine while it runs.
///
/// The task's node stores them as its checkpoint, and each new checkpoint is downloaded.
package struct LiveSync: Sendable {
    /// The pause between two polls of the task.
    private static let pause: Duration = .seconds(2)
    /// The extra pause after a failed download.
    private static let backoff: Duration = .seconds(10)

    private let files: LiveSyncFiles
    private let session: DownloadSession
    /// The final download, which shares the session of live sync.
    package private(set) var ending: FileReturn
    private var api: BlobAPI { ending.api }

    init(of task: TaskView, ending: FileReturn) {
        files = LiveSyncFiles(of: task, patterns: ending.plan.request.patterns)
        (session, self.ending) = (DownloadSession(ending.plan, of: task, rounds: files), ending)
        self.ending.session = session
    }

    /// Downloads until it is canceled, and returns only when nothing is being written any more.
    package func follow(_ task: String) async {
        while (try? await Task.sleep(for: Self.pause)) != nil {
            guard
                let view = try? await api.connection.task(task), !view.isTerminal
            else { continue }
            guard let failure = await update(to: view), !Task.isCancelled else { continue }
            if files.noteFailure() {
                Output.notice(
                    "the files that the task has saved did not all come back: "
                        + "\(failure.message); retrying")
            }
            try? await Task.sleep(for: Self.backoff)
        }
    }

    /// Syncs an ended task's remaining changes, such as file removals, which downloading its
    /// outputs would not apply.
    ///
    /// - Returns: `nil` on success; otherwise the exit code to use if the task succeeded.
    package func finish(_ ended: TaskView) async -> Int32? {
        // The last attempt may have started and ended between two polls.
        if ended.attempts.count > 1, let whole = try? await api.connection.task(ended.id) {
            await StoppedAttempts(api: api, task: whole).unfinished().forEach(files.tell)
        }
        let hasOutputs = ended.outputs?.files != nil
        guard let failure = await update(to: ended, onlyWithdraws: hasOutputs) else { return nil }
        let what =
            hasOutputs
            ? "files that the task has removed may still be here"
            : "the files that the task has saved did not all come back"
        Output.notice("\(what): \(failure.message)")
        return hasOutputs ? nil : failure.code
    }

    /// Downloads the task's newest checkpoint, unless it is already merged.
    func update(to task: TaskView, onlyWithdraws: Bool = false) async -> ClientFailure? {
        files.heedAttempts(of: task, in: session)
        guard let newest = task.checkpoint, files.lacks(newest),
            !(onlyWithdraws && session.journal.openWriters.isEmpty)
        else { return nil }
        let download = Download(of: task, in: session, api)
        let part = ResultPart(writer: .task, files: newest.files, isRound: true)
        let reader = download.reader
        do {
            _ = try await reporting(code: 125) {
                try await withTaskCancellationHandler {
                    try await download.finishing {
                        if !onlyWithdraws { try await download.merge([part]) }
                        try await reader.read(part) { [files, session] manifest, source in
                            try files.withdraw(missingFrom: manifest, source, reader, in: session)
                            if !onlyWithdraws {
                                try files.noteMerged(newest, of: task, manifest, source)
                            }
                        }
                    }
                } onCancel: {
                    reader.interruption.note(SIGINT)
                }
            }
            return nil
        } catch {
            return ClientFailure(error, code: 125)
        }
    }
}
