import Model

/// A map from node ID to value, sorted by ID, whose copies share unchanged storage.
///
/// A large map is sharded by the IDs' first byte, which is uniform since IDs are hashes. A change
/// copies only one shard, so a simulation can hold thousands of nodes' maps. IDs crafted to collide
/// cost linear time, bounded by `KeyRing.membersMax`.
struct NodeMap<Value: Sendable>: Sendable {
    private struct Entry: Sendable {
        var node: NodeID
        var value: Value
    }

    /// The entries, in a single shard while the map is small, and otherwise sharded by the first
    /// byte of the node ID.
    private var shards: [[Entry]] = [[]]
    private(set) var count = 0

    private static var shardCount: Int { 256 }
    /// The map is split into shards above this count.
    private static var gatheredMax: Int { 64 }

    subscript(node: NodeID) -> Value? {
        get {
            let shard = shard(of: node)
            let place = place(of: node, in: shard)
            guard place < shards[shard].count, shards[shard][place].node == node else { return nil }
            return shards[shard][place].value
        }
        set {
            guard let newValue else { return remove(node) }
            update(node, newValue)
        }
    }

    /// All node IDs, sorted.
    var nodes: [NodeID] { shards.flatMap { $0.map(\.node) } }

    /// All values, in order of their nodes.
    var values: [Value] { shards.flatMap { $0.map(\.value) } }

    /// Goes through all values, in order of their nodes, without copying any.
    func forEach(_ body: (borrowing Value) -> Void) {
        for shard in shards { for index in shard.indices { body(shard[index].value) } }
    }

    /// The node at this position in ID order; 0 ..< `count`.
    func node(at rank: Int) -> NodeID {
        var left = rank
        for shard in shards {
            if left < shard.count { return shard[left].node }
            left -= shard.count
        }
        preconditionFailure("there are \(count) nodes, and none of rank \(rank)")
    }

    private mutating func update(_ node: NodeID, _ value: Value) {
        if shards.count == 1, count >= NodeMap.gatheredMax { scatter() }
        let shard = shard(of: node)
        let place = place(of: node, in: shard)
        if place < shards[shard].count, shards[shard][place].node == node {
            shards[shard][place].value = value
        } else {
            shards[shard].insert(Entry(node: node, value: value), at: place)
            count += 1
        }
    }

    private mutating func scatter() {
        let entries = shards[0]
        shards = [[Entry]](repeating: [], count: NodeMap.shardCount)
        for entry in entries { shards[shard(of: entry.node)].append(entry) }
    }

    private mutating func remove(_ node: NodeID) {
        let shard = shard(of: node)
        let place = place(of: node, in: shard)
        guard place < shards[shard].count, shards[shard][place].node == node else { return }
        shards[shard].remove(at: place)
        count -= 1
    }

    private func shard(of node: NodeID) -> Int {
        shards.count == 1 ? 0 : Int(node.value.high >> 56)
    }

    /// The node's index in its shard, or its insertion point.
    private func place(of node: NodeID, in shard: Int) -> Int {
        var low = 0
        var high = shards[shard].count
        while low < high {
            let middle = (low + high) / 2
            if shards[shard][middle].node < node { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

/// An immutable box, so that copies of a container share the value.
final class Shared<Value: Sendable>: Sendable {
    let value: Value

    init(_ value: Value) {
        self.value = value
    }
}
