import Cluster
import ControlAPI
import HTTPTypes
import Hummingbird
import Model

/// Streams the cluster's or one task's changes as server-sent events.
struct EventController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    /// How often an array member's event stream polls the log of a chunk with several members.
    private static let memberPollInterval: Duration = .seconds(2)
    private static let keepAlive = ByteBuffer(string: ": \n\n")

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    func cluster(_ context: APIContext) async throws -> Response {
        let reader = try await driver.events(after: context.request.lastEventID)
        return Self.eventStream { [caller = context.caller] write in
            try await write(try reader.opening.bytes(for: caller))
            while let events = try await reader.next() {
                for event in events { try await write(try event.bytes(for: caller)) }
            }
        }
    }

    /// Streams a task's current state and then each change, until its state is final.
    func task(_ context: APIContext) async throws -> Response {
        let (lastID, caller) = (context.request.lastEventID, context.caller)
        switch try await finder.subject(of: context) {
        case .task(let id), .array(let id):
            let reader = try await driver.events(after: lastID)
            return Self.eventStream { write in
                try await Self.follow(id, reader, driver, isResumed: lastID != nil) {
                    try await write(try $0.bytes(for: caller))
                }
            }
        case .member(let member):
            return Self.eventStream { write in
                // Array members' events are not stored, so a resumed stream starts with a `gap`
                // event.
                if lastID != nil {
                    let gap = EventBuffer.Event(
                        id: try await driver.newestEventID(), content: .gap(.unknownID))
                    try await write(try gap.bytes(for: caller))
                }
                try await follow(member, for: caller, write: write)
            }
        }
    }

    /// Sends an array member's state, then each change, until its chunk's outcome is final.
    private func follow(_ member: ArrayMember, for caller: Caller, write: Response.Write)
        async throws
    {
        var last: TaskView?
        var chunk = try await driver.chunk(member.chunk)
        while true {
            let status = await member.status(in: chunk, driver)
            let view = TaskView(status).naming(member).shown(to: caller, of: status.spec)
            try await write(
                view == last
                    ? Self.keepAlive
                    : try ByteBuffer(event: view, as: "task", id: try await driver.newestEventID()))
            if chunk.isFinal { return }
            last = view
            let polls = member.sharesChunk && chunk.state == .running
            let next = try await driver.chunk(
                member.chunk, waitAtMost: polls ? Self.memberPollInterval : APIPaths.silenceMax
            ) { [chunk] in $0 != chunk }
            guard let next else { return }
            chunk = next
        }
    }

    /// Reports a task's changes until it has ended permanently.
    ///
    /// The task's current state is sent at the start of a new stream, and whenever events were
    /// missed.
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
                    // Stop if the task was collected or had already ended: no event will come.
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
        _ body: @escaping @Sendable (Response.Write) async throws -> Void
    ) -> Response {
        var response = Response { write in
            // Send the response headers now, not with the first change.
            try await write(ByteBuffer(string: ": magpie\n\n"))
            try await body(write)
        }
        response.headers = [.contentType: "text/event-stream", .cacheControl: "no-cache"]
        return response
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

extension EventBuffer.Event {
    /// Encodes this event as a server-sent event.
    fileprivate func bytes(for caller: Caller) throws -> ByteBuffer {
        switch content {
        case .task(let task):
            try ByteBuffer(
                event: TaskView(task).shown(to: caller, of: task.spec), as: "task", id: id)
        case .member(let node): try ByteBuffer(event: NodeView(node), as: "node", id: id)
        case .gap(let gap): try ByteBuffer(event: gap, as: EventGap.name, id: id)
        case .keepAlive: ByteBuffer(string: ": \nid: \(id)\n\n")
        }
    }
}

extension ByteBuffer {
    fileprivate init(event: some Encodable, as kind: String, id: String) throws {
        self.init(string: "id: \(id)\nevent: \(kind)\ndata: ")
        try write(json: event, ending: "\n\n")
    }
}
