import Cluster
import Model
import NodeInspection

/// Replicas of the task table in one process, over a network that loses nothing and disks that
/// answer at once.
struct TableCluster {
    private struct Packet {
        var from: Int
        var to: Int
        var bytes: [UInt8]
    }

    var replicas: [TableReplica] = []
    private(set) var now = Instant(nanoseconds: 1)
    private var packets: [Packet] = []
    private var head = 0
    private var disks: [[DurableSpace: [[UInt8]: [UInt8]]]]
    private let keepsDisks: Bool
    /// Whether sent messages are dropped.
    var dropsPackets = false
    /// Whether sent messages are stored in `kept` instead of delivered.
    var keepsPackets = false
    /// Messages withheld by `keepsPackets`.
    private var kept: [[UInt8]] = []
    /// Called for every disk write.
    var onWrite: ([DurableWrite]) -> Void = { _ in }
    /// Whether arriving deltas are counted, which slows the benchmark.
    var countsDeltas = true

    /// The bytes sent, without envelopes.
    var sentSizeBytes = 0
    var messageCount = 0
    /// The total number of deltas that all replicas received.
    var deltaCount = 0
    var messageSizeBytesMax = 0

    /// Makes `count` empty replicas that know each other; `restart` requires `keepsDisks`.
    init(count: Int, keepsDisks: Bool = false) {
        disks = Array(repeating: [:], count: count + 1)
        self.keepsDisks = keepsDisks
        for index in 0..<count { replicas.append(replica(index)) }
        introduce()
    }

    private func replica(_ index: Int) -> TableReplica {
        var image = DurableImage()
        for (space, rows) in disks[index] {
            image[space] = rows.sorted { $0.key.lexicographicallyPrecedes($1.key) }
                .map { DurableImage.Row(key: $0.key, value: $0.value) }
        }
        return TableReplica(
            node: TableCluster.id(index), bootID: BootID(UInt64(index) + 1_000), restored: image,
            configuration: TableConfiguration(retention: .seconds(3_600)),
            seed: UInt64(index) + 1, at: now)
    }

    static func id(_ index: Int) -> NodeID { NodeID(Wide128(high: 1, low: UInt64(index))) }

    private mutating func introduce() {
        let all = replicas.indices.map(TableCluster.id)
        for index in replicas.indices {
            step(index, .peers(all.filter { $0 != TableCluster.id(index) }))
        }
    }

    /// Adds an empty replica and returns its index; call it at most once.
    mutating func add() -> Int {
        replicas.append(replica(replicas.count))
        introduce()
        return replicas.count - 1
    }

    /// Restarts a replica whose disk has lost these tasks' rows.
    mutating func restart(_ index: Int, without lost: [TaskID]) {
        for id in lost { disks[index][.task]?[id.value.bytes] = nil }
        replicas[index] = replica(index)
        introduce()
    }

    mutating func step(_ index: Int, _ event: TableEvent) {
        var effects: [TableEffect] = []
        replicas[index].handle(event, at: now) { effects.append($0) }
        var tickets: [TableTicket] = []
        for effect in effects {
            switch effect {
            case .send(let bytes, let peer, _):
                sentSizeBytes += bytes.count
                messageCount += 1
                messageSizeBytesMax = max(messageSizeBytesMax, bytes.count)
                guard !dropsPackets else { break }
                guard !keepsPackets else {
                    kept.append(bytes)
                    break
                }
                packets.append(Packet(from: index, to: Int(peer.value.low), bytes: bytes))
            case .persist(let writes, let ticket):
                tickets.append(ticket)
                if keepsDisks { write(writes, to: index) }
                onWrite(writes)
            default: break
            }
        }
        for ticket in tickets { step(index, .persisted(ticket)) }
    }

    /// Returns and clears the withheld messages.
    mutating func takeKept() -> [[UInt8]] {
        defer { kept = [] }
        return kept
    }

    private mutating func write(_ writes: [DurableWrite], to index: Int) {
        for write in writes {
            switch write {
            case .put(let space, let key, let value): disks[index][space, default: [:]][key] = value
            case .delete(let space, let key): disks[index][space]?[key] = nil
            case .deleteRange(let space, let from, let to):
                disks[index][space] = disks[index][space]?.filter { key, _ in
                    key.lexicographicallyPrecedes(from)
                        || (to.map { !key.lexicographicallyPrecedes($0) } ?? false)
                }
            }
        }
    }

    /// Delivers messages, including replies, until none is in flight.
    mutating func deliver() {
        while head < packets.count {
            let packet = packets[head]
            head += 1
            if countsDeltas {
                deltaCount += PacketInspection.deltaCount(table: packet.bytes)
            }
            step(packet.to, .received(packet.bytes, from: TableCluster.id(packet.from)))
        }
        packets.removeAll(keepingCapacity: true)
        head = 0
    }

    /// Advances the clock, and wakes each replica whose deadline has passed.
    mutating func wait(_ duration: Duration) {
        now = now + duration
        for index in replicas.indices where replicas[index].nextDeadline ?? now <= now {
            step(index, .deadlineReached)
        }
        deliver()
    }

    /// Runs anti-entropy until the replicas converge; returns the number of rounds.
    mutating func converge(roundsMax: Int) -> Int {
        for round in 0..<roundsMax {
            if isConverged { return round }
            wait(.seconds(2))
        }
        return roundsMax
    }

    /// Whether all replicas have the same fingerprints.
    var isConverged: Bool {
        replicas.allSatisfy { $0.table.contentFingerprint == replicas[0].table.contentFingerprint }
    }

    mutating func resetCounters() {
        sentSizeBytes = 0
        messageCount = 0
        deltaCount = 0
        messageSizeBytesMax = 0
    }
}
