import CShims
import Dispatch
import Foundation
import Glibc
import Model

/// The task's side of an exec or attach session.
///
/// Every method runs on the pump's thread.
protocol SessionEndpoint: AnyObject {
    /// Makes the other end, and says by which descriptors it is reached; the pump closes them.
    func open() throws(ContainerFailure) -> SessionPump.Ends
    /// The program has ended: how.
    func ended() -> ExecSessionEnd
    /// Nobody listens any more: what belongs to the call alone is to end.
    func close()
    /// The client's terminal has this size now.
    func resize(_ size: TerminalSize)
}

/// Copies bytes between a session's client and its program, on a thread that sleeps until it can.
///
/// Both directions have backpressure: output that the client has not fetched stays in the program's
/// pipe, and input that the program has not read stays with the client.
final class SessionPump: @unchecked Sendable {
    typealias Answer = @Sendable (ExecSessionReply) -> Void

    /// The descriptors at the program's side; each is closed when it is neither input nor output.
    struct Ends {
        /// Where input goes.
        var input: Descriptor?
        var inputKind = InputKind.pipe
        /// Where output comes from; without a stream it is thrown away.
        var outputs: [(descriptor: Descriptor, stream: LogStream?)] = []
        /// Becomes readable when the program has ended.
        var witness: Descriptor?
    }

    /// How input is written, and ended.
    enum InputKind {
        case pipe
        /// A packet socket, of which the other direction stays open.
        case packets
        /// Ends with a character.
        case terminal
    }

    /// Something that waits, and until when.
    private struct Waiting {
        var place: UInt64 = 0
        var until: ContinuousClock.Instant
        var answer: Answer
    }

    /// How long output may follow a program's end, from what it has left behind.
    private static let drainTimeMax: Duration = .seconds(2)
    /// How much is written at once: no more than the monitor takes in a packet.
    private static let packetSizeBytesMax = 8 << 10

    private let endpoint: any SessionEndpoint
    /// Whether the call ends when nobody asks; else its input does.
    private let endsWithSilence: Bool
    private let silenceMax: Duration
    private let wake = Wakeup()
    private let lock = NSLock()
    private let over = DispatchSemaphore(value: 0)

    private var output = ExecOutputBuffer()
    private var input = ExecInputBuffer()
    private var end: ExecSessionEnd?
    private var reader: Waiting?
    private var writer: Waiting?
    private var sizeWanted: TerminalSize?
    private var lastHeard = ContinuousClock.now
    private var isClosing = false
    private var isGone = false

    /// The thread's own.
    private var ends = Ends()
    private var pendingEnd: ExecSessionEnd?
    private var drainUntil: ContinuousClock.Instant?

    init(_ endpoint: any SessionEndpoint, endsWithSilence: Bool, silenceMax: Duration) {
        self.endpoint = endpoint
        self.silenceMax = silenceMax
        self.endsWithSilence = endsWithSilence
    }

    /// Begins; `finished` is told when nothing is left.
    func start(finished: @escaping @Sendable () -> Void) {
        let thread = Thread { [self] in
            run()
            finished()
            over.signal()
        }
        thread.name = "magpie-call"
        thread.start()
    }

    // MARK: What the client wants

    /// Carries a command out, or refuses it; answers exactly once.
    func handle(_ command: ExecSessionCommand, _ answer: @escaping Answer) {
        let ready: [() -> Void] = lock.withLock {
            lastHeard = .now
            if let refusal { return [{ answer(refusal) }] }
            switch command {
            case .open:
                let place = input.taken
                return [{ answer(.opened(inputAt: place)) }]
            case .read(let place, let wait): return read(from: place, wait, answer)
            case .write(let bytes, let place, let isEnd):
                return write(bytes, at: place, isEnd: isEnd, answer)
            case .resize(let size): sizeWanted = size
            case .close: isClosing = endsWithSilence
            }
            return [{ answer(.done) }]
        }
        for step in ready { step() }
        wake?.signal()
    }

    /// What tells a client that it is connected.
    var opened: ExecSessionReply {
        lock.withLock {
            lastHeard = .now
            return refusal ?? .opened(inputAt: input.taken)
        }
    }

