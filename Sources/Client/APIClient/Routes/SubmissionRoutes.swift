import Console
package import ControlAPI
package import Model
import NIOHTTP1

// The API calls that submit tasks.
//
// Each retries until a node answers. A retry is safe because it carries the same task ID.
extension Connection {
    /// Submits a task; after a missed reply, retries for up to `absenceMax`.
    ///
    /// With `isAttached`, the caller stays with the task, so its submitter gets no message. With
    /// `offersInput`, it also makes an `InputOffer`.
    package func submit(
        _ request: SubmitRequest, isAttached: Bool = false, offersInput: Bool = false,
        absenceMax: Duration = Outage.lengthMax
    ) async throws -> SubmitReply {
        let query = "?attached=true" + (offersInput ? "&offers_input=true" : "")
        let path = APIPaths.tasks + (isAttached ? query : "")
        return try await submit(
            request, to: path, Self.subject(request.id), errorCode: 125, absenceMax)
    }

    /// Resubmits the work that an earlier task did not complete.
    package func retry(_ id: String, _ request: RetryRequest) async throws -> SubmitReply {
        try await submit(request, to: "\(APIPaths.task(id))/retry", Self.subject(request.id))
    }

    /// The tasks that depend on a task, directly or through others, each after its parents.
    package func dependents(of id: String) async throws -> [TaskView] {
        try await call(.GET, "\(APIPaths.task(id))/dependents")
    }

    /// Adds a schedule.
    package func add(_ request: AddScheduleRequest) async throws -> AddScheduleReply {
        try await submit(request, to: APIPaths.schedules, ("schedule", "client schedule list"))
    }

    /// Submits an extra run of a schedule.
    package func runNow(_ schedule: ScheduleView, ack: String?) async throws -> SubmitReply {
        let run = RetryRequest(id: TaskID.new(), ack: ack)
        return try await submit(
            run, to: "\(APIPaths.schedule(schedule.id))/runs", Self.subject(run.id))
    }

    private static func subject(_ id: String?) -> (noun: String, look: String) {
        ("task", id.map { "client status \($0)" } ?? "client list")
    }

    /// Posts a submission, with retries.
    ///
    /// If it fails but may have been accepted, the error says how to check, since resubmitting
    /// could run the task twice.
    private func submit<Reply: Decodable>(
        _ request: any Encodable & Sendable, to path: String,
        _ subject: (noun: String, look: String),
        errorCode: Int32 = 1, _ absenceMax: Duration = Outage.lengthMax
    ) async throws -> Reply {
        var wasMissed = false
        func post() async throws -> Reply {
            do {
                let reply: Reply = try await call(.POST, path, request)
                if let reply = reply as? SubmitReply { LastTask.note(reply.task) }
                return reply
            } catch let error as Unreachable where error.isRefused && !wasMissed {
                // No connection has succeeded yet, so no node has the task.
                throw ClientFailure(error, code: errorCode)
            } catch let error where error.isAway {
                wasMissed = true
                throw error
            }
        }
        let delay = "has not confirmed the submission; retrying; check with: \(subject.look)"
        do {
            return try await reporting(code: errorCode) {
                try await Outage.outlast(
                    upTo: absenceMax, onDelay: { Output.notice("the node at \(name) \(delay)") },
                    post)
            }
        } catch let failure as ClientFailure where wasMissed {
            let doubt = "The \(subject.noun) may have been accepted; check with: \(subject.look)"
            throw ClientFailure("\(failure.message). \(doubt)", code: failure.code)
        }
    }
}

extension TaskID {
    /// An ID for a task that is submitted now.
    package static func new() -> String {
        var generator = SystemRandomNumberGenerator()
        return TaskID(at: .now, using: &generator).description
    }
}
