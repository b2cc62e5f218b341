import Model

/// Refuses peers that are more than one release behind this node.
///
/// A refusal is a partition: the peer's packets are dropped, and it is sent no payload. The member
/// table gives the release of one process only, and the peer may have been upgraded since. So any
/// other process of the peer may gossip, until its alive message tells its release.
///
/// Source: `Docs/Internals/Decisions/0140`.
struct ReleaseFilter: Sendable {
    private let ownVersion: String
    /// The oldest release that a peer may have; `nil` accepts all.
    private let oldest: Release?
    /// The members from which a process that is too old has made contact.
    private(set) var refused: Set<NodeID> = []

    init(ownVersion: String, mutation: GossipMutation?) {
        self.ownVersion = ownVersion
        oldest = mutation.isOn(.hearsOldReleases) ? nil : Release(version: ownVersion)?.previous
    }

    /// Whether a node of this version is refused; `nil`, for an unknown node, is not.
    func isTooOld(_ version: String?) -> Bool {
        guard let version, version != ownVersion, let oldest,
            let release = Release(version: version)
        else { return false }
        return release < oldest
    }

    /// Whether a packet comes from a process that is known to be too old.
    ///
    /// Its member then counts as dead at once, and is reported once.
    mutating func refuses(
        _ packet: AuthenticPacket, table: inout MemberTable, at now: Instant,
        emit: (GossipEffect) -> Void
    ) -> Bool {
        guard isTooOld(table.version(of: packet.sender)),
            var member = table[packet.sender], member.alive.boot == packet.boot
        else { return false }
        if refused.insert(member.id).inserted {
            emit(.olderNodeRefused(name: member.metadata.name, version: member.metadata.version))
        }
        if member.state.isProbed {
            member.clearSuspicion()
            table.move(member, to: .dead, at: now, emit: emit)
        }
        return true
    }
}
