import Cluster
import ControlAPI
import Foundation
import Hummingbird
import Model

/// Serves exec and attach sessions, for tasks on any node.
struct ExecController: Sendable {
    private let driver: NodeDriver
    private let finder: TaskFinder

    /// How long a task's node may be silent before the session is reported lost.
    private static let absenceMax: Duration = ExecSessionCommand.silenceMax
    /// How long one read waits for output; a client's disconnect is noticed only between reads.
    private static let readWait: Duration = .seconds(2)
    /// The keepalive interval for a session whose client has stopped reading.
    static let presenceInterval: Duration = ExecSessionCommand.silenceMax / 4
    /// How long a request to attach waits for its task to run.
    private static let attachWait: Duration = .seconds(10)
    /// The largest body that carries input, in bytes.
    private static let inputSizeBytesMax = ExecSessionCommand.chunkSizeBytesMax
    private static let noResponse = Refusal(
        .unavailable, "the exec or attach request got no response; try again")

    init(_ driver: NodeDriver, _ finder: TaskFinder) {
        (self.driver, self.finder) = (driver, finder)
    }

    func exec(_ context: APIContext) async throws -> Response {
        let body: ExecRequest = try await context.decode()
        let program = try body.program()
        let id = try await finder.container(of: context, for: .exec)
        return try await frames(of: id, .program(program), audit: context.audit)
    }

    /// Attaches to a task's stdin and terminal, after waiting for the task to run.
    func attach(_ context: APIContext) async throws -> Response {
        let id = try await finder.container(of: context, for: .attach)
        let status = try await driver.task(id, waitAtMost: Self.attachWait) {
            $0.state == .running || $0.state.isTerminal
        }
        guard let status else { throw Refusal(.notFound, "there is no task \(context.id)") }
        let spec = status.spec
        guard spec.options.hasInput || spec.options.terminal != nil || spec.isOfferedInput else {
            throw Refusal(
                .invalid, "task \(id) does not accept input; run it with --stdin or --tty")
        }
        return try await frames(of: id, .input, audit: context.audit)
    }

    private func frames(
        of task: TaskID, _ target: ExecSessionTarget, audit: AuditEntry
    ) async throws -> Response {
        // Open the session before sending headers, so that a refusal is an HTTP error.
        let reply = try await driver.ask(.openExecSession(task, target), audit: audit)
        guard case .execSession(let execSession, let answer) = reply else { throw Self.noResponse }
        let first = ExecSessionFrame(call: execSession.text, inputAt: try Self.place(in: answer))
        return Response { write in
            do {
                try await write(try ByteBuffer(json: first))
                try await Self.passOutput(ask: { try await ask(execSession, to: $0) }, write: write)
            } catch {
                // The program must not outlive its client.
                _ = try? await ask(execSession, to: .close)
                throw error
            }
            _ = try? await ask(execSession, to: .close)
        }
    }

    private static func place(in answer: ExecSessionReply) throws -> UInt64 {
        switch answer {
        case .opened(let place): return place
        case .refused(.overloaded, let reason): throw Refusal(.overloaded, reason)
        case .refused(.invalid, let reason): throw Refusal(.invalid, reason)
        case .refused(.gone, let reason): throw Refusal(.conflict, reason)
        case .refused(.noInput, let reason): throw Refusal(.noInput, reason)
        case .output, .taken, .done: throw Self.noResponse
        }
    }

    /// Streams output until the program ends, however slowly the client reads.
    ///
    /// A client that blocks for hours, such as a pager, keeps its session; a disconnected one makes
    /// `write` throw.
    static func passOutput(
        presenceInterval: Duration = presenceInterval,
        as encode: (ExecSessionReply) throws -> (ByteBuffer, next: UInt64?) = lines,
        ask: @escaping @Sendable (ExecSessionCommand) async throws -> ExecSessionReply,
        write: (ByteBuffer) async throws -> Void
    ) async throws {
        var place: UInt64 = 0
        var lastSign = ContinuousClock.now
        while true {
            let answer: ExecSessionReply
            do {
                answer = try await ask(.read(from: place, waitAtMost: readWait))
            } catch let refusal as Refusal
                where [.unavailable, .overloaded].contains(refusal.code)
            {
                guard ContinuousClock.now - lastSign < absenceMax else {
                    return try await write(try encode(.refused(.gone, refusal.message)).0)
                }
                try await Task.sleep(for: .milliseconds(200))
                continue
            }
            let (lines, next) = try encode(answer)
            // While the write to the client blocks, keep the exec session alive by rereading one
            // offset.
            let question = ExecSessionCommand.read(from: place, waitAtMost: .zero)
            async let _ = repeating(question, every: presenceInterval, ask)
            try await write(lines)
            lastSign = .now
            guard let next else { return }
            place = next
        }
    }