    /// What every command is answered once nothing can come of it.
    private var refusal: ExecSessionReply? {
        if isGone || wake == nil { return SessionPump.gone }
        return input.isAbandoned ? SessionPump.abandoned : nil
    }

    /// Whether the input was ended because its client was silent.
    var isAbandoned: Bool { lock.withLock { input.isAbandoned } }

    /// The client's silence so far is not its fault.
    func excuseSilence() { lock.withLock { lastHeard = .now } }

    /// Waits until nothing is left, for a bounded time.
    func waitForEnd() { _ = over.wait(timeout: .now() + SessionPump.endSecondsMax) }

    private static let endSecondsMax = 15.0

    /// Ends the call from this side.
    func close() {
        lock.withLock { isClosing = true }
        wake?.signal()
    }

    private static let gone = ExecSessionReply.refused(.gone, "the session has ended")
    private static let abandoned = ExecSessionReply.refused(
        .noInput, "the task's input was closed because no client was attached for too long")

    private func read(
        from place: UInt64, _ wait: Duration, _ answer: @escaping Answer
    ) -> [() -> Void] {
        var steps: [() -> Void] = []
        if let earlier = reader {
            steps.append { earlier.answer(.output([], next: earlier.place, end: nil)) }
        }
        reader = Waiting(
            place: place, until: .now + min(wait, ExecSessionCommand.readWaitMax), answer: answer)
        return steps + readerSteps(isOver: wait <= .zero)
    }

    /// Answers the reader, if there is something for it or its time is up.
    private func readerSteps(isOver: Bool = false) -> [() -> Void] {
        guard let waiting = reader else { return [] }
        guard let (runs, next) = output.read(from: waiting.place) else {
            reader = nil
            let reason = "no output is available at offset \(waiting.place)"
            return [{ waiting.answer(.refused(.invalid, reason)) }]
        }
        let end = next == output.end ? end : nil
        guard !runs.isEmpty || end != nil || isOver || waiting.until <= .now else { return [] }
        reader = nil
        return [{ waiting.answer(.output(runs, next: next, end: end)) }]
    }

    private func write(
        _ bytes: [UInt8], at place: UInt64, isEnd: Bool, _ answer: @escaping Answer
    ) -> [() -> Void] {
        guard bytes.count <= ExecSessionCommand.chunkSizeBytesMax,
            input.take(bytes, at: place, isEnd: isEnd)
        else {
            let reason =
                "input at offset \(place) is out of sequence; the next offset is \(input.taken)"
            return [{ answer(.refused(.invalid, reason)) }]
        }
        var steps: [() -> Void] = []
        let taken = input.taken
        if let earlier = writer { steps.append { earlier.answer(.taken(upTo: taken)) } }
        writer = nil
        guard taken == place, !bytes.isEmpty else {
            return steps + [{ answer(.taken(upTo: taken)) }]
        }
        // No room at all: the answer waits for some, so that nobody asks again and again.
        writer = Waiting(until: .now + ExecSessionCommand.writeWaitMax, answer: answer)
        return steps
    }

    private func writerSteps() -> [() -> Void] {
        guard let waiting = writer, input.hasRoom || waiting.until <= .now else { return [] }
        writer = nil
        let taken = input.taken
        return [{ waiting.answer(.taken(upTo: taken)) }]
    }

    // MARK: The thread

    /// Far longer than any sleep of a turn.
    private static let turnTimeMax: Duration = .seconds(10)

    private func run() {
        magpie_block_broken_pipes()
        do {
            ends = try endpoint.open()
            for end in ends.outputs { end.descriptor.setNonBlocking() }
            ends.input?.setNonBlocking()
        } catch {
            lock.withLock { end = .failed(error) }
        }
        var lastTurn = ContinuousClock.now
        while !isOver() {
            turn()
            // A daemon that stood still has heard nobody.
            if ContinuousClock.now - lastTurn > max(silenceMax / 2, Self.turnTimeMax) {
                excuseSilence()
            }
            lastTurn = .now
        }
        endpoint.close()
        ends = Ends()
        let left: [() -> Void] = lock.withLock {
            isGone = true
            let waiting = [reader, writer].compactMap { $0 }
            (reader, writer) = (nil, nil)
            return waiting.map { entry in { entry.answer(SessionPump.gone) } }
        }
        for step in left { step() }
    }

