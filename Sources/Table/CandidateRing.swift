package import Model

/// Orders the nodes for claiming a task: a ring sorted by ID, rotated for each task.
///
/// Nodes with the same membership list agree on the order without messages, and each node comes
/// first equally often.
package struct CandidateRing: Hashable, Sendable {
    /// How many nodes the ring has, this node included; 1 or more.
    package private(set) var count = 1
    /// How many nodes of the ring have a smaller ID than this node.
    private(set) var index = 0

    /// A ring with only this node.
    package init() {}

    /// A ring of a node and its peers.
    package init(of node: NodeID, among peers: some Sequence<NodeID>) {
        for peer in peers {
            count += 1
            if peer < node { index += 1 }
        }
    }

    /// How many nodes precede this one in the order for claiming a task, 0 ..< `count`.
    package func place(for task: TaskID) -> Int {
        let place = index + CandidateRing.turn(for: task, count)
        return place < count ? place : place - count
    }

    /// The node that ranks first for claiming a task; `nil` if that is `node` itself.
    ///
    /// `peers` are the other members, sorted by ID.
    static func first(for task: TaskID, among peers: [NodeID], and node: NodeID) -> NodeID? {
        let count = peers.count + 1
        let index = (count - turn(for: task, count)) % count
        // `peers` omits `node`, so the ring index of each peer after it is one higher.
        if index < peers.count, peers[index] < node { return peers[index] }
        guard index > 0, peers[index - 1] > node else { return nil }
        return peers[index - 1]
    }

    /// The offset by which a ring of `count` nodes is rotated for a task.
    package static func turn(for task: TaskID, _ count: Int) -> Int {
        var generator = SeededGenerator(seed: task.value.high ^ task.value.low)
        return Int(generator.next() % UInt64(count))
    }

    /// A pseudo-random fraction in 0 ..< 1, hashed from the node and the task.
    package static func place(of node: NodeID, for task: TaskID) -> Double {
        var generator = SeededGenerator(
            seed: node.value.high ^ node.value.low &* 0x9E37_79B9_7F4A_7C15
                ^ task.value.high &* 0xC2B2_AE3D_27D4_EB4F ^ task.value.low)
        return generator.fraction()
    }
}
