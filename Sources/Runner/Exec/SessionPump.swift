import CShims
import Dispatch
import Foundation
import Glibc
import Model

/// Copies bytes between a session's client and its program, on a dedicated polling thread.
///
/// Both directions have backpressure: output that the client has not fetched stays in the program's
/// pipe, and input that the program has not read stays with the client.
final class SessionPump: @unchecked Sendable {
    typealias Answer = @Sendable (ExecSessionReply) -> Void

    /// The descriptors that connect the session to its program; each is closed once it is needed
    /// for neither input nor output.
    struct Ends {
        /// The descriptor to which the client's input is written.
        var input: Descriptor?
        var inputKind = InputKind.pipe
        /// The output descriptors; output whose `stream` is `nil` is discarded.
        var outputs: [(descriptor: Descriptor, stream: LogStream?)] = []
        /// A descriptor that becomes readable when the program has ended.
        var witness: Descriptor?
    }

    /// How input is written, and ended.
    enum InputKind {
        case pipe
        /// A packet socket; EOF shuts down only the sending direction.
        case packets
        /// A terminal; EOF is sent as Ctrl-D.
        case terminal
    }

    /// A pending read or write request, and its deadline.
    private struct Waiting {
        var place: UInt64 = 0
        var until: ContinuousClock.Instant
        var answer: Answer
    }

    /// How long output from leftover processes is read after the program ends.
    private static let drainTimeMax: Duration = .seconds(2)
    /// The largest single write, limited by the monitor's packet size.
    private static let packetSizeBytesMax = 8 << 10

    private let endpoint: any SessionEndpoint
    /// Whether a client timeout ends the session, or only its input.
    private let endsWithSilence: Bool
    private let silenceMax: Duration
    private let wake = Wakeup()
    private let lock = NSLock()
    private let over = DispatchSemaphore(value: 0)

    private var output = ExecOutputBuffer()
    private var input: ExecInputBuffer
    private var progress: InputProgress?
    private var lastProgress = ContinuousClock.now
    private var end: ExecSessionEnd?
    private var reader: Waiting?
    private var writer: Waiting?
    private var sizeWanted: TerminalSize?
    private var lastHeard = ContinuousClock.now
    private var isClosing = false
    private var isGone = false

    /// The program's descriptors; only the pump's thread uses this and the fields below.
    private var ends = Ends()
    private var pendingEnd: ExecSessionEnd?
    private var drainUntil: ContinuousClock.Instant?

    init(_ endpoint: any SessionEndpoint, endsWithSilence: Bool, silenceMax: Duration) {
        self.endpoint = endpoint
        self.silenceMax = silenceMax
        self.endsWithSilence = endsWithSilence
        progress = endpoint.progress
        input = ExecInputBuffer(taken: progress?.written ?? 0)
    }

    /// Starts the pump's thread; calls `finished` after the session is cleaned up.
    func start(finished: @escaping @Sendable () -> Void) {
        let thread = Thread { [self] in
            run()
            finished()
            over.signal()
        }
        thread.name = "magpie-call"
        thread.start()
    }

    // MARK: Client commands

