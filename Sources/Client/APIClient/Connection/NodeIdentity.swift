import ControlAPI

/// The cluster that a node belongs to, and the user that it authenticates the client as.
struct NodeIdentity: Sendable {
    /// The authenticated user.
    private let user: String
    /// The members' random IDs, which identify the cluster.
    private let members: Set<String>
    /// Whether the node was evicted; it then still answers, but accepts no task.
    private(set) var isEvicted = false

    init(of node: Connection) async throws {
        async let access = node.access()
        let all = try await node.nodes()
        members = Set(all.filter(\.state.isMember).map(\.id))
        user = try await access.name
        guard all.contains(where: { $0.state == .evicted }) else { return }
        let health = try? await node.health()
        isEvicted = health?.findings.contains { $0.code == "not_member" } ?? false
    }

    /// Why a command can't fail over to this node from its previous node, `earlier`; `nil` if it
    /// can.
    func difference(from earlier: NodeIdentity) -> String? {
        if members.isDisjoint(with: earlier.members) { return "it belongs to another cluster" }
        guard user != earlier.user else { return nil }
        return "it knows you as \(user), not as \(earlier.user)"
    }
}
