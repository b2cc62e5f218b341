import Cluster
import ControlAPI
import Hummingbird
import Model

/// Canceling one task, or all that have some names and labels.
extension APIServer {
    /// How many IDs one frame of a bulk cancel has.
    private static let canceledAtOnceMax = 1_024

    func cancel(_ fragment: String) async throws -> Response {
        switch try await subject(fragment) {
        case .task(let id), .array(let id): return try await accepted(.cancel(id))
        case .member(let member):
            throw Refusal(
                .conflict,
                "member \(member.name) cannot be canceled alone; cancel its array with: client "
                    + "cancel \(member.chunk.array)"
                    + (member.sharesChunk
                        ? "" : ", or stop it while it runs with: client kill \(member.name)"))
        }
    }

    func cancelMatching(_ request: Request) async throws -> Response {
        let body: CancelRequest = try await decode(request)
        let filter = TaskFilter(names: body.names ?? [], labels: body.labels ?? [])
        guard !filter.names.isEmpty || !filter.labels.isEmpty || body.submitter != nil else {
            throw InvalidInput(
                "select the tasks to cancel with 'names' or 'labels', or by 'submitter'")
        }
        let submitter = body.submitter ?? (caller.isRestricted ? caller.name : nil)
        guard submitter?.utf8.count ?? 0 <= TaskSpec.submitterSizeBytesMax else {
            throw InvalidInput("submitter: longer than \(TaskSpec.submitterSizeBytesMax) bytes")
        }
        if let submitter, caller.isRestricted, !caller.owns(submitter) {
            throw AccessDenied.forbidden(
                "\(caller.name) has the role user, which cannot cancel the tasks of \(submitter); "
                    + "ask that user or an administrator")
        }
        guard max(filter.names.count, filter.labels.count) <= CancelRequest.countMax else {
            throw InvalidInput(
                "a request may have at most \(CancelRequest.countMax) names and as many labels; "
                    + "split the list")
        }
        guard case .canceled(let ids) = try await ask(.cancelMatching(filter, submitter: submitter))
        else {
            throw Refusal(.unavailable, "the cancellation was not confirmed; try again")
        }
        return Response { write in
            var lines = JSONLines()
            for start in stride(from: 0, to: ids.count, by: APIServer.canceledAtOnceMax) {
                let part = ids[start...].prefix(APIServer.canceledAtOnceMax)
                try lines.add(CancelFrame(ids: part.map(\.description)))
                try await write(lines.take())
            }
            try lines.add(CancelFrame(count: ids.count))
            try await write(lines.take())
        }
    }
}
