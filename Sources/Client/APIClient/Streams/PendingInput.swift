import Model

/// What was read here for a program, as far as it has not said that it has it.
struct PendingInput {
    /// What is to be sent, perhaps again.
    private(set) var bytes: [UInt8] = []
    /// Where that begins in all of the input, in bytes.
    private(set) var place: UInt64 = 0
    /// Whether nothing follows it.
    private(set) var isAtEnd: Bool
    /// Why some of the input did not arrive; `nil` when all is well.
    private(set) var loss: String?

    private let isTyped: Bool
    /// When a task last waited for its input, or did not run yet; `nil` when nobody asks.
    private var lastSign: ContinuousClock.Instant?
    /// Whether a call was open, and whether the node could not be reached since the last one began.
    private var wasConnected = false
    private var isCutOff = false

    /// After how long without a sign of it a task's input may have ended: its node waits for
    /// `ExecSessionCommand.silenceMax`, and may have heard of us for the last time a little earlier.
    static let absenceMax = ExecSessionCommand.silenceMax - .seconds(3)

    /// Begins with nothing; where nothing is sent, that is all.
    init(isTyped: Bool, isSent: Bool) {
        self.isTyped = isTyped
        isAtEnd = !isSent
    }

    /// Whether the program has all that there was, or will be.
    var isWhole: Bool { isAtEnd && bytes.isEmpty }

    /// This came in; nothing at the end.
    mutating func read(_ chunk: [UInt8]) {
        bytes += chunk
        isAtEnd = chunk.isEmpty
    }

    /// A call to the program has begun: its node has taken the input up to there.
    mutating func connected(at taken: UInt64) {
        (wasConnected, isCutOff) = (true, false)
        let isKnown = taken >= place && taken - place <= UInt64(bytes.count)
        guard isKnown || isTyped else {
            return lose("some of the input was lost on its way to the task")
        }
        confirm(upTo: taken)
        // A terminal has no past: what is typed now goes on where the node is.
        place = taken
    }

    /// The program's node has taken the input up to there.
    mutating func confirm(upTo taken: UInt64) {
        guard taken > place else { return }
        bytes.removeFirst(min(bytes.count, Int(clamping: taken - place)))
        place = taken
    }

    /// The task waits for its input, or does not run yet.
    mutating func heard(at now: ContinuousClock.Instant) { lastSign = now }

    /// The node could not be reached.
    mutating func missedNode() { isCutOff = wasConnected }

    /// The task has ended.
    ///
    /// What it did not want to read is no loss; but its input may have been ended for it while nobody
    /// could send any.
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

    /// No more input arrives, for this reason; the first one counts.
    mutating func lose(_ reason: String) {
        if !isWhole { loss = loss ?? reason }
    }
}
