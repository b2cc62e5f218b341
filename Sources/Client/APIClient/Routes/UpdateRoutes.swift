import Console
package import ControlAPI
import Model
import NIOHTTP1

/// A new time limit as a user writes it.
package enum TimeLimitChange: Hashable, Sendable {
    /// The whole limit, in seconds.
    case total(Double)
    /// Seconds to add to the limit in force; negative to take them away.
    case more(Double)
    case unlimited

    /// Puts the new limit into a request for a task.
    package func apply(to request: inout UpdateRequest, for task: TaskView) throws {
        switch self {
        case .unlimited: request.unlimited = true
        case .total(let seconds): request.timeoutSeconds = seconds
        case .more(let seconds):
            guard let limit = task.timeoutSeconds ?? task.spec?.timeoutSeconds else {
                throw ClientFailure(
                    "task \(task.id.suffix(12)) has no time limit; to set one, omit the sign")
            }
            guard limit + seconds > 0 else {
                throw ClientFailure(
                    "task \(task.id.suffix(12)) has a time limit of only \(Duration.seconds(limit).shortText)"
                )
            }
            request.timeoutSeconds = limit + seconds
        }
    }
}

// The API calls that change a task, and that say where messages go.
extension Connection {
    /// How long a node may take to answer an update or a test, beyond its usual time.
    private static let confirmationWait: Duration = .seconds(20)

    /// Changes a task's settings, and returns what has come of each.
    package func update(_ task: TaskView, _ request: UpdateRequest, time: TimeLimitChange? = nil)
        async throws -> [UpdateReply.Effect]
    {
        var request = request
        // Send the whole limit, so that a request that is sent twice adds the time once.
        try time?.apply(to: &request, for: task)
        let reply: UpdateReply = try await call(
            .POST, "\(APIPaths.task(task.id))/update", request,
            timeout: Self.answerWait + Self.confirmationWait)
        return reply.effects
    }

    /// A task with its latest start, if it waits; `nil` if it is gone.
    package func forecast(of id: String) async throws -> TaskView? {
        do {
            return try await call(.GET, "\(APIPaths.task(id))?forecast=true")
        } catch let error as ServerError where error.status == 404 {
            return nil
        }
    }

    /// Where the caller's messages go.
    package func destinations() async throws -> NotifyView {
        try await call(.GET, APIPaths.notify)
    }

    /// Sets where the caller's messages go.
    package func setDestination(_ request: NotifyRequest) async throws -> NotifyView {
        try await call(.PUT, APIPaths.notify, request)
    }

    /// Stops the caller's messages.
    package func removeDestination(isForHealth: Bool) async throws -> NotifyView {
        try await call(.DELETE, "\(APIPaths.notify)?health=\(isForHealth)")
    }

    /// Has the node send a test message.
    package func testDestination(isForHealth: Bool) async throws -> NotifyTestReply {
        try await call(
            .POST, "\(APIPaths.notifyTest)?health=\(isForHealth)",
            timeout: Self.answerWait + Self.confirmationWait)
    }
}
