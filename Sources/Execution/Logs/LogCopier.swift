import Model

/// Paces the replication of log tails to other nodes, so that the logs survive the loss of this
/// node.
///
/// Each log has one excerpt in flight; the next starts at the position that all replicas have
/// acknowledged. All of a node's logs share one bandwidth limit. If a program writes faster than
/// that, only its newest output is sent.
struct LogCopier: Sendable {
    /// The next step for one log.
    enum Step: Equatable {
        /// Read the log from this position, waiting for output.
        case read(LogStart)
        /// Send the excerpt just read to these nodes.
        case send([NodeID])
        /// Check the log again at this time.
        case wait(until: Instant)
        /// Nothing is to be done, now or later.
        case idle
    }

    /// The replication state of one log.
    private struct Copying: Sendable {
        enum Phase: Hashable {
            case paused(until: Instant)
            case reading
            case sent(LogCursor, isEnd: Bool, waitingFor: Set<NodeID>, until: Instant)
        }

        var phase: Phase
        /// The position that each replica has acknowledged.
        var kept: [NodeID: LogCursor] = [:]
        /// Consecutive tries to copy the log that found no peer or got no acknowledgement.
        var failures = 0
        /// How long to pause after the log excerpt that is being sent.
        var pauseLength = LogCopier.interval
    }

    private var logs: [ContainerID: Copying] = [:]
    /// The logs whose replication was abandoned for lack of acknowledgements, oldest first.
    private var givenUp: [ContainerID] = []
    private var allowance: Allowance

    /// The most logs that are copied at a time.
    static let logsMax = 4_096
    /// The bytes of output that a node sends per second, to all peers together.
    static let bytesPerSecond = 1 << 20
    /// How many bytes of output may be sent at once after a quiet time.
    static let burstBytes = 4 << 20
    /// The minimum pause between two excerpts of a log; the pause after a large excerpt is longer,
    /// so that logs share the bandwidth fairly.
    static let interval: Duration = .seconds(1)
    /// The maximum pause between a log's excerpts.
    static let pauseMax: Duration = .seconds(10)
    /// The timeout for a replica's acknowledgement.
    static let answerTime: Duration = .seconds(3)
    /// After this many failures in a row, copying a log stops until it is re-added or peers change.
    static let failuresMax = 8
    /// How many logs are remembered for a retry after their copying was abandoned.
    static let givenUpMax = 4_096
    /// How many logs whose copying was abandoned are retried at once.
    static let resumedMax = 256

    init(at now: Instant) {
        allowance = Allowance(at: now)
    }

    /// How many logs are being copied.
    var count: Int { logs.count }

    /// Begins to copy a log.
    ///
    /// - Returns: `false` if it is already being copied, or `logsMax` is reached.
    mutating func add(_ id: ContainerID, at now: Instant) -> Bool {
        guard logs[id] == nil, logs.count < LogCopier.logsMax else { return false }
        logs[id] = Copying(phase: .paused(until: now))
        givenUp.removeAll { $0 == id }
        return true
    }

    /// Resumes abandoned log replication, even for programs that have ended.
    ///
    /// - Returns: The resumed logs; more may be left for the next call.
    mutating func resume(at now: Instant) -> [ContainerID] {
        let first = Array(givenUp.prefix(LogCopier.resumedMax))
        return first.filter { add($0, at: now) }
    }

    /// Stops copying a log.
    mutating func remove(_ id: ContainerID) {
        logs[id] = nil
        givenUp.removeAll { $0 == id }
    }

    /// Handles the timer that a `wait` step set.
    mutating func due(_ id: ContainerID, targets: [NodeID], at now: Instant) -> Step {
        guard let copying = logs[id] else { return .idle }
        switch copying.phase {
        case .reading: return .idle
        case .paused(let until) where now < until: return .idle
        case .sent(_, _, _, let until) where now < until: return .idle
        case .paused: break
        case .sent: logs[id]?.failures += 1
        }
        return begin(id, targets: targets, at: now)
    }

