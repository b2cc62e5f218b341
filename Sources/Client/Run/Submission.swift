import ControlAPI
import NIOHTTP1

/// A submission that is repeated until a node has answered; the ID makes repetition harmless.
struct Submission {
    let connection: Connection
    private let path: String
    private let request: any Encodable & Sendable
    /// What is submitted, and the command that shows what has become of it.
    private let subject: (noun: String, look: String)
    /// The command's exit code for its own errors.
    private let errorCode: Int32
    /// How long an answer may stay away once one was missed: a daemon that is started anew is back
    /// by then, and knows whether it has the task.
    var absenceMax = Outage.lengthMax

    /// Prepares the submission of a new task.
    init(
        connection: Connection, request: SubmitRequest, absenceMax: Duration = Outage.lengthMax
    ) {
        (self.connection, self.request, self.absenceMax) = (connection, request, absenceMax)
        (path, subject, errorCode) = (APIPaths.tasks, Self.task(request.id), 125)
    }

    /// Prepares the submission of what another task did not complete.
    init(connection: Connection, retry: RetryRequest, of task: String) {
        (self.connection, request) = (connection, retry)
        (path, subject, errorCode) = ("\(APIPaths.task(task))/retry", Self.task(retry.id), 1)
    }

    /// Prepares the submission of a new schedule.
    init(connection: Connection, schedule: AddScheduleRequest) {
        (self.connection, request) = (connection, schedule)
        (path, subject, errorCode) = (APIPaths.schedules, ("schedule", "client schedule list"), 1)
    }

    /// Prepares the submission of an extra run of a schedule.
    init(connection: Connection, run: RetryRequest, of schedule: ScheduleView) {
        (self.connection, request) = (connection, run)
        (path, subject, errorCode) = (
            "\(APIPaths.schedule(schedule.id))/runs", Self.task(run.id), 1
        )
    }

    /// Submits, over restarts of the node.
    ///
    /// - Throws: What the node, or the way to it, has against the task. Where the cluster may have it
    ///   all the same, the message says how to find out: whoever submits it anew has it run twice.
    func submit<Reply: Decodable>(expecting _: Reply.Type = SubmitReply.self) async throws -> Reply
    {
        // Once an answer was missed, the task may be taken in.
        var missed = Outage()
        do {
            return try await reporting(code: errorCode) { try await submit(&missed) }
        } catch let failure as ClientFailure where missed.hasBegun {
            throw ClientFailure(
                "\(failure.message). The \(subject.noun) may have been accepted; check with: "
                    + subject.look,
                code: failure.code)
        }
    }

    private static func task(_ id: String?) -> (noun: String, look: String) {
        ("task", id.map { "client status \($0)" } ?? "client list")
    }

    private func submit<Reply: Decodable>(_ missed: inout Outage) async throws
        -> Reply
    {
        var isTold = false
        while true {
            do {
                return try await connection.ask(.POST, path, request, as: Reply.self)
            } catch let error where Connection.isAway(error) {
                // Where nobody has listened so far, nobody has the task.
                if !missed.hasBegun, (error as? Unreachable)?.isRefused == true { throw error }
                let absence = missed.noteFailure()
                guard absence < absenceMax else { throw error }
                if absence > Attachment.absenceSilent, !isTold {
                    isTold = true
                    Output.error(
                        "client: the node at \(connection.name) has not confirmed the submission; "
                            + "retrying; check with: \(subject.look)")
                }
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }
}
