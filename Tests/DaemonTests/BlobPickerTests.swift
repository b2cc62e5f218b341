import FileTrees
import Model
import Testing

@testable import Daemon

/// Simulates, in virtual time, nodes that fetch a tree with the real pickers and trackers.
///
/// Node 0 holds the tree, and each link's bandwidth is split evenly among its transfers.
private struct Swarm {
    private struct Transfer {
        let from, to: Int
        let blob: BlobDigest
        let start: Instant
        var left = 1.0
    }

    private struct Node {
        let tracker = SwarmTracker()
        var picker = BlobPicker()
        var cursors = [0: UInt32(0)]
    }

    static let blobs = (0..<64).map { BlobDigest(hashing: [UInt8($0)]) }
    /// How many ticks one blob takes when it has a link's full bandwidth.
    private static let blobTicks = 4.0

    /// Each node's upload rate, as a fraction of a link's bandwidth.
    var uploads: [Int: Double] = [:]
    var start: (Int) -> Int = { _ in 0 }
    private(set) var copies: [Int: Double] = [:]
    private var nodes: [Node]
    private var transfers: [Transfer] = []
    private let tree = BlobDigest(hashing: [])

    init(count: Int, seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        nodes = (0..<count).map { _ in Node() }
        for index in 1..<count {
            nodes[index].picker.want(Self.blobs.shuffled(using: &random))
            nodes[index].tracker.join(tree)
        }
    }

    /// Returns the time until all nodes finish, where 1 is the time to copy the tree over one link.
    mutating func run() -> Double {
        for tick in 0..<20_000 {
            let waiting = nodes.indices.filter { !nodes[$0].picker.isDone }
            if waiting.isEmpty { return Double(tick) / Self.blobTicks / Double(Self.blobs.count) }
            let now = Instant(nanoseconds: 0) + .milliseconds(50 * tick)
            for index in waiting where start(index) <= tick {
                for source in nodes[index].cursors.keys.sorted()
                where !transfers.contains(where: { ($0.from, $0.to) == (source, index) }) {
                    ask(source, by: index, at: now)
                }
            }
            advance(to: now + .milliseconds(50))
        }
        return .infinity
    }

    private func id(_ index: Int) -> NodeID { NodeID(Wide128(high: 1, low: UInt64(index))) }

    private mutating func ask(_ source: Int, by index: Int, at now: Instant) {
        let news = nodes[source].tracker.news(
            of: tree, isWhole: nodes[source].picker.isDone, for: id(index),
            since: nodes[index].cursors[source] ?? 0)
        nodes[index].cursors[source] = news.cursor
        if source == 0 {
            nodes[index].picker.holderSent(news.keys)
            for node in news.neighbours where nodes[index].cursors[Int(node.value.low)] == nil {
                nodes[index].cursors[Int(node.value.low)] = 0
                nodes[index].picker.meet(node, at: now)
            }
        }
        let picked =
            source == 0
            ? nodes[index].picker.pickForHolder(atMost: 1, at: now)
            : nodes[index].picker.pick(for: id(source), news, atMost: 1, at: now)
        for blob in picked {
            if news.isWhole { nodes[source].tracker.note(blob, of: tree) }
            copies[source, default: 0] += 1 / Double(Self.blobs.count)
            transfers.append(Transfer(from: source, to: index, blob: blob, start: now))
        }
    }

    private mutating func advance(to now: Instant) {
        for (place, one) in transfers.enumerated() {
            let up = uploads[one.from, default: 1] / Double(transfers.count { $0.from == one.from })
            let down =
                1 / Double(max(1, transfers.count { $0.to == one.to && uploads[$0.from] == nil }))
            transfers[place].left -= min(up, down) / Self.blobTicks
        }
        for one in transfers where one.left < 1e-9 {
            nodes[one.to].tracker.note(one.blob, of: tree)
            nodes[one.to].picker.arrived(
                one.blob, from: one.from == 0 ? nil : id(one.from), at: now)
            if one.from == 0 { nodes[one.to].picker.holderTook(now - one.start, for: 1) }
        }
        transfers.removeAll { $0.left < 1e-9 }
    }
}

@Suite struct BlobPickerTests {
    @Test(arguments: [16, 40], [0, 20, 400])
    func `no node sends more than four copies, however the others arrive`(
        count: Int, ticksApart: Int
    ) {
        var swarm = Swarm(count: count, seed: 1)
        swarm.start = { $0 * ticksApart }
        let time = swarm.run()
        #expect(time < (ticksApart == 0 ? 3 : .infinity))
        #expect(swarm.copies.values.allSatisfy { $0 <= 4 }, "\(swarm.copies)")
        #expect(swarm.copies.values.reduce(0, +) < 1.05 * Double(count - 1))
    }

    @Test(arguments: [0, 0.02]) func `a frozen or slow neighbour does not set the pace`(
        rate: Double
    ) {
        for count in [3, 16] {
            var swarm = Swarm(count: count, seed: 2)
            swarm.uploads[1] = rate
            let time = swarm.run()
            #expect(time < 3)
        }
    }
}
