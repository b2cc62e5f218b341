import Model
import Table

/// How the latest attempts of one `TaskFamily` have gone, on each node and on this node's GPUs.
struct FailureHistory: Sendable {
    enum Place: Hashable {
        case node(NodeID)
        case ownGPU(String)
    }

    /// The results of the latest attempts in one place.
    struct Streak {
        /// The quick failures in a row.
        var count = 0
        var backoffCount = 0
        var backoffEnd = Instant.zero
        var lastSuccess: Instant?
        /// Whether any attempt has failed quickly there.
        var hasFailed = false
    }

    struct Attempt {
        let token: FencingToken
        let node: NodeID
        var gpus: [String] = []
        var started: Instant?
        var hasEnded = false

        var places: [Place] { [.node(node)] + gpus.map(Place.ownGPU) }
    }

    /// This node's latest quick failure.
    struct Failure {
        let time: Instant
        let ended: WallTime?
        let inputs: BlobDigest?

        /// Whether a task was submitted so long afterwards that its owner may have changed it.
        func precedes(_ record: TaskRecord) -> Bool {
            record.spec.chunk == nil && ended.map { record.submitted - $0 > .seconds(5) } == true
        }
    }

    private static let doublingsMax = 10

    private let node: NodeID
    private(set) var streaks: [Place: Streak] = [:]
    /// The newest attempt of each task or chunk that is not closed.
    var attempts: [TaskID: Attempt] = [:]
    /// The places (this node, or its GPUs) with `streakMin` quick failures in a row.
    private(set) var suspects: Set<Place> = []
    private(set) var lastFailure: Failure?
    /// The longest run among this node's quick failures.
    private var failureTime = Duration.zero
    /// The suspects that are known to be at fault, since the family works elsewhere.
    private(set) var culprits: Set<Place> = []

    init(node: NodeID) { self.node = node }

    // MARK: Events

    /// Takes in a task's newest attempt; `isNew` if it is known not to have been counted.
    mutating func observe(_ record: TaskRecord, isNew: Bool = false, at now: Instant) {
        defer { if record.outcome != nil { attempts[record.id] = nil } }
        guard let row = record.latestAttempt else { return }
        let known = attempts[record.id].flatMap { $0.token == row.token ? $0 : nil }
        // Count each attempt once. If one of this node's attempts has ended and is not known, it
        // was counted earlier.
        guard known?.hasEnded != true,
            known != nil || isNew || row.node != node || !row.phase.isTerminal
        else { return }
        var attempt = known ?? Attempt(token: row.token, node: row.node)
        if row.node == node, attempt.gpus.isEmpty, !row.reason.isEmpty {
            attempt.gpus = row.reason.gpus?.names ?? []
        }
        if row.started != nil { attempt.started = attempt.started ?? now }
        attempt.hasEnded = row.phase.isTerminal
        attempts[record.id] = attempt
        if record.hasFailedQuickly {
            count(failureOf: record, row, in: attempt.places, at: now)
        } else if row.phase == .complete || row.phase == .failed {
            for place in attempt.places {
                streaks[place] = Streak(
                    lastSuccess: now, hasFailed: streaks[place]?.hasFailed == true)
            }
            suspects.subtract(attempt.places)
            culprits.subtract(attempt.places)
        }
    }

    private mutating func count(
        failureOf record: TaskRecord, _ row: AttemptRow, in places: [Place], at now: Instant
    ) {
        let (isOwn, inputs) = (row.node == node, record.spec.files?.inputs?.digest)
        // Someone who edits a script and tries again starts a new streak.
        let isEdited =
            isOwn && lastFailure.map { $0.precedes(record) && $0.inputs != inputs } == true
        if isOwn {
            failureTime = max(failureTime, row.runTime)
            lastFailure = Failure(time: now, ended: row.ended, inputs: inputs)
        } else {
            culprits = []
        }
        for place in places {
            var streak = streaks[place] ?? Streak()
            defer { streaks[place] = streak }
            (streak.count, streak.hasFailed) = (isEdited ? 1 : streak.count + 1, true)
            guard isOwn, streak.count >= QuickFailures.streakMin, streak.backoffEnd <= now else {
                continue
            }
            streak.backoffEnd =
                now + QuickFailures.backoffMin * (1 << min(streak.backoffCount, Self.doublingsMax))
            streak.backoffCount += 1
            suspects.insert(place)
        }
    }

    /// Blames the suspects once a place where nothing has failed has finished or outlived them.
    mutating func findCulprits(at now: Instant) {
        guard culprits != suspects else { return }
        let outlived = attempts.values.filter { !$0.hasEnded && hasOutlived($0, at: now) }
        let proven = (streaks.filter { $1.lastSuccess != nil }.keys + outlived.flatMap(\.places))
            .filter { streaks[$0]?.hasFailed != true }
        if !proven.isEmpty { culprits = suspects }
    }

    // MARK: Queries

    /// Whether an attempt has run clearly longer than those that failed here.
    func hasOutlived(_ attempt: Attempt, at now: Instant) -> Bool {
        attempt.started.map { now - $0 > failureTime * 2 + .seconds(1) } == true
    }
}

extension TaskRecord {
    /// Whether the newest attempt has failed within `QuickFailures.quickTime`, with all its members.
    var hasFailedQuickly: Bool {
        guard let row = latestAttempt, row.phase == .failed, row.runTime < QuickFailures.quickTime
        else { return false }
        guard let chunk = spec.chunk, let failed = row.outputs.failedMembers else { return true }
        return (0..<chunk.indices.count).allSatisfy(failed.contains)
    }
}

extension AttemptRow {
    fileprivate var runTime: Duration {
        started.flatMap { start in ended.map { $0 - start } } ?? .zero
    }
}
