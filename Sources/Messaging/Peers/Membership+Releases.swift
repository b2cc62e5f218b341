package import Gossip
import Model

/// What a cluster refuses while its members run different releases.
extension Membership {
    /// The advice for a cluster with nodes that are more than one release behind.
    package static let upgradeRemedy =
        "stop all nodes and upgrade them together, as 'client cluster up' does"

    /// Refuses `action`, which this node's release adds, until every member has that release.
    ///
    /// A dead member counts, since it may return. The next release deletes these calls.
    package func requireUpgrade(to action: String) throws(Refusal) {
        guard let own = member(id)?.release else { return }
        let older = members.filter { member in
            member.state != .left && member.state != .evicted && (member.release ?? own) < own
        }
        guard !older.isEmpty else { return }
        let names = NameList(older.map { "\($0.name) (\($0.metadata.version))" }.sorted())
        throw Refusal(
            .conflict,
            "the cluster can't \(action) until all nodes run \(own); upgrade \(names.nodes), or "
                + "run 'client nodes evict' for those that will not return")
    }

    /// Refuses new tasks while a peer of the previous release would pass them on to a refused node,
    /// which may not understand them.
    package func checkTasksStayInRelease() throws(Refusal) {
        guard !refusedMembers.isEmpty, let previous = member(id)?.release?.previous,
            members.contains(where: { $0.state.isInReach && $0.release == previous })
        else { return }
        try requireUpgrade(to: "accept tasks")
    }
}

extension MemberInfo {
    fileprivate var release: Release? { Release(version: metadata.version) }
}
