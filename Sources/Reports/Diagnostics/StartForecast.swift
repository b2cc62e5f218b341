import Gossip
import Model
import Scheduling
import Table

/// Plays the queue forward to find when a task starts at the latest.
///
/// It assumes that every task uses its whole time limit, and that nothing more is submitted.
/// Submitters take turns by priority and dominant share, and no task overtakes the one whose turn
/// it is.
struct StartForecast {
    /// Tasks that wait, or an array's chunks.
    private struct Waiter {
        let record: TaskRecord
        var count: Int
        /// Its place among its submitter's tasks.
        let order: (Int32, Int64, WallTime, TaskID)
    }

    /// A task on one node.
    private struct Tenant {
        let node: Int
        var resources: Resources
        var card: NodeLoad.Card?
        let submitter: String
        /// The time until it ends; `nil` if it has no time limit.
        let end: Duration?
    }

    /// The most tasks whose start is played; a task behind more gets no forecast.
    static let stepsMax = 4_096

    private let target: TaskRecord
    /// The time until the target joins its queue.
    private let delay: Duration
    private let nodes: [MemberInfo]
    private let capacity: Resources
    private let wall: WallTime
    private var tenants: [Tenant] = []
    /// Each submitter's tasks that may start first, with the next one at the end.
    private var lines: [String: [Waiter]] = [:]
    /// How many of each submitter's tasks have started in the play.
    private var served: [String: Int] = [:]

    /// Gathers what is in the way of a task that joins its queue after `delay`.
    init(
        of target: TaskRecord, after delay: Duration, _ table: TaskTable, _ dispatcher: Dispatcher,
        _ membership: Membership, at wall: WallTime
    ) {
        let (arrays, gate) = (dispatcher.arrays, dispatcher.gate)
        let holders = dispatcher.scheduler.holders
        let nodes = membership.members.filter { $0.mayStart(target.spec) }
        (self.target, self.delay, self.nodes, self.wall) = (target, delay, nodes, wall)
        capacity = holders.capacity(of: membership)
        let keepers = RoomKeepers(holders: holders, table: table, membership: membership, now: wall)
        for (index, member) in nodes.enumerated() {
            for record in keepers.held(by: member.id) {
                let age = max(record.latestAttempt?.started.map { wall - $0 } ?? .zero, .zero)
                var tenant = Self.tenant(record.spec, on: index, startedAt: .zero - age)
                (tenant.resources, tenant.card) = (record.charge, record.sharedCard)
                tenants.append(tenant)
            }
        }
        let key = QueueKey(target.spec)
        let offeredMax = TaskArrays.offersPerNode * membership.members.count
        for other in table.records
        where (delay > .zero || other.spec.priority >= key.priority) && other.id != target.id {
            var count = QueuePosition.waitingCount(of: other, arrays, gate)
            guard count > 0, nodes.contains(where: { $0.mayStart(other.spec) }) else { continue }
            let line = QueueKey(other.spec)
            if let array = other.spec.array {
                count = (count + array.chunkSize - 1) / array.chunkSize
            }
            if line.submitter == key.submitter, delay == .zero {
                guard QueuePosition.order(of: other) < QueuePosition.order(of: target) else {
                    continue
                }
                // A later task waits only behind the chunks that are on offer.
                if line == key { count = min(count, offeredMax) }
            }
            lines[line.submitter, default: []].append(
                Waiter(record: other, count: count, order: QueuePosition.order(of: other)))
        }
        lines = lines.mapValues { $0.sorted { $0.order > $1.order } }
    }

