package import APIClient
import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem

/// Keeps a running task of `--sync` and its folder on this machine alike.
///
/// Calls must not overlap. Source: decision 136.
package final class EditSync: @unchecked Sendable {
    /// Runs an `EditReceiver` in the task, on the bytes that `input` returns until it returns none.
    typealias Transport =
        @Sendable (_ input: @escaping @Sendable () -> [UInt8]) async throws -> [UInt8]

    var transport: Transport
    private let id: String
    private let api: BlobAPI
    private let record: SyncRecord
    private let user = LocalUser.current
    private var notices = EditNotices()
    /// The state of this command's fetches from one attempt, which `undo` takes back together.
    private var files: (attempt: Int, session: DownloadSession)?
    private let rules = SyncedFiles()

    /// The shortest pause between two looks at the folder; looking takes at most a twentieth of the time.
    private static let pauseMin: Duration = .milliseconds(200)
    private static let pausePerLookTime = 19
    /// The pause between two looks at the task, and before an edit that has failed is sent again.
    private static let taskPause: Duration = .seconds(2)

    /// Prepares to sync; `nil` unless this machine has submitted the task with `--sync`.
    package init?(of id: String, _ connection: Connection) {
        guard let record = SyncRecords.record(of: id) else { return nil }
        (self.id, self.record, api) = (id, record, BlobAPI(connection))
        transport = { input in
            try await connection.pinned().exec(
                [TaskClient.program, EditReceiver.argument], in: id, input: input)
        }
    }

    /// Sends the edits that the task lacks, as `exec` does first; names what it cannot send.
    ///
    /// - Throws: If the task runs, and the edits may not have reached it.
    package func send() async throws {
        let task = try await api.connection.task(id)
        guard task.state == .running else { return }
        notices.noteUnsynced(of: task, record)
        try await send(try await look().scan, to: task)
    }

    /// Brings what the task has changed, as `exec` does last.
    package func fetch() async throws {
        let task = try await api.connection.task(id)
        guard task.state == .running else { return }
        if task.attempt != record.attempt { try await exchange(try await look().scan, with: task) }
        try await fetch(task, settledBy: nil)
        // The task may have gone back to an earlier edit.
        try await send(try await look().scan, to: task)
    }

    /// Sends each edit, and fetches what the task has saved, until it is canceled.
    package func follow() async {
        var (pause, nextLook) = (Self.pauseMin, ContinuousClock.now + Self.taskPause)
        var (tried, checkpoint) = ([TreePath: FileStatus?](), TreeView?.none)
        var task: TaskView?
        while (try? await Task.sleep(for: pause)) != nil {
            do {
                let (scan, changes, time) = try await look()
                pause = max(Self.pauseMin, time * Self.pausePerLookTime)
                let edits = Dictionary(uniqueKeysWithValues: changes.map { ($0, scan[$0]) })
                guard nextLook <= .now || !edits.isEmpty && edits != tried else { continue }
                (tried, nextLook) = (edits, .now + Self.taskPause)
                task = try await api.connection.task(id)
                guard let task, task.state == .running else { continue }
                notices.noteUnsynced(of: task, record)
                try await send(scan, to: task)
                guard let newest = task.checkpoint?.files, newest != checkpoint else { continue }
                try await fetch(task, settledBy: newest)
                checkpoint = newest
            } catch {
                // A task that starts, moves or ends has no container for a moment.
                let now = try? await api.connection.task(id)
                guard !Task.isCancelled, now?.state == .running, now?.attempt == task?.attempt,
                    (error as? ServerError)?.code != .conflict
                else { continue }
                notices.note(failure: ClientFailure(error).message)
                notices.take().forEach(user.say)
            }
        }
    }

    /// Runs `body` while it follows the task.
    package func follow<Value>(during body: () async throws -> Value) async throws -> Value {
        let following = Task { await follow() }
        var result: Result<Value, any Error>
        do { result = .success(try await body()) } catch { result = .failure(error) }
        following.cancel()
        await following.value
        return try result.get()
    }

    private func look() async throws -> (
        scan: [TreePath: FileStatus], changes: [TreePath], time: Duration
    ) {
        try await onThread { [self] in
            let start = ContinuousClock.now
            record.refresh()
            let scan = try record.folder.scan()
            return (scan, record.changes(in: scan), .now - start)
        }
    }

    private func send(_ scan: [TreePath: FileStatus], to task: TaskView) async throws {
        defer {
            notices.note(outdated: record.outdated, in: record.folder.top)
            notices.note(conflicts: record.conflicts, in: record.folder.top)
            notices.take().forEach(user.say)
        }
        guard try await exchange(scan, with: task), record.hasRefusals else { return }
        // Once the task's version has come, or has turned out to be an input, an edit may replace it.
        try await fetch(task, settledBy: nil)
        try await exchange(try await look().scan, with: task)
    }

    /// Sends the changes in a scan; returns whether there were any.
    @discardableResult
    private func exchange(_ scan: [TreePath: FileStatus], with task: TaskView) async throws -> Bool
    {
        guard task.attempt != record.attempt || !record.changes(in: scan).isEmpty else {
            return false
        }
        if (1..<max(1, task.attempt)).contains(record.attempt) { notices.noteRestart(of: task) }
        let (lock, origins) = (FolderLock(), UploadCacheFolder()?.origins(for: id) ?? FileOrigins())
        defer { lock.release() }
        try await lock.take(on: record.folder.top, user)
        nonisolated(unsafe) let known = origins
        let sender = try await onThread { [self] in
            record.refresh()
            // Another client may have seen a later attempt than this one has.
            record.begin(attempt: max(task.attempt, record.attempt))
            return try EditSender(record, scan: scan, task: id, known)
        }
        defer { notices.note(unsent: sender.unsent, in: record.folder.top) }
        if let target = task.foreignArchitecture {
            notices.note(misfits: sender.files(for: .current), on: target, in: record.folder.top)
        }
        while sender.hasEdits { try sender.take(try await transport(sender.next)) }
        return true
    }

    private func fetch(_ task: TaskView, settledBy checkpoint: TreeView?) async throws {
        var part = ResultPart(writer: .task, isExcerpt: true, attempt: task.attempt, isRound: true)
        part.takenAfter = SyncedTree.now
        part.files = try await api.connection.outputsSoFar(of: id, rank: nil, below: nil)
        guard try await api.connection.task(id).attempt == task.attempt else { return }
        if part.files?.entries == 0 { part.files = nil }
        // The files outside the project come only with the results.
        part.omission.folders = [.taskHome, .outside]
        let plan = DownloadPlan(
            path: LocalPath(user.shown(record.folder.top), in: user.folder).path)
        let session =
            files.flatMap { $0.attempt == task.attempt ? $0.session : nil }
            ?? DownloadSession(plan, of: task, rounds: rules)
        files = (task.attempt, session)
        let download = Download(of: task, in: session, api)
        rules.settled = nil
        try await download.reader.read(ResultPart(writer: .task, files: checkpoint)) {
            [rules] manifest, source in
            rules.settled = try FileListing(manifest.tree.digest, from: source)
        }
        defer { record.refresh() }
        _ = try await withTaskCancellationHandler { [part] in
            try await download.finishing { try await download.merge([part]) }
        } onCancel: {
            download.reader.interruption.note(SIGINT)
        }
        guard checkpoint == nil else { return }
        let listing = try await download.reader.read(part) {
            try FileListing($0.tree.digest, from: $1)
        }
        if let listing { notices.note(homeFilesIn: listing, of: id) }
    }
}
