package import Model

/// Membership's API for the rest of the node, besides `handle`.
extension Membership {
    // MARK: This node

    /// This node's ID.
    package var id: NodeID { context.id }

    /// The cluster; `nil` before the node has joined one.
    package var clusterID: ClusterID? { identity.cluster }

    /// Whether the node belongs to a cluster.
    package var isMember: Bool { identity.cluster != nil }

    /// Whether the node is idle while it checks for an earlier process at its former address.
    package var isProving: Bool { duplicates.isCheckingAtStartup }

    /// The key-ring change that evicted this node, explicitly or by voiding its admission.
    package var ownEviction: KeyRingChange? { identity.ownEviction }

    /// The rows that a bootstrap node must persist before it announces the cluster.
    package var bootstrapRows: [DurableWrite] {
        guard let genesis = identity.ring?.genesis else { return [] }
        return [MembershipRows.genesis(genesis), MembershipRows.member(local.alive)]
    }

    /// Another component's payload on probes and acks: at most `piggybackSizeBytesMax` bytes,
    /// delivered unreliably.
    package var piggyback: [UInt8] {
        get { disseminator.payload }
        set { disseminator.setPayload(newValue) }
    }

    /// Sets the seed addresses to contact while members are missing; they are not persisted.
    package mutating func useSeeds(_ addresses: [PeerAddress]) { introducer.useSeeds(addresses) }

    /// Gives a seed more time to answer a join request, since its machine holds the connection.
    ///
    /// - Returns: Whether this is the first time in this join.
    package mutating func awaitBusySeed(_ address: PeerAddress, at now: Instant) -> Bool {
        joiner?.awaitBusySeed(address, context: context, at: now) == true
    }

    // MARK: Members

    /// All members, this node included, in order of their IDs.
    package var members: [MemberInfo] { table.all.map(\.info) }

    /// Visits all members, this node included, in ID order, with each one's ID, state, local time
    /// of entering that state, and labels.
    package func forEachMember(_ body: (NodeID, MembershipState, Instant, [String]) -> Void) {
        table.forEach { body($0.id, $0.state, $0.stateSince, $0.metadata.labels) }
    }

    /// The members that have made contact, and are refused because they are more than one release
    /// behind; in order of their IDs.
    package var refusedMembers: [MemberInfo] {
        releases.refused.sorted().compactMap(member).filter {
            $0.state != .left && $0.state != .evicted && releases.isTooOld($0.metadata.version)
        }
    }

    /// What is known about one member.
    package func member(_ node: NodeID) -> MemberInfo? { table[node]?.info }

    /// A counter that rises whenever a member changes, for cheap change detection.
    package var revision: UInt64 { table.revision }

    /// How many members there are, this node included, whatever their state.
    package var memberCount: Int { table.count }

    /// How many members look alive from here, this node included.
    package var aliveCount: Int { table.aliveCount }

    /// How many nodes the cluster has ever admitted, including left, dead and evicted ones.
    package var admittedCount: Int { identity.ring?.count ?? 0 }

    /// How many nodes a cluster can ever admit.
    package static let admittedMax = KeyRing.membersMax

    /// How many rumours wait to be sent; at most `GossipConfiguration.rumoursMax`.
    package var rumourCount: Int { disseminator.count }

    /// Whether a member's table entry has a different boot ID than its accepted process.
    package func isOutdated(_ sender: NodeID) -> Bool { sessions.isOutdated(sender, in: table) }

    /// Where a member's last ping by datagram came from.
    package func pingSource(of member: NodeID) -> PeerAddress? { sessions[member]?.pingSource }

    /// How this node's datagrams fail while its streams work; `nil` if they do not.
    package var datagramTrouble: DatagramTrouble? { datagrams.trouble(table: table) }

    /// Classifies a stream's peer by the ID of the key that it authenticated with.
    package func standing(ofKey key: NodeID) -> StreamStanding { identity.standing(ofKey: key) }

    // MARK: Join tokens

    /// Issues a token that admits nodes until it expires, is used up, or is revoked.
    ///
    /// - Throws: `notMember` or `tooMany`; nothing has changed then.
    package mutating func issueToken(
        lifetime: Duration, usesMax: UInt32? = nil, at now: Instant
    ) throws(TokenFailure) -> IssuedToken {
        try tokens.issue(
            lifetime: lifetime, usesMax: usesMax, at: context.wallTime(at: now), identity: identity,
            context: &context)
    }

    /// Revokes a token by its name or a unique prefix; the nodes that it has admitted stay.
    ///
    /// - Throws: `unknown` or `ambiguous`; nothing has changed then.
    package mutating func revokeToken(_ name: String) throws(TokenFailure) -> DurableWrite {
        try tokens.revoke(name)
    }

    /// This node's unexpired tokens, earliest expiry first.
    package func tokenStatuses(at now: Instant) -> [TokenStatus] {
        tokens.statuses(at: context.wallTime(at: now), identity: identity)
    }

    // MARK: Key-ring changes

    /// All key-ring changes that this node knows, the earliest first.
    package var ringChanges: [KeyRingChange] { identity.ring?.ringChanges.map(\.ringChange) ?? [] }

    /// A digest of `ringChanges`.
    package var ringChangesFingerprint: UInt64 { identity.fingerprint }

    /// The change that has evicted a node.
    package func eviction(of node: NodeID) -> KeyRingChange? { identity.ring?.eviction(of: node) }

    /// The eviction of `node`, to request from the lock.
    ///
    /// The nodes that it admitted, directly or not, are evicted too only if `isCascading`.
    package func plannedEviction(of node: NodeID, isCascading: Bool, at now: Instant) -> Eviction {
        identity.planEviction(of: node, isCascading: isCascading, time: context.wallTime(at: now))
    }

    /// How many times this node's key was rotated.
    package var keySerial: UInt32 { identity.ring?.serial(of: id) ?? 0 }

    /// Whether this process's key is invalid, because a duplicate process of this node has rotated
    /// the key.
    package var isSuperseded: Bool { identity.isSuperseded }

    /// Whether this is the node's current key.
    package func hasKey(under other: PublicKey) -> Bool { identity.key.publicKey == other }

    /// The database rows from which a restarted node derives its ID from its current key.
    package var keyRows: [DurableWrite] {
        [MembershipRows.owner(id)]
            + (identity.ring?.certificates(about: id) ?? []).map(MembershipRows.ringChange)
    }

    /// The key rotation to request from the lock; no joiner is admitted until the lock answers.
    package mutating func planRotation(to next: NodeKey) -> RotationStatement? {
        identity.planRotation(to: next)
    }

    /// Keeps the current key, because the lock has refused the rotation.
    package mutating func dropRotation() { identity.endRotation() }

    // MARK: Statements about the lock

    /// Signs a statement about the lock with this node's key; `nil` outside a cluster.
    package func sign(lock statement: [UInt8]) -> [UInt8]? { identity.sign(lock: statement) }

    /// Whether a member has signed a statement about the lock.
    package func verifies(_ signature: [UInt8], ofLock statement: [UInt8], by node: NodeID) -> Bool
    {
        identity.verifies(signature, ofLock: statement, by: node)
    }
}
