import APIClient
import Console
import ControlAPI
import Glibc
import JobRuntime
import Model
import OperatingSystem
import Workspace

/// Brings the files of ended jobs into their projects, in a process of its own.
///
/// So a tool's timeout cannot stop a large download, and two commands never fetch at once.
package struct JobFetch {
    /// The argument that makes the client fetch.
    package static let argument = "--fetch-jobs"

    private let store: JobRecords
    private let connection: Connection

    /// How long it waits for another fetch, after which a later command starts it again.
    private static let lockWaitMax: Duration = .seconds(10)
    /// How long a fetch may keep failing before the job counts as `NODE_FAIL`.
    private static let failingTimeMax: Duration = .seconds(300)

    /// Starts the process, which keeps none of the caller's pipes open.
    static func start() throws -> Child {
        var process = Invocation([Files.realPath("/proc/self/exe"), argument])
        (process.group, process.closesOthers, process.ignoredSignals) = (
            .ownSession, true, .nothing
        )
        return try process.start()
    }

    /// Fetches all that is due, and leaves its lines for a command to print.
    package static func run() async {
        guard let store = JobRecords(), let lock = await store.lock(until: .now + lockWaitMax)
        else { return }
        defer { withExtendedLifetime(lock) {} }
        if let lines = Descriptor(path: store.messagesPath, O_WRONLY | O_CREAT | O_APPEND) {
            dup2(lines.number, STDERR_FILENO)
        }
        do {
            let fetch = JobFetch(store: store, connection: try Connection(nil))
            for (task, record) in try await JobReturns(store, fetch.connection).due {
                // Any command may print these lines, in any folder.
                let start = lseek(STDERR_FILENO, 0, SEEK_END)
                Output.notice("job \(JobNumber.of(task.id)), in \(Shell.quoted(record.folder)):")
                let end = lseek(STDERR_FILENO, 0, SEEK_END)
                try await fetch.fetch(task, record)
                if lseek(STDERR_FILENO, 0, SEEK_END) == end { _ = ftruncate(STDERR_FILENO, start) }
            }
        } catch {
            Output.notice("cannot fetch the files of ended jobs: \(ClientFailure(error).message)")
        }
    }

    private func fetch(_ task: TaskBrief, _ given: JobRecord) async throws {
        var record = given
        if task.isTerminal, Steps.hasMerged(task.id, into: record.folder) {
            return store.remove(task.id)
        }
        var parts: [(index: UInt32, id: String)] = [(0, task.id)]
        if let array = task.array {
            // One download is faster than one for each member, and applies their deletions.
            if task.isTerminal, record.fetched.isEmpty, record.failingSince == nil,
                (try? await copy(task.id, into: record.folder)) != nil
            {
                return store.remove(task.id)
            }
            parts = try await JobList(connection).members(of: task, count: array.members)
                .filter { task.isTerminal || RunState.finished.contains($0.state) }
                .filter { !given.fetched.contains($0.index) && !given.lost.contains($0.index) }
                .map { ($0.index, "\(task.id)_\($0.index)") }
        }
        var (hasFailed, nextSave) = (false, ContinuousClock.now + .seconds(1))
        for (index, id) in parts {
            do {
                try await copy(id, into: record.folder)
                record.fetched.insert(index)
            } catch {
                let job = "\(JobNumber.of(task.id))" + (task.array == nil ? "" : "_\(index)")
                let isLost = report(error, of: job, failingSince: given.failingSince)
                if isLost { record.lost.insert(index) } else { hasFailed = true }
            }
            guard nextSave < .now else { continue }
            try store.save(record, for: task.id)
            nextSave = .now + .seconds(1)
        }
        guard record.fetched.count < task.array?.members ?? 1 else { return store.remove(task.id) }
        record.failingSince = hasFailed ? given.failingSince ?? WallTime.now.milliseconds : nil
        try store.save(record, for: task.id)
    }

    /// Files that another try would not bring.
    private struct Loss: Error { let cause: String }

    private func copy(_ id: String, into folder: String) async throws {
        let task = try await connection.task(id)
        let outputs = task.allOutputs
        guard task.array != nil || outputs.contains(where: { $0.files != nil || $0.error != nil })
        else { return }
        guard Files.exists("\(folder)/\(ProjectFile.name)"), chdir(folder) == 0 else {
            throw Loss(cause: "its project is no longer at \(Shell.quoted(folder))")
        }
        let loss =
            outputs.compactMap(\.error).first.map { "they were not stored: \($0)" }
            ?? (outputs.contains { $0.lost == true } ? task.lossText : nil)
        do {
            try await TaskCopy(of: id, to: ".", connection).run()
        } catch _ where loss != nil {}
        if let loss { throw Loss(cause: loss) }
        let lookups = LookupReport(of: task, connection)
        await lookups?.read()
        await lookups?.show(hasFailed: task.state == .failed)
    }

    /// Tells why a job's files have not come; returns whether they are given up.
    private func report(_ error: any Error, of job: String, failingSince: Int64?) -> Bool {
        let isOverdue = failingSince.map {
            WallTime.now - WallTime(milliseconds: $0) > Self.failingTimeMax
        }
        let isLost = error is Loss || isOverdue == true
        let cause =
            (error as? Loss)?.cause
            ?? (error is ClientExit ? "some are missing" : ClientFailure(error).message)
        Output.notice(
            "the files of job \(job) have not come back: \(cause); "
                + (isLost
                    ? "it counts as NODE_FAIL; to get what is left, run: client cp \(job): DIR"
                    : "it counts as RUNNING, and the next squeue tries again"))
        return isLost
    }
}