    private mutating func begin(_ id: ContainerID, targets: [NodeID], at now: Instant) -> Step {
        guard let copying = logs[id] else { return .idle }
        guard copying.failures < LogCopier.failuresMax else {
            logs[id] = nil
            if givenUp.count < LogCopier.givenUpMax { givenUp.append(id) }
            return .idle
        }
        guard !targets.isEmpty else {
            logs[id]?.failures += 1
            return pause(id, until: now + LogCopier.answerTime)
        }
        guard let ready = allowance.ready(at: now) else {
            logs[id]?.phase = .reading
            let from = targets.map { copying.kept[$0] ?? .beginning }.min() ?? .beginning
            return .read(.newest(after: from))
        }
        return pause(id, until: ready)
    }

    private mutating func pause(_ id: ContainerID, until: Instant) -> Step {
        logs[id]?.phase = .paused(until: until)
        return .wait(until: until)
    }

    /// Handles a finished read; `chunk` is `nil` if the log does not exist.
    mutating func read(
        _ id: ContainerID, _ chunk: LogChunk?, targets: [NodeID], at now: Instant
    ) -> Step {
        guard logs[id]?.phase == .reading else { return .idle }
        guard let chunk else {
            logs[id] = nil
            return .idle
        }
        guard !chunk.entries.isEmpty || chunk.isEnd, !targets.isEmpty else {
            return pause(id, until: now + LogCopier.interval)
        }
        // Other logs may have used up the bandwidth during the read.
        if let ready = allowance.ready(at: now) { return pause(id, until: ready) }
        let size = chunk.entries.reduce(64) { $0 + $1.bytes.count }
        allowance.take(size * targets.count)
        let share = Int64(size * targets.count * logs.count * 1_000 / LogCopier.bytesPerSecond)
        logs[id]?.pauseLength = min(
            max(.milliseconds(share), LogCopier.interval), LogCopier.pauseMax)
        let until = now + LogCopier.answerTime
        logs[id]?.phase = .sent(
            chunk.next, isEnd: chunk.isEnd, waitingFor: Set(targets), until: until)
        return .send(targets)
    }

    /// When the acknowledgements of the excerpt in flight are due.
    func answersDue(_ id: ContainerID) -> Instant? {
        guard case .sent(_, _, _, let until) = logs[id]?.phase else { return nil }
        return until
    }

    /// Handles a replica's acknowledgement.
    mutating func kept(
        _ id: ContainerID, by node: NodeID, upTo cursor: LogCursor, at now: Instant
    ) -> Step {
        guard case .sent(let next, let isEnd, var waitingFor, let until) = logs[id]?.phase,
            cursor == next, waitingFor.remove(node) != nil
        else { return .idle }
        logs[id]?.kept[node] = cursor
        logs[id]?.failures = 0
        guard waitingFor.isEmpty else {
            logs[id]?.phase = .sent(next, isEnd: isEnd, waitingFor: waitingFor, until: until)
            return .idle
        }
        if isEnd {
            logs[id] = nil
            return .idle
        }
        return pause(id, until: now + (logs[id]?.pauseLength ?? LogCopier.interval))
    }
}

/// A token bucket with one token per byte; a single send may overdraw it.
private struct Allowance: Sendable {
    private var left = Double(LogCopier.burstBytes)
    private var at: Instant

    init(at now: Instant) { at = now }

    /// When the bandwidth limit next allows a send; `nil` if it does now.
    mutating func ready(at now: Instant) -> Instant? {
        let rate = Double(LogCopier.bytesPerSecond)
        left = min(Double(LogCopier.burstBytes), left + max((now - at).seconds, 0) * rate)
        at = max(at, now)
        guard left <= 0 else { return nil }
        return now + .milliseconds(1 + Int64(-left / rate * 1_000))
    }

    mutating func take(_ bytes: Int) { left -= Double(bytes) }
}