    /// Carries a command out, or refuses it; answers exactly once.
    func handle(_ command: ExecSessionCommand, _ answer: @escaping Answer) {
        let ready: [() -> Void] = lock.withLock {
            lastHeard = .now
            if let refusal { return [{ answer(refusal) }] }
            switch command {
            case .open:
                let place = taken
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

    /// The reply to a client that opens the session.
    var opened: ExecSessionReply {
        lock.withLock {
            lastHeard = .now
            return refusal ?? .opened(inputAt: taken)
        }
    }

    /// The offset up to which the client may forget its input.
    private var taken: UInt64 { progress?.read ?? input.taken }

    /// Whether the program has read some offered input, and all that has come so far.
    var isStarved: Bool {
        lock.withLock { progress != nil && taken > 0 && taken == input.taken && !input.isEnded }
    }

    /// The reply to every command once the session is gone or its input abandoned.
    private var refusal: ExecSessionReply? {
        if isGone || wake == nil { return SessionPump.gone }
        return input.isAbandoned ? SessionPump.abandoned : nil
    }

    /// Whether the input was ended because its client was silent.
    var isAbandoned: Bool { lock.withLock { input.isAbandoned } }

    /// How long ago a client was last heard.
    var silence: Duration { lock.withLock { .now - lastHeard } }

    /// Restarts the client's timeout, after a delay that the client did not cause.
    func excuseSilence() { lock.withLock { lastHeard = .now } }

    /// Waits, for a bounded time, until the pump's thread has finished.
    func waitForEnd() { _ = over.wait(timeout: .now() + SessionPump.endSecondsMax) }

    private static let endSecondsMax = 15.0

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

    /// Answers the pending read, if there is output or its time is up.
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
        let taken = taken
        if let earlier = writer { steps.append { earlier.answer(.taken(upTo: taken)) } }
        writer = nil
        guard taken == place, !bytes.isEmpty else {
            return steps + [{ answer(.taken(upTo: taken)) }]
        }
        // The buffer is full: delay the reply until there is room, so the client does not spin.
        writer = Waiting(until: .now + ExecSessionCommand.writeWaitMax, answer: answer)
        return steps
    }

    private func writerSteps() -> [() -> Void] {
        let wantsMore = progress == nil ? input.hasRoom : taken == input.taken || end != nil
        guard let waiting = writer, wantsMore || waiting.until <= .now else { return [] }
        writer = nil
        let taken = taken
        return [{ waiting.answer(.taken(upTo: taken)) }]
    }

    // MARK: The thread

    /// A loop iteration longer than this means that the daemon was suspended.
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
            // Do not count the daemon's own suspension as client silence.
            if ContinuousClock.now - lastTurn > max(silenceMax / 2, Self.turnTimeMax) {
                excuseSilence()
            }
            lastTurn = .now
        }
        noteProgress()
        endpoint.close()
        ends = Ends()
        let left: [() -> Void] = lock.withLock {
            isGone = true
            let last = progress.map { ExecSessionReply.taken(upTo: $0.read) } ?? Self.gone
            return [(reader.take(), Self.gone), (writer.take(), last)].map { entry, reply in
                { entry?.answer(reply) }
            }
        }
        for step in left { step() }
    }

    /// Whether the thread has nothing more to do.
    private func isOver() -> Bool {
        lock.withLock {
            if isClosing { return true }
            guard ContinuousClock.now - lastHeard > silenceMax else { return false }
            // For an attach session, a client timeout just closes the input; the pump keeps running
            // until conmon exits.
            if !endsWithSilence, end == nil, ends.inputKind == .packets { input.abandon() }
            return endsWithSilence || end != nil
        }
    }

    private func turn() {
        let (hasInput, hasRoom) = lock.withLock { (!input.waiting.isEmpty, output.room > 0) }
        let ready = Descriptor.ready(
            reading: [wake?.descriptor, ends.witness]
                + ends.outputs.filter { hasRoom || $0.stream == nil }.map(\.descriptor),
            writing: hasInput ? [ends.input] : [], until: .now + sleepTime)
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
        noteProgress()
        let steps = lock.withLock {
            if let pendingEnd, ends.outputs.isEmpty { end = pendingEnd }
            return readerSteps() + writerSteps()
        }
        for step in steps { step() }
    }

    /// The longest that the pump's thread sleeps, which bounds how late a timeout can fire.
    private var sleepTime: Duration {
        lock.withLock {
            // No event tells that a program has read from its pipe.
            if writer != nil, progress != nil {
                return min((.now - lastProgress) / 4, .milliseconds(100))
            }
            let isAwaited = reader != nil || writer != nil || drainUntil != nil
            return isAwaited ? .milliseconds(100) : .seconds(1)
        }
    }

    private func noteProgress() {
        guard let now = endpoint.progress else { return }
        lock.withLock {
            if progress != now { lastProgress = .now }
            progress = now
        }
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
        // The program must see a new size before the keys that were typed after it.
        resizeIfDue()
        var count = part.count
        if let target = ends.input {
            count = endpoint.write(part, to: target)
            if count < 0, errno == EAGAIN || errno == EINTR { return }
            // The program stopped reading: discard its input, as a shell would.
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
        endpoint.inputEnded()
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
                // conmon has exited, so the task has ended.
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
