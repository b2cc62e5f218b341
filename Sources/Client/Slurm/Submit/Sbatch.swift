import APIClient
import Console
import ControlAPI
import JobRuntime
import Submission
import Workspace

/// `sbatch`: submits a batch script.
struct Sbatch: SlurmProgram {
    static let takesCommand = true
    static let options = JobOptions.of(.sbatch)

    private let arguments: SlurmArguments
    private let script: JobScript
    private let name: String

    init(_ given: SlurmArguments) throws {
        let path = given.operands.first
        if let command = given["wrap"] {
            guard path == nil else {
                throw ClientFailure("Script arguments not permitted with --wrap option")
            }
            (script, name) = (try JobScript(wrapping: command), "wrap")
        } else {
            script = try JobScript(path: path)
            name = path.flatMap { LocalPath($0).names.last } ?? "sbatch"
        }
        arguments = try given.overriding(JobOptions.fromVariables(of: .sbatch, .own))
            .overriding(script.directives(Self.options))
    }

    func run() async throws {
        for warning in script.warnings { Output.error("sbatch: warning: \(warning)") }
        let work = JobPlan.Work.script(
            script, arguments: Array(arguments.operands.dropFirst()),
            path: arguments.operands.first.flatMap { LocalPath($0).resolved })
        let job = try await JobSubmission(arguments, work, name: name, for: .sbatch)
        _ = try job.request.checkedSpec()
        guard !arguments.has("test-only") else {
            return Output.error(
                "sbatch: Job can start using \(job.plan.cpus * job.plan.nodeCount) processors in "
                    + "partition \(job.plan.partition)")
        }
        if let project = job.folder.project {
            try await JobReturns.settle(project.top, job.connection)
        }
        var submission = try await job.request.prepare(on: job.connection).submission
        submission.isAttached = arguments.has("wait")
        let record = JobRecord(
            folder: job.folder.project?.top, node: job.connection.name, logs: job.plan.logs)
        if record.folder != nil || record.logs != nil, let id = submission.request.id {
            try JobRecords.add(id, record)
        }
        let reply: SubmitReply
        do {
            reply = try await submission.submit()
        } catch let failure as ClientFailure where failure.refusal != nil {
            submission.request.id.map { JobRecords()?.remove($0) }
            throw failure
        }
        if let notice = reply.notice { Output.error("sbatch: warning: \(notice)") }
        let id = reply.task.id
        let number = JobNumber.of(id)
        if arguments.has("parsable") {
            Output.line("\(number)")
        } else if !arguments.has("quiet") {
            Output.line("Submitted batch job \(number)")
        }
        guard !arguments.has("wait") else { return try await wait(for: reply.task, of: job) }
        if let files = record.logs?.patterns, record.folder == nil {
            Output.error(
                "sbatch: the job cannot reach \(files.joined(separator: " or ")); once it has ended, "
                    + "the next squeue, sacct or scontrol here writes its output there")
        }
        guard !job.folder.isShared else { return }
        if let project = job.folder.project {
            guard project.isFirstTime(for: "sbatch") else { return }
            return Output.error(
                "sbatch: a job has a copy of the project; once it has ended, the next squeue, sacct "
                    + "or scontrol here brings its output and files")
        }
        Output.error(
            "sbatch: \(job.folder.copyCause), so the job has a copy; to get "
                + "its output and files, run there: \(FileReturn.command(for: id))")
    }

    /// Waits for the job and exits with its exit code (for an array, the highest of its members),
    /// or with 1 on any other failure.
    private func wait(for task: TaskView, of job: JobSubmission) async throws {
        let ended = try await job.end(of: task)
        if let logs = job.plan.logs {
            for part in try await JobList(job.connection).endedParts(of: TaskBrief(ended)) {
                try await logs.write(
                    for: job.connection.task(part.id), isLast: part.isLast, job.connection)
            }
        }
        JobRecords()?.remove(task.id)
        guard ended.state != .complete else { return }
        let failed = try await JobList(job.connection).jobs(of: TaskBrief(ended), in: [.failed])
        throw ClientExit(max(1, failed.map(\.exit.code).max() ?? 1))
    }
}
