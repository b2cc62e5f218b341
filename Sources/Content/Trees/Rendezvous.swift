import Model

/// Rendezvous hashing, which ranks nodes for storing a blob; every node computes the same order.
///
/// Source: Thaler and Ravishankar, "Using name-based mappings to increase hit rates" (1998).
enum Rendezvous {
    /// Sorts the nodes by their priority for storing the blob, highest first.
    static func ranked(_ members: [NodeID], for digest: BlobDigest) -> [NodeID] {
        ranked(members, seed: digest.bytes.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) })
    }

    /// Sorts the cluster's nodes by their priority for storing the trees of `node`.
    static func ranked(_ members: [NodeID], for node: NodeID) -> [NodeID] {
        ranked(members, seed: node.value.high &+ node.value.low)
    }

    private static func ranked(_ members: [NodeID], seed: UInt64) -> [NodeID] {
        let weighted = members.map { member in
            var generator = SeededGenerator(
                seed: seed ^ member.value.high ^ member.value.low &* 0x9E37_79B9_7F4A_7C15)
            return (weight: generator.next(), member: member)
        }
        return weighted.sorted { ($0.weight, $0.member) > ($1.weight, $1.member) }.map(\.member)
    }
}
