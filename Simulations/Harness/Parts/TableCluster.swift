import Cluster
package import Model
import NodeInspection

/// Runs only the production task tables of many nodes, to measure push dissemination without
/// anti-entropy or disks.
package final class TableCluster {
    private enum Event {
        case message([UInt8], from: Int, to: Int)
        case wake(Int)
    }

    private var replicas: [TableReplica]
    private var queue = EventQueue<Event>()
    private var now = Instant(nanoseconds: 5_000_000_000)
    private let ids: [NodeID]
    private var isNextLost = false
    private static let delay: Duration = .milliseconds(1)
    /// An interval so long that anti-entropy never runs, so that only pushes spread updates.
    private static let never: Duration = .seconds(1_000_000)

    /// Makes a cluster of nodes that all know each other and have empty task tables.
    package init(count: Int, seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        ids = (0..<count).map { _ in
            NodeID(Wide128(high: random.next(), low: random.next()))
        }
        var configuration = TableConfiguration(retention: TableCluster.never)
        configuration.repairInterval = TableCluster.never
        configuration.rangesInterval = TableCluster.never
        configuration.resendInterval = TableCluster.never
        replicas = []
        for id in ids {
            replicas.append(
                TableReplica(
                    node: id, bootID: BootID(random.next()), restored: DurableImage(),
                    configuration: configuration, seed: random.next(), at: now))
        }
        for number in replicas.indices {
            let peers = ids.filter { $0 != ids[number] }
            _ = tell(number, .peers(peers))
        }
    }

    /// The result of pushing one submission.
    package struct Outcome: Sendable {
        /// The share of nodes that did not receive the pushed task.
        package var residue: Double
        /// How many messages carried the task, per node.
        package var traffic: Double
    }

    /// Submits a task at one node, and simulates until its push has finished spreading.
    ///
    /// `losesFirst` drops the first message, so that its receiver forwards nothing.
    package func spread(_ task: TaskID, from origin: Int, losesFirst: Bool = false) -> Outcome {
        isNextLost = losesFirst
        var messages = tell(
            origin,
            .submit(
                TaskSpec(command: ["true"]), id: task, wall: WallTime(milliseconds: 1),
                wantedCopies: 1))
        let end = now + .seconds(60)
        while let time = queue.firstTime, time < end.nanoseconds,
            let (due, event) = queue.popFirst()
        {
            now = max(now, Instant(nanoseconds: due))
            switch event {
            case .message(let bytes, let from, let to):
                messages += tell(to, .received(bytes, from: ids[from]))
            case .wake(let number): messages += tell(number, .deadlineReached)
            }
        }
        now = end
        let missed = replicas.count { $0.table.record(task) == nil }
        return Outcome(
            residue: Double(missed) / Double(replicas.count),
            traffic: Double(messages) / Double(replicas.count))
    }

    /// Passes an event to a replica; returns how many push messages it sent.
    private func tell(_ number: Int, _ event: TableEvent) -> Int {
        var sent = 0
        var tickets: [TableTicket] = []
        let before = replicas[number].nextDeadline
        replicas[number].handle(event, at: now) { effect in
            switch effect {
            case .send(let bytes, let peer, _):
                guard let to = places[peer] else { return }
                // Count and deliver only pushes; the other messages are replies that carry no
                // updates.
                guard TableReplica.isPush(bytes) else { return }
                sent += 1
                if isNextLost {
                    isNextLost = false
                    return
                }
                queue.insert(
                    .message(bytes, from: number, to: to),
                    at: (now + TableCluster.delay).nanoseconds)
            case .persist(_, let ticket): tickets.append(ticket)
            default: break
            }
        }
        for ticket in tickets { sent += tell(number, .persisted(ticket)) }
        if let due = replicas[number].nextDeadline, before.map({ due < $0 }) ?? true {
            queue.insert(.wake(number), at: max(due, now).nanoseconds)
        }
        return sent
    }

    private lazy var places = Dictionary(
        uniqueKeysWithValues: ids.enumerated().map { ($0.element, $0.offset) })
}
