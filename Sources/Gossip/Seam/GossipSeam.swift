package import Model

/// Everything that can happen to a node's membership.
package enum GossipEvent: Sendable {
    /// Bytes arrived from an unverified sender.
    case received([UInt8], from: PeerAddress, via: Channel)
    /// A stream to this member closed, for any reason: a hint that its daemon may have exited.
    case streamEnded(NodeID)
    /// Send a payload to a member on behalf of another component of this node.
    case send(payload: [UInt8], to: NodeID, via: Channel)
    /// Join the token's cluster by way of these seeds; ends with `joined`, `joinRefused` or
    /// `joinUnreachable`.
    case join(seeds: [PeerAddress], token: JoinToken)
    /// Announce that this node leaves; ends with `left`.
    case leave
    /// This node's advertised metadata has changed.
    case updateMetadata(NodeMetadata)
    /// This node has another address; `usualIP` is the one to which it will return, if any.
    case move(to: PeerAddress, usualIP: [UInt8]?)
    /// This node's copy of the lock's log has committed a key-ring change.
    case changeRing(KeyRingChange)
    /// Send these key-ring changes to a member that lacks some of them.
    case sendRingChanges([KeyRingChange], to: NodeID)
    /// The lock's known voters, whose signatures on key-ring changes are trusted.
    case voters([NodeID])
    /// The current wall-clock time; only token expiry depends on it.
    case wallClock(WallTime)
    /// The time in `nextDeadline` has been reached.
    case deadlineReached
}

/// The requests and notifications that membership emits.
package enum GossipEffect: Sendable {
    /// Send bytes to a node at this address; they may be lost.
    ///
    /// On a stream, the peer must prove that node's key. The node ID `.none` accepts any key, as
    /// for an unknown seed.
    case send([UInt8], to: PeerAddress, of: NodeID, via: Channel)
    /// Deliver a member's payload to another component; it is verified, and not a replay.
    case deliver([UInt8], from: NodeID, via: Channel)
    /// A member's ping or ack carried this piggyback payload for another component.
    case piggybackReceived([UInt8], from: NodeID, isAnswer: Bool)
    /// A member's state, address or metadata has changed; `previous` is `nil` for a new one.
    indirect case memberChanged(MemberInfo, previous: MembershipState?)
    /// Write to disk; nobody waits for it.
    case persist([DurableWrite])
    /// This node has joined the cluster through this sponsor.
    case joined(sponsor: NodeID)
    /// A seed refused this node's request to join.
    case joinRefused(JoinRefusal)
    /// No seed answered.
    case joinUnreachable
    /// A node with this name may not join, because it is more than one release behind.
    case olderJoinerRefused(name: String, version: String)
    /// A member with this name has made contact, and is more than one release behind.
    case olderNodeRefused(name: String, version: String)
    /// A node at this address may not join, because this node advertises loopback.
    case remoteJoinerRefused(at: PeerAddress)
    /// Bytes were dropped, for this reason.
    case dropped(reason: String)
    /// A newer daemon with this node's key runs at this address. The cluster refuses that duplicate
    /// and keeps this daemon.
    case duplicateRefused(at: PeerAddress)
    /// An older daemon with this node's key runs at this address, so this daemon is the duplicate
    /// and has stopped sending and receiving.
    case refusedAsDuplicate(of: PeerAddress, since: WallTime)
    /// This node has finished announcing that it leaves.
    case left
    /// This node has applied a key-ring change that was new to it.
    indirect case ringChanged(KeyRingChange)
    /// This node has rotated to the given key; its old key is invalid.
    case keyRotated(PublicKey)
    /// Another process has rotated this node's key and taken over its identity, so this one has
    /// stopped sending and receiving.
    case superseded
    /// This node was evicted, and has stopped sending and receiving.
    indirect case ownEviction(KeyRingChange)
}

/// Why a seed refuses a joiner.
package enum JoinRefusal: UInt8, Hashable, Sendable, Error {
    /// The join token is for another cluster.
    case wrongCluster = 1
    /// The join token has expired.
    case expiredToken = 2
    /// No member issued the token, or the joiner does not know its secret.
    case badToken = 3
    /// The cluster has admitted as many nodes as it ever can (`Membership.admittedMax`).
    case full = 4
    /// The joiner's description of itself can't be read or is not signed by its key.
    case malformed = 5
    /// The seed does not know the token's issuer, at least not yet.
    case unknownInviter = 6
    /// The request was forwarded to the token's issuer, which alone can admit the joiner and may
    /// still reply.
    case inviterAsked = 7
    /// The join token was revoked.
    case revokedToken = 8
    /// The join token has reached its limit of uses.
    case usedToken = 9
    /// The joiner's key was evicted.
    case evicted = 10
    /// The join token's issuer was evicted, which invalidates its tokens.
    case evictedInviter = 11
    /// The joiner is a member, but used a key that has since been rotated.
    case retiredKey = 12
    /// The joiner is more than one release behind.
    case olderVersion = 13
    /// The joiner is on another machine, and the member was told to advertise loopback.
    case loopbackMember = 14
    /// The sponsor is more than one release behind; the joiner finds this itself.
    case olderSponsor = 15

    /// Whether the refusal is temporary, so the join may still succeed with the same token.
    var isProvisional: Bool { self == .unknownInviter || self == .inviterAsked }
}

/// A member's liveness as this node sees it.
package enum MembershipState: UInt8, Hashable, Sendable {
    /// The member answers probes.
    case alive = 1
    /// The member failed a probe, but still has time to refute the suspicion.
    case suspect = 2
    /// The member did not refute a suspicion in time.
    case dead = 3
    /// The member sent a leave message.
    case left = 4
    /// The member was evicted, or its admission was voided by another node's eviction.
    case evicted = 5
}

/// One entry of the member list.
package struct MemberInfo: Hashable, Sendable {
    /// The member's node ID.
    package var id: NodeID
    /// The member's listen address.
    package var address: PeerAddress
    /// The metadata that the member advertises.
    package var metadata: NodeMetadata
    /// SWIM's version number, which the member raises on each refutation or change.
    package var incarnation: UInt64
    /// The process instance that sent the member's latest alive message.
    package var bootID: BootID
    /// The member's state as this node sees it.
    package var state: MembershipState
    /// When the member entered `state`, on this node's clock.
    package var stateSince: Instant

    /// The member's display name.
    package var name: String { metadata.name }
}
