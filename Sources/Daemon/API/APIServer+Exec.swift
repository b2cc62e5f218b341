import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Hummingbird
import Model
import NIOCore

/// Calls: programs that clients start in tasks, and what they type, by way of any node.
extension APIServer {
    /// How long a task's node may be silent before its client is told that the call is lost.
    private static let absenceMax: Duration = ExecSessionCommand.silenceMax
    /// How long one look at a call waits for output; a client that went away is noticed with the next.
    private static let readWait: Duration = .seconds(2)
    /// How often the task's node hears of a client that takes nothing, before it would end the call.
    static let presenceInterval: Duration = ExecSessionCommand.silenceMax / 4
    /// How long a request to attach waits for its task to run.
    private static let attachWait: Duration = .seconds(10)
    /// The largest body that carries input, in bytes.
    private static let inputSizeBytesMax = ExecSessionCommand.chunkSizeBytesMax

    func exec(_ request: Request, _ fragment: String) async throws -> Response {
        let body: ExecRequest = try await decode(request)
        let program = try body.program()
        let id = try await container(fragment, for: .exec)
        return try await frames(of: request, to: id, .program(program))
    }

    /// Connects with a task's own input and terminal; waits for the task to run, as its client does.
    func attach(_ request: Request, _ fragment: String) async throws -> Response {
        let id = try await container(fragment, for: .attach)
        let status = try await driver.task(id, waitAtMost: APIServer.attachWait) {
            $0.state == .running || $0.state.isTerminal
        }
        guard let status else { throw Refusal(.notFound, "there is no task \(fragment)") }
        guard status.spec.options.hasInput || status.spec.options.terminal != nil else {
            // Clients stop reattaching when the message contains "input".
            throw Refusal(
                .invalid, "task \(id) does not accept input; run it with --stdin or --tty")
        }
        return try await frames(of: request, to: id, .input)
    }

    private func frames(
        of request: Request, to task: TaskID, _ target: ExecSessionTarget
    ) async throws -> Response {
        // Refusals come before the headers, so that they can be errors.
        guard case .call(let call, let answer) = try await ask(.openCall(task, target))
        else {
            throw Refusal(.unavailable, "the exec or attach request got no response; try again")
        }
        let place = try APIServer.place(in: answer)
        let server = self
        return Response(
            status: .ok, headers: [.contentType: APIPaths.frames],
            body: ResponseBody { writer in
                do {
                    let first = ExecSessionFrame(call: call.text, inputAt: place)
                    try await writer.write(try APIServer.line(first))
                    try await APIServer.passOutput {
                        try await server.ask(call, to: $0)
                    } write: {
                        try await writer.write($0)
                    }
                } catch {
                    // The program is not to outlive its client.
                    _ = try? await server.ask(.call(call, .close))
                    throw error
                }
                _ = try? await server.ask(.call(call, .close))
                try await writer.finish(nil)
            })
    }

    private static func place(in answer: ExecSessionReply) throws -> UInt64 {
        switch answer {
        case .opened(let place): return place
        case .refused(.overloaded, let reason): throw Refusal(.overloaded, reason)
        case .refused(.invalid, let reason): throw Refusal(.invalid, reason)
        case .refused(.gone, let reason): throw Refusal(.conflict, reason)
        case .output, .taken, .done:
            throw Refusal(.unavailable, "the exec or attach request got no response; try again")
        }
    }

