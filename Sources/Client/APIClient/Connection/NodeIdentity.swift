import ControlAPI

/// Which cluster a node belongs to, and whom it takes the user for.
struct NodeIdentity: Sendable {
    /// `nil` from a node that knows no users.
    private let user: String?
    /// The IDs of the members, which are random.
    ///
    /// Every release reports them, and none its cluster's ID.
    private let members: Set<String>
    /// Such a node still answers, but takes no task.
    private(set) var isEvicted = false

    /// Asks the node.
    init(of node: Connection) async throws {
        async let access = node.access()
        let all = try await node.nodes()
        members = Set(all.filter(\.state.isMember).map(\.id))
        user = try await access.name
        guard all.contains(where: { $0.state == .evicted }) else { return }
        let health = try? await node.health()
        isEvicted = health?.findings.contains { $0.code == "not_member" } ?? false
    }

    /// Why a command that has used the node of `earlier` cannot go on with this one; `nil` if it can.
    func difference(from earlier: NodeIdentity) -> String? {
        if members.isDisjoint(with: earlier.members) { return "it belongs to another cluster" }
        guard user != earlier.user else { return nil }
        return "it knows you as \(user ?? "nobody"), not as \(earlier.user ?? "nobody")"
    }
}
