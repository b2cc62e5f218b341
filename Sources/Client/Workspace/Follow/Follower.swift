import APIClient
import Console
import ControlAPI
import Glibc
import Model

/// Periodically downloads the files of a running task or array, until it ends.
package struct Follower: Sendable {
    private let task: TaskView
    private let path: String
    private let download: Download
    /// Whether each chunk is downloaded when it ends, instead of after the whole array has ended.
    private let takesEnded: Bool
    private var connection: Connection { download.reader.api.connection }

    /// The range of seconds between downloads; the pause grows by 1 s for every 30 s of following.
    private static let pauses = 1...10
    /// How many parts' manifests are fetched together.
    private static let batchCount = 256
    private static let signalPause: Duration = .milliseconds(100)

    /// Prepares to follow the files that a session's plan asks for.
    init(of task: TaskView, in session: DownloadSession, takesEnded: Bool, _ api: BlobAPI) {
        (self.task, path, self.takesEnded) = (task, session.plan.request.path, takesEnded)
        download = Download(of: task, in: session, BlobAPI(api.connection.following([task])))
    }

    /// Downloads until the task ends or the call is canceled; returns only after all writes finish.
    package func follow() async {
        let begin = ContinuousClock.now
        var (merged, isFailing): ([Int: TreeView?], Bool) = ([:], false)
        var feed = ChunkFeed(of: task.id, connection)
        while !Task.isCancelled {
            let age = Int((ContinuousClock.now - begin).components.seconds)
            let pause = min(Self.pauses.lowerBound + age / 30, Self.pauses.upperBound)
            do {
                let view = try await connection.task(
                    task.id, waiting: pause, timeout: .seconds(30 + pause))
                guard !view.isTerminal else { return }
                let running = try await RunningWriters(of: view, path: path, connection).parts()
                try await merge(running.filter { $0.loss == nil }, &merged)
                if takesEnded, view.array != nil {
                    try await feed.readEnded { chunks in
                        let parts = chunks.map { ResultPart($0, of: task.id) }
                        try await merge(parts.filter { $0.files != nil }, &merged)
                    }
                }
                if let loss = running.compactMap(\.loss).first { throw ClientFailure(loss) }
                isFailing = false
            } catch {
                guard !Task.isCancelled, await !isOver() else { return }
                let message = ClientFailure(error).message
                if !isFailing {
                    Output.notice("cannot follow the files just now: \(message); retrying")
                }
                isFailing = true
                try? await Task.sleep(for: .seconds(pause))
            }
        }
    }

    /// Follows until the task ends.
    ///
    /// - Throws: `ClientFailure` after Ctrl-C, which leaves the task running.
    func followUntilSignal() async throws {
        let interruption = download.reader.interruption
        interruption.begin()
        await withTaskGroup(of: Void.self) { group in
            group.addTask { await follow() }
            group.addTask {
                while interruption.signal == nil,
                    (try? await Task.sleep(for: Self.signalPause)) != nil
                {}
            }
            await group.next()
            group.cancelAll()
        }
        guard let signal = interruption.signal else { return }
        throw ClientFailure(
            "stopped following; the task goes on, and a later 'client cp' brings its files up to date",
            code: 128 + signal)
    }

    /// Whether the task has ended or was collected, which would explain a failed download.
    private func isOver() async -> Bool {
        do { return try await connection.task(ifKept: task.id)?.isTerminal != false } catch {
            return false
        }
    }

    /// Merges the parts that have changed; `merged` holds each rank's or chunk's last merged tree.
    private func merge(_ parts: [ResultPart], _ merged: inout [Int: TreeView?]) async throws {
        var due = parts.filter { merged[$0.writerKey] != .some($0.files) }[...]
        while let batch = Array(due.prefix(Self.batchCount)).nonEmpty {
            due.removeFirst(batch.count)
            try await withTaskCancellationHandler {
                try await download.mergeRound(batch)
            } onCancel: {
                download.reader.interruption.note(SIGINT)
            }
            for part in batch { merged[part.writerKey] = .some(part.files) }
        }
    }
}