    /// Passes output on until the program has ended, however slowly its client reads.
    ///
    /// A client that takes nothing for hours, such as a pager, is there all the same; one that is gone
    /// makes `write` throw.
    static func passOutput(
        presenceInterval: Duration = presenceInterval,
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
                    return try await write(
                        try line(ExecSessionFrame(exitCode: 125, failure: refusal.message)))
                }
                try await Task.sleep(for: .milliseconds(200))
                continue
            }
            let (lines, next) = try lines(of: answer, after: place)
            // Asked again from the same place: that confirms nothing. Ends with this turn of the loop.
            let question = ExecSessionCommand.read(from: place, waitAtMost: .zero)
            async let _ = repeating(question, every: presenceInterval, ask)
            try await write(lines)
            lastSign = .now
            guard let next else { return }
            place = next
        }
    }

    /// Asks again and again, whatever the answer, until the task is canceled.
    private static func repeating(
        _ question: ExecSessionCommand, every interval: Duration,
        _ ask: @Sendable (ExecSessionCommand) async throws -> ExecSessionReply
    ) async {
        while (try? await Task.sleep(for: interval)) != nil { _ = try? await ask(question) }
    }

    /// What is sent of an answer, and where to go on; nowhere when it was the last one.
    private static func lines(
        of answer: ExecSessionReply, after place: UInt64
    ) throws -> (ByteBuffer, next: UInt64?) {
        guard case .output(let runs, let next, let end) = answer else {
            var reason = "the session has ended"
            if case .refused(_, let text) = answer { reason = text }
            return (try line(ExecSessionFrame(exitCode: 125, failure: reason)), nil)
        }
        var buffer = ByteBuffer()
        for run in runs {
            let stream = run.stream == .stderr ? "stderr" : "stdout"
            var line = try line(ExecSessionFrame(stream: stream, data: Data(run.bytes)))
            buffer.writeBuffer(&line)
        }
        switch end {
        case nil:
            // An empty line now and then shows whether anybody still listens.
            if runs.isEmpty { buffer.writeString("\n") }
            return (buffer, next)
        case .exited(let code)?:
            var line = try line(ExecSessionFrame(exitCode: code))
            buffer.writeBuffer(&line)
        case .failed(let failure)?:
            var line = try line(ExecSessionFrame(exitCode: failure.code, failure: failure.message))
            buffer.writeBuffer(&line)
        }
        return (buffer, nil)
    }

    private static func line(_ frame: ExecSessionFrame) throws -> ByteBuffer {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        var buffer = ByteBuffer(bytes: try encoder.encode(frame))
        buffer.writeString("\n")
        return buffer
    }

    // MARK: To the program

    func input(_ request: Request, _ text: String) async throws -> Response {
        let call = try call(text)
        let parameters = request.uri.queryParameters
        guard let place = parameters.get("at").flatMap({ UInt64($0) }) else {
            throw InvalidInput("at: expected the byte offset in the input at which the body starts")
        }
        let isEnd: Bool
        switch parameters.get("end") {
        case nil, "false": isEnd = false
        case "true": isEnd = true
        case let other?: throw InvalidInput("end: expected true or false, got \(other)")
        }
        let bytes: [UInt8]
        do {
            let buffer = try await request.body.collect(upTo: APIServer.inputSizeBytesMax)
            bytes = Array(buffer.readableBytesView)
        } catch is NIOTooManyBytesError {
            throw InvalidInput(
                "the request body is larger than \(APIServer.inputSizeBytesMax >> 10) KiB; send "
                    + "the input in smaller parts")
        }
        switch try await answer(of: call, to: .write(bytes, at: place, isEnd: isEnd)) {
        case .taken(let taken): return try json(InputView(taken: taken))
        default: throw Refusal(.unavailable, "the input was not acknowledged; try again")
        }
    }

    func resize(_ request: Request, _ text: String) async throws -> Response {
        let call = try call(text)
        let size: TerminalView = try await decode(request)
        _ = try await answer(
            of: call, to: .resize(TerminalSize(rows: size.rows, columns: size.columns)))
        return try json([String: String](), status: .accepted)
    }

    func call(_ text: String) throws -> Call {
        guard let call = Call(text) else {
            throw Refusal(.notFound, "there is no exec or attach session \(text)")
        }
        return call
    }

    private func answer(of call: Call, to command: ExecSessionCommand) async throws
        -> ExecSessionReply
    {
        let answer = try await ask(call, to: command)
        guard case .refused(let code, let reason) = answer else { return answer }
        throw Refusal(code == .invalid ? .invalid : .notFound, reason)
    }

    private func ask(_ call: Call, to command: ExecSessionCommand) async throws -> ExecSessionReply
    {
        guard case .call(_, let answer) = try await ask(.call(call, command)) else {
            throw Refusal(.unavailable, "the exec or attach request got no response; try again")
        }
        return answer
    }
}

extension Call {
    /// All that a node needs to know of a call: what it is asked next needs no memory of it.
    var text: String { "\(number)-\(holder)-\(container)" }

    /// Reads what `text` gave.
    init?(_ text: String) {
        let parts = text.split(separator: "-", maxSplits: 2).map(String.init)
        guard parts.count == 3, let number = UInt64(parts[0]),
            let holder = Wide128(hexadecimal: parts[1]).map(NodeID.init),
            let container = ContainerID(parts[2])
        else { return nil }
        self.init(number: number, container: container, holder: holder)
    }
}
