import AsyncHTTPClient
package import Console
package import ControlAPI
import Dispatch
import Foundation
import Model
import NIOCore
import NIOHTTP1
import OperatingSystem

/// Forwards standard input to a task or exec session, and resumes after a lost connection.
///
/// One block of input is in flight at a time. The program's node replies when it is ready for more.
/// The reply gives the offset reached, so that nothing is lost or duplicated.
package final class InputForwarder: @unchecked Sendable {
    /// The destination of the input.
    package enum Receiver: Sendable {
        /// An open exec session.
        case execSession(String, inputAt: UInt64)
        /// The input goes to this task, through attach sessions that the forwarder opens itself.
        case task(String)
    }

    private let connection: Connection
    private let sendsInput: Bool
    private let terminal: Terminal?
    /// Returns the next bytes, or none at the end; it may block.
    private let nextChunk: @Sendable () -> [UInt8]
    private let inputEnd: InputEnd?
    private let lock = NSLock()
    private let source = DispatchQueue(label: "magpie.input")
    /// The ID of the open exec session, and the connection to the only node that knows that ID.
    private var execSession: (id: String, node: Connection)?
    private var tasks: [Task<Void, Never>] = []
    private var pending: PendingInput

    /// The maximum size of one read, which is also the limit that a node accepts per request.
    private static let chunkSizeBytesMax = 64 << 10
    private static let pause: Duration = .milliseconds(100)

    /// Creates a forwarder; with a terminal, it forwards resizes too.
    package init(
        connection: Connection, sendsInput: Bool, terminal: Terminal?,
        from nextChunk: (@Sendable () -> [UInt8])? = nil
    ) {
        inputEnd = nextChunk == nil && terminal == nil ? InputEnd() : nil
        self.nextChunk = nextChunk ?? { InputForwarder.chunk(of: 0) }
        self.connection = connection
        self.sendsInput = sendsInput
        self.terminal = terminal
        pending = PendingInput(isTyped: terminal != nil, isSent: sendsInput)
    }

    /// Why some of the input did not arrive; `nil` when all is well.
    package var loss: String? { lock.withLock { pending.loss } }

    /// Forwards in the background, until `end`.
    package func begin(_ receiver: Receiver) {
        var tasks: [Task<Void, Never>] = []
        switch receiver {
        case .execSession(let id, let place): connect(to: id, on: connection, at: place)
        case .task(let id):
            heard()
            tasks.append(Task { [self] in await holdExecSession(to: id) })
        }
        if sendsInput { tasks.append(Task { [self] in await sendAll() }) }
        terminal?.onResize { [self] in Task { await self.tellSize() } }
        lock.withLock { self.tasks = tasks }
    }

    /// Stops forwarding once the program has exited; if the task's stdin was closed early, records
    /// that input was lost.
    package func end(of task: TaskView? = nil) {
        let tasks = lock.withLock {
            if task?.has(.inputClosed) == true { pending.lose(AttemptFact.inputClosed.rawValue) }
            pending.taskEnded(at: .now)
            return self.tasks
        }
        for task in tasks { task.cancel() }
    }

    /// Stops forwarding, and waits until the source is no longer read.
    func finish() async {
        end()
        for task in lock.withLock({ tasks }) { await task.value }
    }

    // MARK: The session

    private func connect(to id: String, on node: Connection, at place: UInt64) {
        lock.withLock {
            pending.connected(at: place)
            execSession = (id, node)
        }
    }

    /// Stays attached to a task's standard input, reconnecting as needed, until the task has ended.
    private func holdExecSession(to task: String) async {
        while !Task.isCancelled {
            do {
                let node = try await connection.pinned()
                _ = try await node.readFrames("\(APIPaths.task(task))/attach", method: .POST) {
                    (frames: [ExecSessionFrame]) -> Never? in
                    // Don't count an exit frame as a sign of life from the task, since the frame
                    // may only report that the task's node is unreachable.
                    if !frames.contains(where: { $0.exitCode != nil }) { heard() }
                    for frame in frames {
                        guard let id = frame.call else { continue }
                        terminal?.passInterrupt()
                        connect(to: id, on: node, at: frame.inputAt ?? 0)
                        await tellSize()
                    }
                    return nil
                }
            } catch let error as ServerError where error.code == .conflict {
                // A conflict means that the task is queued or has ended, or that its node lost the
                // task's standard input. Find out which.
                if await isOver(task, error) { return }
            } catch {
                // The node is unreachable; the reader of the task's output reports that.
                if !(error is ServerError) { lock.withLock { pending.missedNode() } }
            }
            lock.withLock { execSession = nil }
            try? await Task.sleep(for: InputForwarder.pause)
        }
    }

    private func isOver(_ task: String, _ error: ServerError) async -> Bool {
        let view = try? await connection.task(task)
        guard let view else { return false }
        if view.isTerminal {
            lock.withLock { pending.taskEnded(at: .now) }
            return true
        }
        guard view.state == .running else {
            heard()
            return false
        }
        guard error.subcode == ErrorBody.noInput else { return false }
        lock.withLock { pending.lose(error.message) }
        Output.notice(error.message)
        return true
    }

    private func heard() { lock.withLock { pending.heard(at: .now) } }

    private func tellSize() async {
        guard terminal != nil, let size = Terminal.sizeHere,
            let execSession = lock.withLock({ execSession })
        else { return }
        _ = try? await execSession.node.ask(
            .POST, APIPaths.execSession(execSession.id) + "/resize", size)
    }

    // MARK: Input

    private func sendAll() async {
        while !Task.isCancelled {
            if lock.withLock({ pending.bytes.isEmpty && !pending.isAtEnd }) { await read() }
            guard await sendOnce() else {
                try? await Task.sleep(for: InputForwarder.pause)
                continue
            }
            if lock.withLock({ pending.isWhole }) { return }
        }
    }

    /// Sends the pending input; returns whether the node acknowledged the request.
    private func sendOnce() async -> Bool {
        let (known, input) = lock.withLock { (self.execSession, pending) }
        guard let execSession = known else { return false }
        let end = input.isAtEnd ? "&end=true" : ""
        let path = "\(APIPaths.execSession(execSession.id))/input?at=\(input.place)\(end)"
        let answer = try? await execSession.node.upload(
            .POST, path, .bytes(ByteBuffer(bytes: input.bytes)))
        guard let view: InputView = try? answer?.decoded() else { return false }
        lock.withLock { pending.confirm(upTo: view.taken) }
        return true
    }

    /// Reads the next input, on a thread that may block.
    private func read() async {
        let bytes = await withCheckedContinuation { continuation in
            source.async { [nextChunk] in continuation.resume(returning: nextChunk()) }
        }
        if bytes.isEmpty { try? await inputEnd?.settle() }
        lock.withLock { pending.read(bytes) }
    }

    /// Reads the next chunk; empty at end of file.
    static func chunk(of descriptor: Int32) -> [UInt8] {
        Descriptor(borrowing: descriptor).read(atMost: chunkSizeBytesMax) ?? []
    }
}
