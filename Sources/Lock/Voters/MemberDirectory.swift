import Model

/// The cluster's members as the failure detector last reported them.
struct MemberDirectory: Sendable {
    private let id: NodeID
    private let byID: [NodeID: LockMember]
    /// All members, sorted by ID.
    let all: [LockMember]

    /// Creates the member list as seen by node `id`.
    init(_ members: [LockMember], seenBy id: NodeID) {
        self.id = id
        byID = Dictionary(members.map { ($0.id, $0) }, uniquingKeysWith: { $1 })
        all = byID.values.sorted { $0.id < $1.id }
    }

    subscript(node: NodeID) -> LockMember? { byID[node] }

    /// Whether `node` is a member and is alive or suspect.
    func isReachable(_ node: NodeID) -> Bool { byID[node]?.isInReach == true }

    /// The reachable members other than this node, sorted.
    var reachablePeers: [NodeID] { all.filter { $0.id != id && $0.isInReach }.map(\.id) }

    /// Whether any other member is known, in whatever state.
    var hasPeers: Bool { all.contains { $0.id != id } }
}
