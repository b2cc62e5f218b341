import Model

/// Chooses the few members that are asked to probe a suspect.
///
/// Members are ranked by a hash of their ID and the suspect's (rendezvous hashing), which no
/// accuser can influence. So accusers with similar member lists ask nearly the same witnesses. They
/// need not agree: any member probes when asked, and any member's accusation counts.
enum Witnesses {
    /// How many witnesses are asked at a time: the two that must confirm, and two spares.
    static let count = 4

    /// Chooses the witnesses to probe `suspect`; each later `attempt` picks the next members in
    /// hash order.
    ///
    /// From attempt 1 on, the members that are known to be `reachable` are chosen first.
    static func choose(
        for suspect: NodeID, attempt: Int, reachable: [NodeID], table: MemberTable
    ) -> [NodeID] {
        let ranked = table.others { $0 == .alive }.filter { $0 != suspect }
            .map { (rank: rank(of: $0, for: suspect), node: $0) }.sorted { $0 < $1 }
        var chosen = attempt == 0 ? [] : Array(reachable.prefix(count - 1))
        for offset in ranked.indices where chosen.count < count {
            let node = ranked[(attempt * count + offset) % ranked.count].node
            if !chosen.contains(node) { chosen.append(node) }
        }
        return chosen
    }

    private static func rank(of node: NodeID, for suspect: NodeID) -> UInt64 {
        var first = SeededGenerator(seed: suspect.value.low)
        var second = SeededGenerator(seed: first.next() ^ node.value.low)
        return second.next()
    }
}
