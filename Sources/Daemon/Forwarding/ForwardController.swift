import Splice
import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model
import NIOCore
import NIOHTTP1
import NodeIO

/// Upgrades an HTTP connection to a TCP tunnel to a task's port.
struct ForwardController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    private static let switched = ByteBuffer(
        string: "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\n"
            + "upgrade: \(APIPaths.forwardProtocol)\r\n\r\n")

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    func forward(_ context: APIContext) async throws -> Response {
        guard let port = context.query.get("port").flatMap({ UInt16($0) }), port > 0 else {
            throw InvalidInput("port: expected the task's port, from 1 to 65535")
        }
        context.audit.note([("port", "\(port)")])
        guard context.request.headers[.upgrade]?.lowercased() == APIPaths.forwardProtocol else {
            // Clients omit `Upgrade` to test their access, so do not audit this as a failure.
            context.audit.note([("connected", "false")])
            let body = ErrorBody(
                code: "invalid",
                message:
                    "send the header Upgrade: \(APIPaths.forwardProtocol), or use: client forward")
            return try .json(body, status: .upgradeRequired)
        }
        let task = try await finder.container(of: context, for: .forward)
        let target: ForwardTarget
        switch try await driver.read({ $0.forwardTarget(of: task) }) {
        case .success(let found): target = found
        case .failure(let refusal): throw try await driver.renaming(task, in: refusal)
        }
        let client = context.connection
        do {
            let leg = try await driver.forwards.open(port, of: target, on: client.eventLoop)
            return try await join(client, leg)
        } catch let error as BlobTransferError {
            throw Refusal(
                error.isBusy ? .overloaded : .unavailable,
                "could not forward to node \(target.peer?.name ?? ""): \(error)")
        } catch let reply as ForwardReply {
            return try await Self.refusal(reply, port, of: driver.name(of: task), context.audit)
        }
    }

    /// Splices the client's connection to `leg`, the connection to the task; the returned response
    /// only keeps the client's connection open.
    private func join(_ client: any NIOCore.Channel, _ leg: ForwardService.Leg) async throws
        -> Response
    {
        do {
            try await client.eventLoop.submit {
                let (pipeline, end) = (client.pipeline.syncOperations, SpliceEnd())
                let http = try pipeline.handler(type: HTTPResponseEncoder.self)
                try pipeline.addHandler(end, position: .before(http))
                end.join(leg.end, greeting: Self.switched)
            }.get()
        } catch {
            leg.channel.close(promise: nil)
            throw Refusal(.unavailable, "the client has closed the connection")
        }
        return Response(
            status: .switchingProtocols,
            body: ResponseBody { writer in
                try await withTaskCancellationHandler {
                    try await client.closeFuture.get()
                } onCancel: {
                    client.close(promise: nil)
                }
                try await writer.finish(nil)
            })
    }

    private static func refusal(
        _ reply: ForwardReply, _ port: UInt16, of task: String, _ audit: AuditEntry
    ) throws -> Response {
        switch reply {
        case .notListening:
            audit.note([("connected", "false")])
            let body = ErrorBody(
                code: "conflict", subcode: ErrorBody.notListening,
                message: "no program in \(task) listens on port \(port); it must listen on "
                    + "127.0.0.1, ::1 or all addresses")
            return try .json(body, status: .conflict)
        case .notRunning:
            throw Refusal(.unavailable, "\(task) is no longer running on its node")
        case .tooMany:
            throw Refusal(
                .overloaded,
                "too many forwarded connections: the limit is \(ForwardService.countOfOneTaskMax) "
                    + "for a task and \(ForwardService.countMax) for a node; close some")
        case .failed, .connected:
            throw Refusal(
                .unavailable, "port \(port) of \(task) did not accept a connection in time")
        }
    }
}
