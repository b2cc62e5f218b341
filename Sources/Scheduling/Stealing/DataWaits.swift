import Content
import Execution
import Gossip
package import Model
import Table

/// Delays this node's claim on a task while a node that has the task's data could start it before
/// this node could fetch the data.
///
/// The wait extends the task's `DataDelay`, and is forecast from the task table alone. A node has
/// the data if the task's spec lists that node, or if the node has run a task with that data. A
/// running task is expected to take the average run time; if it is overdue, or there is no average,
/// twice its time so far. The forecast does not know of other data's tasks that wait for the same
/// nodes, so it errs towards waiting, by at most the time of one fetch.
package struct DataWaits: Sendable {
    /// What is known about the tasks that use one tree, or similar versions of it.
    private struct History: Sendable {
        /// The nodes that have run tasks with this tree, the most recent last.
        var nodes: [NodeID] = []
        /// A moving average of the run times of tasks with this tree.
        var runTime: Duration?
        var lastUse: Instant
    }

    private struct Wait: Sendable {
        let tree: BlobDigest
        let family: UInt32
        /// The latest end of the wait for a node with the task's data: normally the time by which
        /// this node could have fetched the data itself.
        let end: Instant
        /// The task's last attempt when the wait began.
        let attempt: FencingToken?
        /// Whether the tree does not fit on this node's disk, so any node that has it is better.
        var lacksRoom = false
        /// Whether the wait has ended; it stays recorded, so that an array cannot wait twice.
        var isOver = false
    }

    /// The resources that a node with the data will have free, and the time until then.
    private typealias Opening = (resources: Resources, time: Duration)

    private let policy: StealPolicy
    private let mutation: NodeMutation?
    private var histories: [UInt32: History] = [:]
    /// Each task's or array's wait for the nodes that have its data.
    private var waits: [TaskID: Wait] = [:]
    /// When tasks' waits for the nodes that have their data are next reviewed and renewed.
    package private(set) var nextReview: Instant?

    /// How far each review postpones claiming a task whose data is on another node; the delay
    /// lapses unless a later review renews it.
    static let renewal: Duration = .seconds(2)
    private static let reviewInterval: Duration = .seconds(1)
    /// The most tasks that may wait long for a node that has their data; further tasks wait only a
    /// few seconds.
    private static let waitsMax = 1_024
    private static let historiesMax = 256
    /// The most nodes that are remembered as having run tasks with one tree.
    private static let nodesMax = 32

    init(policy: StealPolicy, mutation: NodeMutation?) {
        (self.policy, self.mutation) = (policy, mutation)
    }

    /// Whether fetching a tree takes longer than `StealPolicy.blindDataDelayMax`.
    func isLarge(_ tree: FileTree) -> Bool {
        DataDelay.fetchTime(of: Double(tree.sizeBytes), atMost: policy.dataDelayMax)
            > policy.blindDataDelayMax
    }

    /// Records on which node a task runs, and how long it took.
    mutating func observe(_ record: TaskRecord, at now: Instant) {
        guard !record.spec.dataHolders.isEmpty, let attempt = record.latestAttempt,
            let started = attempt.started
        else { return }
        for family in families(of: record.spec) {
            var history = histories[family] ?? History(lastUse: now)
            history.nodes = history.nodes.filter { $0 != attempt.node }.suffix(Self.nodesMax - 1)
            history.nodes.append(attempt.node)
            if let ended = attempt.ended, record.outcome?.kind == .complete {
                let time = min(
                    max(ended - started, .milliseconds(10)), StealPolicy.dataDelayLimit * 1_000)
                history.runTime = history.runTime.map { ($0 * 3 + time) / 4 } ?? time
            }
            history.lastUse = now
            histories[family] = history
        }
        guard histories.count > Self.historiesMax,
            let oldest = histories.min(by: {
                ($0.value.lastUse, $0.key) < ($1.value.lastUse, $1.key)
            })
        else { return }
        histories[oldest.key] = nil
    }

    /// Starts waiting for the nodes that have a task's or array's data to claim it.
    ///
    /// Each task or array waits at most once, and a multi-node task never does.
    mutating func begin(
        _ task: TaskID, _ spec: TaskSpec, after attempt: FencingToken?, _ delay: DataDelay,
        at now: Instant
    ) {
        guard let (tree, fetchTime) = delay.largest, !spec.spansNodes, waits[task] == nil,
            waits.count < Self.waitsMax, case let length = min(fetchTime, policy.dataDelayMax),
            length > policy.blindDataDelayMax
        else { return }
        waits[task] = Wait(
            tree: tree.digest, family: Self.family(of: tree, in: spec),
            end: now + (mutation.isOn(.outwaitsFetch) ? policy.dataDelayMax : length),
            attempt: attempt)
        nextReview = nextReview ?? now + Self.reviewInterval
    }

    /// Delays a task for the maximum time, because its data set does not fit on this node.
    mutating func begin(
        _ task: TaskID, _ spec: TaskSpec, after attempt: FencingToken?,
        lackingRoomFor tree: FileTree, at now: Instant
    ) {
        guard !spec.spansNodes, waits[task] == nil, waits.count < Self.waitsMax else { return }
        waits[task] = Wait(
            tree: tree.digest, family: Self.family(of: tree, in: spec),
            end: now + policy.dataDelayMax, attempt: attempt, lacksRoom: true)
        nextReview = nextReview ?? now + Self.reviewInterval
    }

    /// Whether this node is leaving a task or an array to the nodes that have its data.
    func holdsBack(_ task: TaskID) -> Bool { waits[task]?.isOver == false }

    /// Forgets a task that has been claimed or has ended.
    ///
    /// A task whose node was lost still shows that claim, and a change must not restart its wait.
    mutating func taskChanged(_ task: TaskID, _ record: TaskRecord?) {
        guard !waits.isEmpty, record?.state != .queued else { return }
        let attempt = record?.outcome == nil ? record?.latestAttempt?.token : nil
        if attempt == nil || attempt != waits[task]?.attempt { waits[task] = nil }
    }

    /// Stops leaving a task to the nodes that have its data if fetching the data here is now
    /// faster.
    ///
    /// The result lists the tasks and arrays that this node still leaves to those nodes.
    mutating func review(
        _ holders: HolderIndex, _ arrays: TaskArrays, _ content: ContentService, _ table: TaskTable,
        _ membership: Membership, wall: WallTime, at now: Instant
    ) -> [TaskID] {
        var (held, ahead): ([TaskID], [UInt32: Double]) = ([], [:])
        var openings: [NodeID: [Opening]] = [:]
        let open = waits.filter { !$0.value.isOver }
        for (task, wait) in open.sorted(by: { ($0.value.end, $0.key) < ($1.value.end, $1.key) }) {
            waits[task]?.isOver = true
            guard let record = table.record(task), now < wait.end, !content.trees.expects(wait.tree)
            else { continue }
            let known = record.spec.dataHolders + (histories[wait.family]?.nodes ?? [])
            let nodes = Set(
                known + [content.trees.index[wait.tree]?.likelyHolder].compactMap { $0 })
            var starts = 0.0
            for node in nodes.sorted() where node != membership.id {
                guard let member = membership.member(node), member.state == .alive,
                    Eligibility.mayRun(record.spec, on: member.metadata)
                else { continue }
                let found = openings[node] ?? self.openings(on: node, holders, table, at: wall)
                openings[node] = found
                starts +=
                    wait.lacksRoom
                    ? .infinity : startCount(of: record.spec, wait, in: found, at: now)
            }
            let place = ahead[wait.family, default: 0] + Self.queuedCount(of: record, arrays)
            guard place <= starts else { continue }
            ahead[wait.family] = place
            waits[task]?.isOver = false
            held.append(task)
        }
        nextReview = held.isEmpty ? nil : now + Self.reviewInterval
        return held
    }

    /// How many tasks like `spec` could start on the nodes that have their data before `wait` ends.
    private func startCount(
        of spec: TaskSpec, _ wait: Wait, in openings: [Opening], at now: Instant
    )
        -> Double
    {
        openings.reduce(0) { count, opening in
            let left = wait.end - now - opening.time
            guard left >= .zero else { return count }
            let turns = histories[wait.family]?.runTime.map { (left / $0).rounded(.down) } ?? 0
            return count + (1 + turns) * Self.count(of: spec.resources, in: opening.resources)
        }
    }

    private func openings(
        on node: NodeID, _ holders: HolderIndex, _ table: TaskTable, at wall: WallTime
    ) -> [Opening] {
        holders.tasks(of: node).compactMap(table.record).map { record in
            let age = max(record.latestAttempt?.started.map { wall - $0 } ?? .zero, .zero)
            let usual = families(of: record.spec).compactMap { histories[$0]?.runTime }.max()
            var left = usual.flatMap { $0 > age ? $0 - age : nil } ?? age
            if let timeout = record.spec.timeout { left = min(left, timeout - age) }
            return (record.spec.resources, max(left, .zero))
        }
    }

    private func families(of spec: TaskSpec) -> [UInt32] {
        (spec.uploads + spec.dataTrees).filter(isLarge).map { Self.family(of: $0, in: spec) }
    }

    /// A similarity hash of a tree, which usually stays the same when the tree is edited.
    private static func family(of tree: FileTree, in spec: TaskSpec) -> UInt32 {
        spec.sketches.first { $0.tree == tree.digest }?.samples.first
            ?? tree.digest.bytes.prefix(4).reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// How many containers a task or an array still has to start.
    private static func queuedCount(of record: TaskRecord, _ arrays: TaskArrays) -> Double {
        guard let array = record.spec.array, let report = arrays.report(record.id) else { return 1 }
        return (Double(report.status.counts[.queued] ?? 0) / Double(array.chunkSize)).rounded(.up)
    }

    /// How many tasks with this demand fit into `room`, not rounded to a whole number.
    private static func count(of demand: Resources, in room: Resources) -> Double {
        var pairs = [
            (Double(demand.cpuMillis), Double(room.cpuMillis)),
            (Double(demand.memoryBytes), Double(room.memoryBytes)),
            (Double(demand.gpuMebibytes), Double(room.gpuMebibytes)),
        ]
        pairs += demand.counts.entries.map { (Double($0.count), Double(room.counts[$0.name])) }
        return pairs.filter { $0.0 > 0 }.map { $1 / $0 }.min() ?? 1
    }
}
