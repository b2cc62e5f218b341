import Model

/// Buffers local input for a program until its node acknowledges it.
struct PendingInput {
    /// The unacknowledged bytes.
    private(set) var bytes: [UInt8] = []
    /// The offset of `bytes` in the whole input.
    private(set) var place: UInt64 = 0
    /// Whether the input ends after `bytes`.
    private(set) var isAtEnd: Bool
    /// Why some of the input did not arrive; `nil` when all is well.
    private(set) var loss: String?

    private let isTyped: Bool
    /// When the task was last seen queued or awaiting input; `nil` if not tracked.
    private var lastSign: ContinuousClock.Instant?
    /// Whether an attach session has ever been open; `isCutOff` says whether the node has been
    /// unreachable since then.
    private var wasConnected = false
    private var isCutOff = false

    /// The outage length after which the node may have closed a task's input.
    ///
    /// It is just under `ExecSessionCommand.silenceMax`, as the node's timer may start earlier.
    static let absenceMax = ExecSessionCommand.silenceMax - .seconds(3)

    /// Creates an empty buffer; if `isSent` is false, the input counts as already at end of file.
    init(isTyped: Bool, isSent: Bool) {
        self.isTyped = isTyped
        isAtEnd = !isSent
    }

    /// Whether the input has ended, and all of it is acknowledged.
    var isWhole: Bool { isAtEnd && bytes.isEmpty }

    /// Appends bytes of input; an empty `chunk` means end of file.
    mutating func read(_ chunk: [UInt8]) {
        bytes += chunk
        isAtEnd = chunk.isEmpty
    }

    /// Starts a session whose node has accepted the input up to offset `taken`.
    mutating func connected(at taken: UInt64) {
        (wasConnected, isCutOff) = (true, false)
        let isKnown = taken >= place && taken - place <= UInt64(bytes.count)
        guard isKnown || isTyped else {
            return lose("some of the input was lost on its way to the task")
        }
        confirm(upTo: taken)
        // Typed input is not replayed: continue at the node's offset.
        place = taken
    }

    /// Drops the input that the node has acknowledged, up to offset `taken`.
    mutating func confirm(upTo taken: UInt64) {
        guard taken > place else { return }
        bytes.removeFirst(min(bytes.count, Int(clamping: taken - place)))
        place = taken
    }

    /// Notes that the task is queued or awaiting input.
    mutating func heard(at now: ContinuousClock.Instant) { lastSign = now }

    mutating func missedNode() { isCutOff = wasConnected }

    /// Checks, at the task's end, whether an outage may have cut its input short.
    ///
    /// Input that the task chose not to read is no loss.
    mutating func taskEnded(at now: ContinuousClock.Instant) {
        defer { lastSign = nil }
        guard let lastSign, !isTyped else { return }
        if now - lastSign >= PendingInput.absenceMax {
            lose(
                "the task's node was unreachable, so the task may not have received all of "
                    + "its input")
        } else if isCutOff {
            lose(
                "the task ended while the node was unreachable; if the daemon on its node "
                    + "restarted, its input was closed early")
        }
    }

    /// Records why input was lost; the first reason is kept.
    mutating func lose(_ reason: String) {
        if !isWhole { loss = loss ?? reason }
    }
}
