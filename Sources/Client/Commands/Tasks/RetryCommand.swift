import FileTrees
import Slurm
import Submission
import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model
import Workspace

/// `client retry`: resubmits a task, or an array's incomplete members.
struct RetryCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "retry", abstract: "Run a task, or the rest of an array, again.",
        discussion: """
            Submits a new task with the same command, options and input files, and prints its ID. \
            For an array, only the members that failed, were lost or were canceled run again, \
            under their old indices. The task must have ended; if it was just canceled, the \
            client waits for that. A start time (--at) is kept only if the task never started. \
            The options for resources, time and placement replace the task's own.

            --current sends the task's folder, environment and home paths as they are now, and a \
            job's batch script. Variables, options and grid values stay. 'compare' and 'cp' show \
            the retry of an array as one sweep with the members that were complete.

            --with-dependents also submits the tasks that were canceled because this one ended, \
            and prints one ID per line. They wait for the new tasks, and keep their own options.

            A task with --checkpoint resumes from its newest checkpoint, and so does each member \
            of an array. --from chooses the checkpoint before it, or a folder that was set aside. \
            With --from, a single task may also be complete or still open; the retry then waits \
            for its end.

            Examples:
              client wait "$(client retry 3f9a)"
              client retry --memory 8G lr
              client retry --current lr
              client cancel prepare && client retry --with-dependents --memory 8G prepare
              client retry --from 5c01d2e7 3f9a && client cancel 3f9a
            """)

    @OptionGroup var common: CommonOptions
    @Option(help: .ack) var ack: String?
    @Flag(help: "Send the task's files as they are now.")
    var current = false
    @Flag(help: "Also retry the owner's tasks that ended because this one did.")
    var withDependents = false
    @Flag(help: "Start over, without the checkpoints.")
    var fresh = false
    @Option(
        help: ArgumentHelp(
            "Resume from this checkpoint or set-aside folder, as named by 'client status'.",
            valueName: "name"))
    var from: String?
    @OptionGroup(title: "Options that replace the task's own") var changes: RetryArguments
    @Argument(help: .taskOrMember) var id: String

    func validate() throws {
        guard from == nil || !fresh else {
            throw ValidationError("--fresh starts from no checkpoint; omit it or --from.")
        }
    }

    func run() async throws {
        let (connection, changes) = (try common.connection, try changes.read())
        let task = try await connection.findTask(id)
        // Check `--from`, unless the spec is hidden from us: the node then refuses the retry.
        if let from, task.spec != nil { _ = try task.checkpoint(named: from) }
        var retry = RetryRun(connection)
        (retry.ack, retry.from, retry.changes) = (ack, from, changes)
        (retry.isFresh, retry.takesDependents) = (fresh, withDependents)
        if current { retry.current = { try await RecordedOptions.files(of: $0, connection) } }
        let (id, isComplete) = try await retry.run(task)
        if Screen.columns != nil { nameNextSteps(for: id, hasFiles: task.spec?.files != nil) }
        if !current { nameEdits(since: task, retry: id, changes) }
        if !isComplete { throw ClientExit(1) }
    }

    /// Says how to follow a retry and get its files, since `retry` does not stay with it.
    private func nameNextSteps(for id: String, hasFiles: Bool) {
        Output.notice("to follow it, run: \(common.command("logs", "-f", id))")
        guard hasFiles else { return }
        Output.notice(
            "to get its files, run: \(common.command("wait", id)); \(common.command("cp", "\(id):"))"
        )
    }

    /// Warns of local edits since the submission, since a retry without `--sync` runs the old files.
    private func nameEdits(since task: TaskView, retry id: String, _ changes: RetryChanges?) {
        guard task.spec?.sync != true else { return }
        var edits = task.jobPaths.script.flatMap { task.predates($0) ? Shell.quoted($0) : nil }
        if task.spec?.files?.inputs != nil,
            let folder = task.spec?.resultFolder ?? task.jobPaths.folder
        {
            guard let origins = UploadCacheFolder()?.origins(for: task.id), origins.knowsUpload
            else {
                return Output.notice(
                    "the retry runs the files as they were sent, without later changes")
            }
            edits = origins.edits(in: folder).text ?? edits
        }
        guard let edits else { return }
        let switches = (withDependents ? ["--with-dependents"] : []) + (fresh ? ["--fresh"] : [])
        var options = switches + (from.map { [$0] } ?? []).typed("--from")
        if let changes { options += TaskOption.all.flatMap { $0.arguments(changes.view) } }
        let cancel = common.command("cancel", id)
        let again = common.command("retry", ["--current"] + options + [task.id])
        // The retry may have ended by then, which `cancel` reports as an error.
        Output.notice(
            "the retry runs the files as they were sent, without your changes to \(edits); to use "
                + "those, run: \(cancel); \(again)")
    }
}

/// The flags of `client run` that a retry may change.
struct RetryArguments: ParsableArguments {
    @Option(for: \.cpus) var cpus: String?
    @Option(for: \.memory) var memory: String?
    @Option(for: \.pids) var pids: String?
    @Option(for: \.gpus) var gpus: String?
    @Option(for: \.gpuMemory) var gpuMemory: String?
    @Option(for: \.resources) var resources: [String]
    @Option(for: \.container.disk) var disk: String?
    @Option(for: \.container.shmSize) var shmSize: String?
    @Option(for: \.timeoutSeconds) var timeout: String?
    @Option(for: \.graceSeconds) var grace: String?
    @Option(for: \.notBefore) var notBefore: String?
    @Option(for: \.constraints) var constraints: [String]
    @Option(for: \.arch) var arch: String?
    @Option(for: \.priority, parsing: .unconditional) var priority: String?
    @Flag(for: \.preemptible) var preemptible: Bool

    /// The requested changes; `nil` if there are none.
    func read() throws -> RetryChanges? {
        var changes = RetryChanges()
        do {
            try changes.view.set(\.resources, from: resources)
            // Set the constraints before the GPUs, since a GPU model appends a constraint.
            try changes.view.set(\.constraints, from: constraints)
            try changes.view.set(\.preemptible, from: preemptible)
            let values: KeyValuePairs<PartialKeyPath<SpecView>, String?> = [
                \.cpus: cpus, \.memory: memory, \.pids: pids, \.gpus: gpus, \.container.disk: disk,
                \.container.shmSize: shmSize, \.timeoutSeconds: timeout, \.graceSeconds: grace,
                \.gpuMemory: gpuMemory, \.arch: arch,
                \.priority: priority, \.notBefore: try StartTime.resolve(notBefore),
            ]
            for (field, value) in values { try changes.view.set(field, from: value) }
        } catch let failure as ClientFailure {
            throw ClientFailure("retry: \(failure.cause)", code: 64)
        }
        Output.notice(LifetimeArguments.notice(forTimeout: timeout))
        return changes == RetryChanges() ? nil : changes
    }
}
