import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import Model
import NIOCore

/// Changes as server-sent events: of the whole cluster, or of one task to its end.
extension APIServer {
    func events(_ request: Request) async throws -> Response {
        let reader = try await driver.events(after: request.lastEventID)
        return APIServer.eventStream { writer in
            try await writer.write(try ServerSentEvent.bytes(of: reader.opening, for: caller))
            while let events = try await reader.next() {
                for event in events {
                    try await writer.write(try ServerSentEvent.bytes(of: event, for: caller))
                }
            }
        }
    }

    /// The task as it is, then each change of it, until it has ended for good.
    func events(_ request: Request, of fragment: String) async throws -> Response {
        let lastID = request.lastEventID
        switch try await subject(fragment) {
        case .task(let id), .array(let id):
            let reader = try await driver.events(after: lastID)
            return APIServer.eventStream { writer in
                try await APIServer.follow(id, reader, driver, isResumed: lastID != nil) {
                    try await writer.write(try ServerSentEvent.bytes(of: $0, for: caller))
                }
            }
        case .member(let member):
            return APIServer.eventStream { writer in
                // A member's changes are derived from its chunk's log, and are not kept.
                if lastID != nil {
                    let gap = EventBuffer.Event(
                        id: try await driver.newestEventID(), content: .gap(.unknownID))
                    try await writer.write(try ServerSentEvent.bytes(of: gap, for: caller))
                }
                try await follow(member) { try await writer.write($0) }
            }
        }
    }

    /// Reports the changes of a task until it has ended for good.
    ///
    /// Its present state comes first on a new stream, and after each gap.
    static func follow(
        _ id: TaskID, _ reader: EventReader, _ driver: NodeDriver, isResumed: Bool,
        send: (EventBuffer.Event) async throws -> Void
    ) async throws {
        /// Sends the present state, and returns whether more can follow.
        func sendPresent() async throws -> Bool {
            let (task, eventID) = try await driver.read { ($0.task(id), reader.skipToPresent()) }
            guard let task else { return false }
            try await send(EventBuffer.Event(id: eventID, content: .task(task)))
            return !task.isFinal
        }
        if !isResumed, !(try await sendPresent()) { return }
        var events = isResumed ? [reader.opening] : []
        while true {
            batch: for event in events {
                switch event.content {
                case .task(let task) where task.id == id:
                    try await send(event)
                    if task.isFinal { return }
                case .task, .member: continue
                case .gap:
                    try await send(event)
                    guard try await sendPresent() else { return }
                    break batch
                case .keepAlive:
                    try await send(event)
                    // No event follows for a task that is collected, or had ended before the resume.
                    let isOver = try await driver.read {
                        reader.isAtPresent && $0.task(id)?.isFinal != false
                    }
                    if isOver, !(try await sendPresent()) { return }
                }
            }
            guard let next = try await reader.next() else { return }
            events = next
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

extension Request {
    /// The ID after which an event stream resumes; an empty one counts as absent.
    fileprivate var lastEventID: String? {
        HTTPField.Name(EventLines.resumeHeader).flatMap { headers[$0] }.flatMap {
            $0.isEmpty ? nil : $0
        }
    }
}

/// How a change looks in a stream of events.
enum ServerSentEvent {
    static let keepAlive = ByteBuffer(string: ": \n\n")

    static func bytes(of event: EventBuffer.Event, for caller: Caller) throws -> ByteBuffer {
        switch event.content {
        case .task(let task):
            try bytes(of: TaskView(task).shown(to: caller), as: "task", id: event.id)
        case .member(let node): try bytes(of: NodeView(node), as: "node", id: event.id)
        // The space after the colon is optional. Clients of release 0.1.0 take only lines that have
        // it, and would print a gap as if it were a task or a node.
        case .gap(let gap): try bytes(of: gap, as: EventGap.name, id: event.id, field: "data:")
        case .keepAlive: ByteBuffer(string: ": \nid: \(event.id)\n\n")
        }
    }

    static func bytes(
        of view: some Encodable, as kind: String, id: String, field: String = "data: "
    ) throws -> ByteBuffer {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var buffer = ByteBuffer(string: "id: \(id)\nevent: \(kind)\n\(field)")
        buffer.writeBytes(try encoder.encode(view))
        buffer.writeString("\n\n")
        return buffer
    }
}
