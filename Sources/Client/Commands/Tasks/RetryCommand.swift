import FileTrees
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
            under their old indices. The task must have ended. A start time (--at) is kept only \
            if the task never started.

            A task with --checkpoint resumes from its newest checkpoint, and so does each member \
            of an array. --from chooses the checkpoint before it, or a folder that was set aside. \
            With --from, a single task may also be complete or still open; the retry then waits \
            for its end.

            Examples:
              client wait "$(client retry 3f9a)"
              client retry --from 5c01d2e7 3f9a && client cancel 3f9a
            """)

    @OptionGroup var common: CommonOptions
    @Option(help: .ack) var ack: String?
    @Flag(help: "Start over, without the checkpoints.")
    var fresh = false
    @Option(
        help: ArgumentHelp(
            "Resume from this checkpoint or set-aside folder, as named by 'client status'.",
            valueName: "name"))
    var from: String?
    @Argument(help: .taskOrMember) var id: String

    func validate() throws {
        guard from == nil || !fresh else {
            throw ValidationError("--fresh starts from no checkpoint; omit it or --from.")
        }
    }

    func run() async throws {
        let connection = try common.connection
        let task = try await connection.findTask(id)
        // No spec means no access; skip this check, since the node will refuse the retry.
        if let from, task.spec != nil { _ = try task.checkpoint(named: from, connection) }
        // Send `fresh` only for a task with checkpoints: older nodes lack the field.
        let dropsCheckpoints = fresh && task.spec?.checkpoint != nil
        let request = RetryRequest(
            id: TaskID.new(), ack: ack, fresh: dropsCheckpoints ? true : nil, from: from)
        let reply = try await connection.retry(task.id, request)
        if task.spec?.files?.inputs != nil {
            UploadCacheFolder()?.copyRecord(of: task.id, for: reply.task.id)
        }
        HomeRecords()?.copy(of: task, for: reply.task.id)
        Output.notice(reply.notice)
        Output.line(reply.task.id)
        await nameEdits(since: task, retry: reply.task.id, connection)
    }

    /// Warns of local edits since the submission, since a retry runs the old files.
    private func nameEdits(since task: TaskView, retry id: String, _ connection: Connection) async {
        guard task.spec?.files?.inputs != nil, let folder = task.spec?.resultFolder else { return }
        guard let origins = UploadCacheFolder()?.origins(for: task.id), origins.knowsUpload else {
            return Output.notice(
                "the retry runs the files as they were sent, without later changes")
        }
        guard let edits = origins.edits(in: folder).text,
            let spec = try? await connection.task(id).spec
        else { return }
        let line = RunLine(spec)
        let variables =
            line.missingVariables.nonEmpty.map {
                "export \($0.joined(separator: ", ")) as before, and "
            } ?? ""
        Output.notice(
            "the retry runs the files as they were sent, without your changes to \(edits); to use "
                + "those, \(variables)run: client cancel \(id); \(line.textFromHere)")
    }
}
