import Cluster
import Model

/// How long a node's table update takes to reach each other node.
///
/// At setup, sample pushes are simulated along the production push tree (`PushSpan`), with the
/// study's network delays. Each update in the run then reuses the delays of a random sample,
/// shifted along the ring so that it starts at the update's origin.
struct NewsDelays {
    /// The number of sample pushes.
    let patternCount: Int
    /// The longest delay, in nanoseconds.
    private(set) var longest: Int64 = 0
    private let nodeCount: Int
    /// For each sample push, the delay to each node, by ring distance from the origin.
    private var delays: [Int64] = []

    /// The caps on the number of sample pushes, and on sample pushes × nodes.
    private static let patternsMax = 512
    private static let arrivalsMax = 1 << 20

    /// Simulates the sample pushes among `nodeCount` nodes.
    init(nodeCount: Int, delay: DelayRange, seed: UInt64) {
        self.nodeCount = nodeCount
        patternCount = max(
            16, min(NewsDelays.patternsMax, NewsDelays.arrivalsMax / max(1, nodeCount)))
        var random = SeededGenerator(seed: seed)
        let ring = (0..<nodeCount).map { NodeID(Wide128(high: 0, low: UInt64($0))) }
        delays.reserveCapacity(patternCount * nodeCount)
        for _ in 0..<patternCount {
            delays += NewsDelays.push(through: ring, delay, using: &random)
        }
        longest = delays.max() ?? 0
    }

    /// The delay of an update from `origin` to `node`, both given as ring positions.
    func delay(_ pattern: Int, from origin: Int, to node: Int) -> Int64 {
        let distance = node >= origin ? node - origin : node - origin + nodeCount
        return delays[pattern * nodeCount + distance]
    }

    /// The delay until each node receives a table update pushed by the ring's first node.
    private static func push(
        through ring: [NodeID], _ delay: DelayRange, using random: inout SeededGenerator
    ) -> [Int64] {
        var heard = ring.map { _ in Int64(0) }
        guard ring.count > TableConfiguration.directPeersMax + 1 else {
            for node in ring.indices.dropFirst() {
                heard[node] = random.nanoseconds(delay.least, delay.most)
            }
            return heard
        }
        let all = PushSpan.all(Array(ring.dropFirst()), around: ring[0])
        var tellers = all.map { [(node: 0, span: $0)] } ?? []
        while let teller = tellers.popLast() {
            var peers = ring
            peers.remove(at: teller.node)
            let parts = teller.span.divided(
                among: TableConfiguration.spanFanout, of: peers, around: ring[teller.node],
                using: &random)
            for part in parts {
                let head = Int(part.head.value.low)
                heard[head] = heard[teller.node] + random.nanoseconds(delay.least, delay.most)
                if !part.isLeaf { tellers.append((head, part.span)) }
            }
        }
        return heard
    }
}
