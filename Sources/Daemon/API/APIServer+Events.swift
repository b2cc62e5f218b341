import Cluster
import ControlAPI
import Foundation
import Hummingbird
import Model
import NIOCore

/// Changes as server-sent events: of the whole cluster, or of one task to its end.
extension APIServer {
    func events() async throws -> Response {
        let changes = try await driver.events()
        return APIServer.eventStream { writer in
            for await change in changes {
                try await writer.write(try ServerSentEvent.bytes(of: change, for: caller))
            }
        }
    }

    /// The task as it is, then each change of it, until it has ended for good.
    func events(of fragment: String) async throws -> Response {
        switch try await subject(fragment) {
        case .task(let id), .array(let id): return try await events(of: id)
        case .member(let member):
            return APIServer.eventStream { writer in
                try await follow(member) { try await writer.write($0) }
            }
        }
    }

    private func events(of id: TaskID) async throws -> Response {
        let changes = try await driver.events()
        let driver = driver
        return APIServer.eventStream { writer in
            try await APIServer.follow(id, changes, driver) { change in
                try await writer.write(try ServerSentEvent.bytes(of: change, for: caller))
            }
        }
    }

    /// Tells a task as it is, and what of the changes concerns it, until it has ended for good.
    static func follow(
        _ id: TaskID, _ changes: AsyncStream<NodeDriver.ClusterEvent>, _ driver: NodeDriver,
        tell: (NodeDriver.ClusterEvent) async throws -> Void
    ) async throws {
        guard let first = try await driver.read({ $0.task(id) }) else { return }
        try await tell(.task(first))
        if first.isFinal { return }
        for await change in changes {
            switch change {
            case .task(let task) where task.id == id:
                try await tell(change)
                if task.isFinal { return }
            case .task, .member:
                continue
            case .nothing:
                // What was collected in the meantime changes no more.
                guard let now = try await driver.read({ $0.task(id) }) else { return }
                // A slow reader may have lost the change that was the last one.
                guard !now.isFinal else { return try await tell(.task(now)) }
                try await tell(change)
            }
        }
    }

    private static func eventStream(
        _ body: @escaping @Sendable (inout any ResponseBodyWriter) async throws -> Void
    ) -> Response {
        Response(
            status: .ok, headers: [.contentType: "text/event-stream", .cacheControl: "no-cache"],
            body: ResponseBody { writer in
                var open: any ResponseBodyWriter = writer
                // The answer's head goes out at once, not with the first change.
                try await open.write(ByteBuffer(string: ": magpie\n\n"))
                try await body(&open)
                try await open.finish(nil)
            })
    }
}

/// How a change looks in a stream of events.
enum ServerSentEvent {
    static let keepAlive = ByteBuffer(string: ": \n\n")

    static func bytes(of change: NodeDriver.ClusterEvent, for caller: Caller) throws -> ByteBuffer {
        switch change {
        case .task(let task): try bytes(of: TaskView(task).shown(to: caller), as: "task")
        case .member(let node): try bytes(of: NodeView(node), as: "node")
        case .nothing: keepAlive
        }
    }

    static func bytes(of view: some Encodable, as kind: String) throws -> ByteBuffer {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var buffer = ByteBuffer(string: "event: \(kind)\ndata: ")
        buffer.writeBytes(try encoder.encode(view))
        buffer.writeString("\n\n")
        return buffer
    }
}
