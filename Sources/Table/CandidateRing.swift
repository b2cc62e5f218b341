package import Model

/// The members in a ring, in the order of their IDs: for each task the ring begins at another place,
/// and those who stand there are its first candidates.
///
/// Members agree on it without talking, as far as they know the same members, and every member is
/// the first candidate of as many tasks as any other.
package struct CandidateRing: Hashable, Sendable {
    /// How many members there are, this node included; 1 or more.
    package private(set) var count = 1
    /// How many of them have a smaller ID than this node.
    private(set) var index = 0

    /// A node alone.
    package init() {}

    /// A node among others.
    package init(of node: NodeID, among peers: some Sequence<NodeID>) {
        for peer in peers {
            count += 1
            if peer < node { index += 1 }
        }
    }

    /// How many members come before this node for a task, 0 ..< `count`.
    package func place(for task: TaskID) -> Int {
        let place = index + CandidateRing.turn(for: task, count)
        return place < count ? place : place - count
    }

    /// The member before which no other comes for a task; `nil` when it is `node` itself.
    ///
    /// `peers` are the other members, and rise.
    static func first(for task: TaskID, among peers: [NodeID], and node: NodeID) -> NodeID? {
        let count = peers.count + 1
        let index = (count - turn(for: task, count)) % count
        // With `node` among them, those behind it stand one further.
        if index < peers.count, peers[index] < node { return peers[index] }
        guard index > 0, peers[index - 1] > node else { return nil }
        return peers[index - 1]
    }

    /// How far the ring of so many members is turned for a task.
    package static func turn(for task: TaskID, _ count: Int) -> Int {
        var generator = SeededGenerator(seed: task.value.high ^ task.value.low)
        return Int(generator.next() % UInt64(count))
    }

    /// A fraction in 0 ..< 1 that is spread evenly over nodes and tasks.
    package static func place(of node: NodeID, for task: TaskID) -> Double {
        var generator = SeededGenerator(
            seed: node.value.high ^ node.value.low &* 0x9E37_79B9_7F4A_7C15
                ^ task.value.high &* 0xC2B2_AE3D_27D4_EB4F ^ task.value.low)
        return generator.fraction()
    }
}
