import APIClient
import Console
import ControlAPI
import Glibc
import JobRuntime
import Model
import OperatingSystem
import Workspace

/// Why another try would not bring a job's files.
struct JobLoss: WordedError {
    let cause: String

    /// The exit code that is shown for a job that has completed, but whose files are missing.
    static let exitCode: Int32 = 125

    var message: String { "the job's files have not come back: \(cause)" }
}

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
    /// How long a fetch may keep failing before the job counts as `FAILED`.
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
        store.pruneReturned()
        if let lines = Descriptor(path: store.messagesPath, O_WRONLY | O_CREAT | O_APPEND) {
            dup2(lines.number, STDERR_FILENO)
        }
        do {
            let fetch = JobFetch(store: store, connection: try Connection(nil))
            for (task, record) in try await JobReturns(store, fetch.connection).due {
                // Any command may print these lines, in any folder.
                let start = lseek(STDERR_FILENO, 0, SEEK_END)
                let place = record.folder.map { ", in \(Shell.quoted($0))" } ?? ""
                Output.notice("job \(JobNumber.of(task.id))\(place):")
                let end = lseek(STDERR_FILENO, 0, SEEK_END)
                try await fetch.fetch(task, record)
                if lseek(STDERR_FILENO, 0, SEEK_END) == end { _ = ftruncate(STDERR_FILENO, start) }
            }
        } catch {
            Output.notice("cannot fetch the files of ended jobs: \(ClientFailure(error).message)")
        }
    }

    private func fetch(_ task: TaskBrief, _ given: JobRecord) async throws {
        var (record, folder) = (given, given.folder)
        if task.isTerminal, let top = folder {
            if Steps.hasMerged(task.id, into: top) {
                folder = nil
            } else if task.array != nil, record.fetched.isEmpty, record.failingSince == nil,
                (try? await copy(connection.task(task.id), into: top)) != nil
            {
                // One download is faster than one for each member, and applies their deletions.
                folder = nil
            }
        }
        guard folder != nil || record.logs != nil else { return store.finish(task.id) }
        var (hasFailed, nextSave) = (false, ContinuousClock.now + .seconds(1))
        for part in try await JobList(connection).endedParts(of: task)
        where !given.fetched.contains(part.index) && !given.lost.contains(part.index) {
            let job = "\(JobNumber.of(task.id))" + (task.array == nil ? "" : "_\(part.index)")
            do {
                try await fetch(part, into: folder, record.logs)
                record.fetched.insert(part.index)
            } catch let absence as ProjectAbsence {
                Output.notice(
                    "the files of job \(job) wait until \(ProjectFile.name) is back, and it counts as "
                        + "RUNNING; to get them now, run: client cp \(JobNumber.of(task.id)): "
                        + Shell.quoted(absence.folder))
                break
            } catch {
                let isLost = report(error, of: job, given)
                if isLost { record.lost.insert(part.index) } else { hasFailed = true }
            }
            guard nextSave < .now else { continue }
            try store.save(record, for: task.id)
            nextSave = .now + .seconds(1)
        }
        guard record.fetched.count < task.array?.members ?? 1 else { return store.finish(task.id) }
        record.failingSince = hasFailed ? given.failingSince ?? WallTime.now.milliseconds : nil
        try store.save(record, for: task.id)
    }

    /// The folder is no project just now, as in a checkout of an older branch.
    private struct ProjectAbsence: Error { let folder: String }

    private func fetch(_ part: JobList.Part, into folder: String?, _ logs: LocalLogs?) async throws
    {
        let task = try await connection.task(part.id)
        if task.has(.wrongResult) { FileNotices.show(task) }
        var loss: JobLoss?
        do {
            if let folder { try await copy(task, into: folder) }
        } catch let error as JobLoss {
            loss = error
        }
        try await logs?.write(for: task, isLast: part.isLast, connection)
        if let loss { throw loss }
    }

    private func copy(_ task: TaskView, into folder: String) async throws {
        let outputs = task.allOutputs
        guard task.array != nil || outputs.contains(where: { $0.files != nil || $0.error != nil })
        else { return }
        guard chdir(folder) == 0 else {
            throw ClientFailure("its project is no longer at \(Shell.quoted(folder))")
        }
        guard Files.exists(ProjectFile.name) else { throw ProjectAbsence(folder: folder) }
        let loss =
            outputs.compactMap(\.error).first.map { "they were not stored: \($0)" }
            ?? (outputs.contains { $0.lost == true } ? task.lossText : nil)
        do {
            if try await TaskCopy(of: task.id, to: ".", connection).run().isWrong {
                throw JobLoss(cause: "not all are in their places")
            }
        } catch _ where loss != nil {}
        if let loss { throw JobLoss(cause: loss) }
        let lookups = LookupReport(of: task, connection)
        await lookups?.read()
        await lookups?.show(hasFailed: task.state == .failed)
    }

    /// Tells why a job's files have not come; returns whether they are given up.
    private func report(_ error: any Error, of job: String, _ record: JobRecord) -> Bool {
        let isOverdue = record.failingSince.map {
            WallTime.now - WallTime(milliseconds: $0) > Self.failingTimeMax
        }
        let isLost = error is JobLoss || isOverdue == true
        let cause =
            (error as? JobLoss)?.cause
            ?? (error is ClientExit ? "some are missing" : ClientFailure(error).message)
        let cure = record.folder == nil ? "" : "; to get what is left, run: client cp \(job): DIR"
        Output.notice(
            "the files of job \(job) have not come back: \(cause); "
                + (isLost
                    ? "it counts as FAILED\(cure)"
                    : "it counts as RUNNING, and the next squeue tries again"))
        return isLost
    }
}