    /// Whether the thread has nothing more to do.
    private func isOver() -> Bool {
        lock.withLock {
            if isClosing { return true }
            guard ContinuousClock.now - lastHeard > silenceMax else { return false }
            // A task's input has no end of its own, but the monitor's: only it ends.
            if !endsWithSilence, end == nil, ends.inputKind == .packets { input.abandon() }
            return endsWithSilence || end != nil
        }
    }

    private func turn() {
        let (hasInput, hasRoom) = lock.withLock { (!input.waiting.isEmpty, output.room > 0) }
        let ready = Descriptor.ready(
            reading: [wake?.descriptor, ends.witness]
                + ends.outputs.filter { hasRoom || $0.stream == nil }.map(\.descriptor),
            writing: hasInput ? [ends.input] : [], until: .now + .milliseconds(sleepMilliseconds))
        wake?.clear(ifAmong: ready)
        if let witness = ends.witness, ready.contains(witness.number) { programEnded() }
        if hasInput { passInput() }
        endInputIfDue()
        let heard = ends.outputs.indices.filter {
            ready.contains(ends.outputs[$0].descriptor.number)
        }
        for index in heard.reversed() { takeOutput(index) }
        if let drainUntil, hasRoom, heard.isEmpty, drainUntil < .now {
            while !ends.outputs.isEmpty { dropOutput(0) }
        }
        resizeIfDue()
        let steps = lock.withLock {
            if let pendingEnd, ends.outputs.isEmpty { end = pendingEnd }
            return readerSteps() + writerSteps()
        }
        for step in steps { step() }
    }

    /// How long the thread sleeps at most: waits may end a little late.
    private var sleepMilliseconds: Int32 {
        lock.withLock { reader != nil || writer != nil } || drainUntil != nil ? 100 : 1_000
    }

    private func programEnded() {
        ends.witness = nil
        pendingEnd = endpoint.ended()
        drainUntil = .now + SessionPump.drainTimeMax
        ends.input = nil
    }

    private func dropOutput(_ index: Int) {
        let descriptor = ends.outputs.remove(at: index).descriptor
        if ends.input === descriptor { ends.input = nil }
    }

    private func passInput() {
        let part = lock.withLock { Array(input.waiting.prefix(SessionPump.packetSizeBytesMax)) }
        var count = part.count
        if let target = ends.input {
            count = Glibc.write(target.number, part, part.count)
            if count < 0, errno == EAGAIN || errno == EINTR { return }
            // The program reads no more: what is sent to it is taken and forgotten, as by a shell.
            if count < 0 { count = part.count }
        }
        lock.withLock { input.passed(count) }
    }

    private func endInputIfDue() {
        let isDue = lock.withLock { input.isEnded && input.waiting.isEmpty }
        guard isDue, let target = ends.input.take() else { return }
        switch ends.inputKind {
        case .pipe: target.close()
        case .packets: shutdown(target.number, Int32(SHUT_WR))
        case .terminal: _ = target.write([4])
        }
    }

    private func takeOutput(_ index: Int) {
        let end = ends.outputs[index]
        var buffer = [UInt8](repeating: 0, count: 64 << 10)
        let room = end.stream == nil ? buffer.count : lock.withLock { output.room }
        guard room > 0 else { return }
        let count = Glibc.read(end.descriptor.number, &buffer, min(room, buffer.count))
        if count < 0, errno == EAGAIN || errno == EINTR { return }
        guard count > 0 else {
            if end.stream == nil {
                // The monitor is gone, and with it the task.
                pendingEnd = .exited(0)
            }
            return dropOutput(index)
        }
        guard let stream = end.stream else { return }
        lock.withLock { output.append(buffer[..<count], of: stream) }
    }

    private func resizeIfDue() {
        let size = lock.withLock {
            defer { sizeWanted = nil }
            return sizeWanted
        }
        if let size { endpoint.resize(size) }
    }
}
