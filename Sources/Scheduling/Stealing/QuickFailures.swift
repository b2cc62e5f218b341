import Messaging
import Gossip
package import Model
import Table

/// Keeps an array off this node, or one of its GPUs, if the array's members fail quickly there.
///
/// A faulty node or GPU is always free, and so would get most of the array's members. The backoff
/// applies only while the array works elsewhere, so a script that fails everywhere is not slowed
/// down.
///
/// Source: decision 111.
package struct QuickFailures: Sendable {
    /// The current restrictions on an array on this node.
    struct Allowance {
        /// How many more of the array's members may start.
        var memberCount = Int.max
        /// The `shortName` of each GPU that the array must not get.
        var avoidedGPUs: Set<String> = []
    }

    private enum Place: Hashable {
        case node(NodeID)
        case ownGPU(String)
    }

    /// The results of an array's latest members on one node or GPU.
    private struct Streak {
        /// The quick failures in a row.
        var count = 0
        var backoffCount = 0
        var backoffEnd = Instant.zero
        var lastSuccess: Instant?
    }

    private struct Attempt {
        let token: FencingToken
        let node: NodeID
        var gpus: [String] = []
        var started: Instant?
        var hasEnded = false

        var places: [Place] { [.node(node)] + gpus.map(Place.ownGPU) }
    }

    private struct History {
        var streaks: [Place: Streak] = [:]
        /// The newest attempt of each chunk that is not closed.
        var attempts: [Int: Attempt] = [:]
        /// The longest run among this node's quick failures.
        var failureTime = Duration.zero
        /// The places (this node, or its GPUs) with `streakMin` quick failures in a row.
        var suspects: Set<Place> = []
    }

    /// After how many quick failures in a row a node or GPU backs off.
    package static let streakMin = 3
    /// The longest run that counts as a quick failure; enough to load a framework and a model.
    package static let quickTime: Duration = .seconds(60)
    /// The first backoff after repeated quick failures; it doubles up to `doublingsMax` times.
    package static let backoffMin: Duration = .seconds(60)
    private static let doublingsMax = 10
    /// How long a node or GPU still counts as working after an array member succeeded on it.
    package static let gapMax: Duration = .seconds(5)
    /// How often an array member that was held back is reconsidered.
    static let lookInterval: Duration = .milliseconds(250)

    private let node: NodeID
    private let mutation: NodeMutation?
    /// The history of each open array that has started.
    private var arrays: [TaskID: History] = [:]

    init(node: NodeID, mutation: NodeMutation?) { (self.node, self.mutation) = (node, mutation) }

    // MARK: Events

    /// A record has changed; it is `nil` when the table no longer has it.
    mutating func observe(
        _ task: TaskID, _ record: TaskRecord?, _ table: TaskTable, at now: Instant
    ) {
        guard let record, let chunk = record.spec.chunk else {
            if !arrays.isEmpty, record == nil || record?.outcome != nil { arrays[task] = nil }
            return
        }
        guard
            arrays[chunk.array] != nil
                || table.record(chunk.array).map({ $0.outcome == nil }) == true
        else { return }
        var history = arrays.removeValue(forKey: chunk.array) ?? begin(chunk.array, table, at: now)
        if let row = record.latestAttempt { observe(row, of: chunk, in: &history, at: now) }
        if record.outcome != nil { history.attempts[chunk.number] = nil }
        arrays[chunk.array] = history
    }

    /// Builds an array's history from the task table, since array members may have started before
    /// this daemon did.
    private func begin(_ array: TaskID, _ table: TaskTable, at now: Instant) -> History {
        var history = History()
        for record in table.chunkRows(of: array) where record.outcome == nil {
            guard let row = record.latestAttempt, let chunk = record.spec.chunk,
                !row.phase.isTerminal
            else { continue }
            observe(row, of: chunk, in: &history, at: now)
        }
        return history
    }

    private func observe(
        _ row: AttemptRow, of chunk: ChunkSpec, in history: inout History, at now: Instant
    ) {
        let known = history.attempts[chunk.number].flatMap { $0.token == row.token ? $0 : nil }
        // Count each attempt once. If one of this node's attempts has ended and is not in
        // `history`, it was counted earlier.
        guard known?.hasEnded != true, known != nil || row.node != node || !row.phase.isTerminal
        else { return }
        var attempt = known ?? Attempt(token: row.token, node: row.node)
        if row.node == node, attempt.gpus.isEmpty, !row.reason.isEmpty {
            attempt.gpus = row.reason.gpus?.names ?? []
        }
        if row.started != nil { attempt.started = attempt.started ?? now }
        attempt.hasEnded = row.phase.isTerminal
        history.attempts[chunk.number] = attempt
        guard row.phase == .complete || row.phase == .failed else { return }
        let runTime = row.started.flatMap { start in row.ended.map { $0 - start } } ?? .zero
        let isQuickFailure =
            row.phase == .failed && runTime < Self.quickTime
            && row.outputs.failedMembers.map { (0..<chunk.indices.count).allSatisfy($0.contains) }
                != false
        for place in attempt.places {
            var streak =
                isQuickFailure ? history.streaks[place] ?? Streak() : Streak(lastSuccess: now)
            defer { history.streaks[place] = streak }
            if isQuickFailure { streak.count += 1 } else { history.suspects.remove(place) }
            guard isQuickFailure, row.node == node else { continue }
            history.failureTime = max(history.failureTime, runTime)
            guard streak.count >= Self.streakMin, streak.backoffEnd <= now else { continue }
            streak.backoffEnd =
                now + Self.backoffMin * (1 << min(streak.backoffCount, Self.doublingsMax))
            streak.backoffCount += 1
            history.suspects.insert(place)
        }
    }

    // MARK: Queries

    /// Whether members of an array keep failing on this node, or on one of its GPUs.
    package func hasBackedOff(from array: TaskID) -> Bool {
        arrays[array]?.suspects.isEmpty == false
    }

    /// How this node restricts a chunk's array after its members failed quickly here; `nil` if
    /// there are no restrictions.
    func allowance(
        for spec: TaskSpec, _ table: TaskTable, _ membership: Membership, at now: Instant
    ) -> Allowance? {
        guard let id = spec.chunk?.array, hasBackedOff(from: id), let history = arrays[id],
            !mutation.isOn(.ignoresQuickFailures)
        else { return nil }
        let running = history.attempts.filter { number, attempt in
            !attempt.hasEnded && (attempt.node == node || membership.isReachable(attempt.node))
                && table.chunkRow(ChunkID(array: id, number: number)) != nil
        }.values
        var working = Set(
            history.streaks.filter {
                $1.count == 0 && $1.lastSuccess.map { now - $0 < Self.gapMax } == true
            }.keys)
        for attempt in running {
            let hasOutlived =
                attempt.started.map { now - $0 > history.failureTime * 2 + .seconds(1) } == true
            working.formUnion(
                attempt.places.filter { hasOutlived || history.streaks[$0]?.count ?? 0 == 0 })
        }
        guard !working.isEmpty || mutation.isOn(.backsOffAlone) else { return nil }
        let hasWorkingGPU = working.contains { if case .ownGPU = $0 { true } else { false } }
        var allowance = Allowance()
        for place in history.suspects.subtracting(working) {
            let isOver = history.streaks[place]?.backoffEnd ?? now <= now
            switch place {
            case .ownGPU(let name): if !isOver { allowance.avoidedGPUs.insert(name) }
            // After a backoff, run one array member to test whether the node has recovered.
            case .node:
                if !hasWorkingGPU {
                    allowance.memberCount = isOver && !running.contains { $0.node == node } ? 1 : 0
                }
            }
        }
        return allowance
    }
}

extension QuickFailures.Allowance {
    /// Whether an array member may be claimed in addition to the tasks chosen in this round.
    func admits(_ member: TaskSpec, after chosen: [TaskSpec], freeGPUs: [Device]) -> Bool {
        let wanted = (chosen + [member]).reduce(0) {
            $0 + Int($1.resources.counts[ResourceCounts.gpu])
        }
        return chosen.count { $0.chunk?.array == member.chunk?.array } < memberCount
            && (avoidedGPUs.isEmpty
                || wanted <= freeGPUs.count { !avoidedGPUs.contains($0.shortName) })
    }
}
