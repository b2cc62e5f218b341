import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// The chunks and members of arrays.
extension APIServer {
    static let arrayRoutes = [
        APIRoute(.get, APIPaths.chunks("{id}"), .readOwnTask) { server, request, id in
            try ChunkStream(try await server.array(id), request, driver: server.driver).response
        },
        APIRoute(.get, APIPaths.chunkLogs("{id}", chunks: "{numbers}"), .readOwnTask) {
            try await $0.chunkLogs($1, $2)
        },
    ]

    /// How often the events of a member look at the log of a chunk that it shares.
    private static let memberPollInterval: Duration = .seconds(2)

    private func array(_ fragment: String) async throws -> TaskID {
        guard case .array(let id) = try await subject(fragment) else {
            throw Refusal(.conflict, "task \(fragment) is not an array, so it has no chunks")
        }
        return id
    }

    private func chunkLogs(_ request: Request, _ fragment: String) async throws -> Response {
        let id = try await array(fragment)
        let text = request.uri.path.split(separator: "/").dropLast().last ?? ""
        // Many HTTP libraries escape the comma.
        let numbers = try ChunkStream.numbers(
            String(text).replacing("%2C", with: ",").replacing("%2c", with: ","), in: "numbers")
        let log = try ArrayLog(id, request, server: self)
        let progress = try await ArrayResults(of: id, driver)
        if let open = numbers.first(where: { !progress.hasEnded(chunk: Int($0)) }) {
            let count = progress.status.spec.array?.chunkCount ?? 0
            throw open < count
                ? Refusal(
                    .conflict,
                    "chunk \(open) of array \(id) has not ended, or never ran; ask only for chunks "
                        + "that \(APIPaths.chunks("\(id)")) lists")
                : Refusal(
                    .notFound, "array \(id) has no chunk \(open); its chunks are 0 to \(count - 1)")
        }
        return log.response(ofChunks: numbers)
    }

    // MARK: Members

    /// A member, once its chunk has ended and its outputs are copied, or the time is up.
    func status(of member: ArrayMember, waitAtMost wait: Duration) async throws -> TaskStatus {
        let chunk = try await driver.chunk(member.chunk, waitAtMost: wait) { $0.isFinal }
        guard let chunk else { throw APIServer.removed(member.chunk.array) }
        return member.status(in: chunk, trace: await trace(of: member, in: chunk))
    }

    /// Sends a member's state, then each change of it, until the end of its chunk is final.
    func follow(_ member: ArrayMember, write: Response.Write) async throws {
        var last: TaskView?
        var chunk = try await self.chunk(member.chunk)
        while true {
            let status = member.status(in: chunk, trace: await trace(of: member, in: chunk))
            let view = TaskView(status).naming(member).shown(to: caller)
            try await write(
                view == last
                    ? ServerSentEvent.keepAlive
                    : try ServerSentEvent.bytes(
                        of: view, as: "task", id: try await driver.newestEventID()))
            if chunk.isFinal { return }
            last = view
            let polls = member.sharesChunk && chunk.state == .running
            let next = try await driver.chunk(
                member.chunk, waitAtMost: polls ? APIServer.memberPollInterval : APIPaths.silenceMax
            ) { [chunk] in $0 != chunk }
            guard let next else { return }
            chunk = next
        }
    }

    /// What its chunk's log says about a member; the end of the log usually says it.
    private func trace(of member: ArrayMember, in chunk: TaskStatus) async -> MemberTrace {
        guard member.sharesChunk, chunk.started != nil else { return .unknown }
        let source = LogSource(server: self, task: chunk.id, chunk: member.chunk)
        var trace = MemberTrace.unknown
        for start in [LogStart.newest(after: .beginning), .at(.beginning)] {
            var log = ChunkLog(memberCount: member.chunkSize, isResumed: true)
            var started: WallTime?
            // The chunk's result stands without its log.
            try? await source.scan(chunk.token, from: start) { entries in
                for case .started(member.position, let time) in log.read(entries) { started = time }
                return log.ends[member.position] == nil
            }
            trace = MemberTrace(of: member.position, in: log, started: started)
            if trace.isCertain { break }
        }
        return trace
    }
}

extension TaskStatus {
    /// Whether it has ended, and the lock has confirmed that.
    var isFinal: Bool { state.isTerminal && !isUnconfirmed }
}