    /// The time until the latest start; `nil` if a task without a time limit is in the way.
    func wait() -> Duration? {
        var (play, time) = (self, Duration.zero)
        var (steps, isQueued) = (0, false)
        while steps < Self.stepsMax {
            if !isQueued, time >= delay {
                play.queueTarget()
                isQueued = true
            }
            var next = isQueued ? nil : delay
            if let (submitter, waiter) = play.next {
                let isPlaced = play.place(waiter.record, at: time)
                if isPlaced || !play.fitsOnceAllEnd(waiter.record) {
                    guard waiter.record.id != target.id else { return isPlaced ? time : nil }
                    play.remove(isPlaced ? 1 : waiter.count, of: submitter)
                    steps += 1
                    continue
                }
                next = ([next] + play.tenants.map(\.end)).compactMap { $0 }.min()
            }
            guard let next else { return nil }
            time = max(time, next)
            play.tenants.removeAll { $0.end.map { $0 <= time } ?? false }
        }
        return nil
    }

    private mutating func queueTarget() {
        var order = QueuePosition.order(of: target)
        if delay > .zero { order.2 = wall + delay }
        let submitter = QueueKey(target.spec).submitter
        lines[submitter, default: []].append(Waiter(record: target, count: 1, order: order))
        lines[submitter]?.sort { $0.order > $1.order }
    }

    /// The submitter whose turn it is, and its next task.
    private var next: (submitter: String, waiter: Waiter)? {
        var used: [String: Resources] = [:]
        for tenant in tenants {
            used[tenant.submitter] = used[tenant.submitter, default: .zero] + tenant.resources
        }
        func turn(_ name: String, _ waiter: Waiter) -> (Int32, Double, Int, WallTime, String) {
            (
                -waiter.record.spec.priority, used[name]?.dominantShare(of: capacity) ?? 0,
                served[name] ?? 0, waiter.record.submitted, name
            )
        }
        return lines.compactMap { name, line in line.last.map { (name, $0) } }
            .min { turn($0.0, $0.1) < turn($1.0, $1.1) }
    }

    private mutating func remove(_ count: Int, of submitter: String) {
        guard var waiter = lines[submitter]?.popLast() else { return }
        waiter.count -= count
        if waiter.count > 0 { lines[submitter]?.append(waiter) }
        served[submitter, default: 0] += 1
    }

    /// Starts a task if it fits; returns whether it did.
    private mutating func place(_ record: TaskRecord, at time: Duration) -> Bool {
        let free = nodes(for: record.spec, beside: tenants)
        guard free.count == record.spec.rankCount else { return false }
        let spec = record.queuedChunk(0)?.spec ?? record.spec
        for node in free {
            var tenant = Self.tenant(spec, on: node, startedAt: time)
            if spec.resources.gpuMebibytes > 0 {
                var load = loads(with: tenants)[node]
                tenant.card = load.add(spec.resources)
                tenant.resources = spec.resources.charged(among: nodes[node].metadata.gpuSizes)
            }
            tenants.append(tenant)
        }
        return true
    }

    private func fitsOnceAllEnd(_ record: TaskRecord) -> Bool {
        nodes(for: record.spec, beside: tenants.filter { $0.end == nil }).count
            == record.spec.rankCount
    }

    /// The first nodes with room for a task, up to its number of ranks.
    private func nodes(for spec: TaskSpec, beside tenants: [Tenant]) -> [Int] {
        let loads = loads(with: tenants)
        let free = nodes.indices.lazy.filter {
            loads[$0].admits(spec.resources) && nodes[$0].mayStart(spec)
        }
        return Array(free.prefix(spec.rankCount))
    }

    private func loads(with tenants: [Tenant]) -> [NodeLoad] {
        var loads = nodes.map { NodeLoad(on: $0.metadata) }
        for tenant in tenants { loads[tenant.node].add(tenant.resources, on: tenant.card) }
        return loads
    }

    private static func tenant(_ spec: TaskSpec, on node: Int, startedAt start: Duration) -> Tenant
    {
        var end = (spec.timeout ?? spec.timeLimit).map { start + $0 + spec.grace }
        // A service starts over, and a job past its limit has requeued itself.
        if spec.restart == .always || spec.timesItself && end ?? .zero < .zero { end = nil }
        return Tenant(
            node: node, resources: spec.resources, submitter: spec.submitter ?? "", end: end)
    }
}