    /// Sends `question` periodically, ignoring replies, until canceled.
    private static func repeating(
        _ question: ExecSessionCommand, every interval: Duration,
        _ ask: @Sendable (ExecSessionCommand) async throws -> ExecSessionReply
    ) async {
        while (try? await Task.sleep(for: interval)) != nil { _ = try? await ask(question) }
    }

    /// Encodes a reply as frames; `next` is the next offset, or `nil` at the end.
    static func lines(of answer: ExecSessionReply) throws -> (ByteBuffer, next: UInt64?) {
        guard case .output(let runs, let next, let end) = answer else {
            var reason = "the session has ended"
            if case .refused(_, let text) = answer { reason = text }
            return (try ByteBuffer(json: ExecSessionFrame(exitCode: 125, failure: reason)), nil)
        }
        var buffer = ByteBuffer()
        for run in runs {
            let stream = run.stream == .stderr ? "stderr" : "stdout"
            try buffer.write(json: ExecSessionFrame(stream: stream, data: Data(run.bytes)))
        }
        switch end {
        case nil: return (buffer.takeLines(), next)
        case .exited(let code)?: try buffer.write(json: ExecSessionFrame(exitCode: code))
        case .failed(let failure)?:
            try buffer.write(
                json: ExecSessionFrame(exitCode: failure.code, failure: failure.message))
        }
        return (buffer, nil)
    }

    // MARK: Input, resize and signals

    func input(_ context: APIContext) async throws -> Response {
        let execSession = try execSession(context.id)
        guard let place = context.query.get("at").flatMap({ UInt64($0) }) else {
            throw InvalidInput("at: expected the byte offset in the input at which the body starts")
        }
        let isEnd = try context.query.flag("end")
        guard let bytes = try await context.body(atMost: Self.inputSizeBytesMax) else {
            throw InvalidInput(
                "the request body is larger than \(Self.inputSizeBytesMax >> 10) KiB; send "
                    + "the input in smaller parts")
        }
        switch try await answer(of: execSession, to: .write(bytes, at: place, isEnd: isEnd)) {
        case .taken(let taken): return try .json(InputView(taken: taken))
        default: throw Refusal(.unavailable, "the input was not acknowledged; try again")
        }
    }

    func resize(_ context: APIContext) async throws -> Response {
        let execSession = try execSession(context.id)
        let size: TerminalView = try await context.decode()
        _ = try await answer(
            of: execSession, to: .resize(TerminalSize(rows: size.rows, columns: size.columns)))
        return .accepted
    }

    func signal(_ context: APIContext) async throws -> Response {
        if let ranks = try await RankChoice(context, of: finder.subject(of: context), driver) {
            let body: SignalRequest = try await context.decode()
            try await ranks.signal(body.signal, audit: context.audit)
            return .accepted
        }
        let task = try await finder.container(of: context, for: .signal)
        let body: SignalRequest = try await context.decode()
        try await driver.ask(.signal(task, body.signal), audit: context.audit)
        return .accepted
    }

    /// The owner of the task in which an exec or attach session runs.
    func owned(_ session: String) async throws -> Owned {
        let id = try execSession(session).container.task
        let spec = try await driver.read { $0.spec(of: id) }
        let task = try await finder.owned("\(spec?.owningTask ?? spec?.owningArray ?? id)")
        return Owned(id: session, description: task.description, owner: task.owner)
    }

    private func execSession(_ text: String) throws -> ExecSessionHandle {
        guard let execSession = ExecSessionHandle(text) else {
            throw Refusal(.notFound, "there is no exec or attach session \(text)")
        }
        return execSession
    }

    private func answer(of execSession: ExecSessionHandle, to command: ExecSessionCommand)
        async throws
        -> ExecSessionReply
    {
        let answer = try await ask(execSession, to: command)
        guard case .refused(let code, let reason) = answer else { return answer }
        throw Refusal(code == .invalid ? .invalid : .notFound, reason)
    }

    private func ask(_ execSession: ExecSessionHandle, to command: ExecSessionCommand) async throws
        -> ExecSessionReply
    {
        let reply = try await driver.ask(.execSession(execSession, command), audit: nil)
        guard case .execSession(_, let answer) = reply else { throw Self.noResponse }
        return answer
    }
}

extension ExecSessionHandle {
    /// The session ID; it is self-contained, so the API node keeps no session state.
    var text: String { "\(number)-\(holder)-\(container)" }

    /// Parses an exec session ID.
    init?(_ text: String) {
        let parts = text.split(separator: "-", maxSplits: 2).map(String.init)
        guard parts.count == 3, let number = UInt64(parts[0]),
            let holder = Wide128(hexadecimal: parts[1]).map(NodeID.init),
            let container = ContainerID(parts[2])
        else { return nil }
        self.init(number: number, container: container, holder: holder)
    }
}
