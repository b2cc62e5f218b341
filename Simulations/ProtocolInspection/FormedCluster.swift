package import Model

@testable package import Gossip

/// A cluster whose nodes all know each other from the start.
///
/// It serves simulations that are too large to join nodes one by one. All nodes start with the same
/// member list, whose storage is copy-on-write.
package struct FormedCluster: Sendable {
    /// One member's identity, address and metadata.
    package struct Seat: Sendable {
        /// The member's key.
        package var key: NodeKey
        /// The member's initial boot ID.
        package var boot: BootID
        /// The member's listening address.
        package var address: PeerAddress
        /// The metadata that the member advertises.
        package var metadata: NodeMetadata

        /// Describes one initial member.
        package init(key: NodeKey, boot: BootID, address: PeerAddress, metadata: NodeMetadata) {
            self.key = key
            self.boot = boot
            self.address = address
            self.metadata = metadata
        }
    }

    let scheme: any SignatureScheme
    let ring: KeyRing
    let table: MemberTable

    /// Forms the cluster; the first of `seats` is the bootstrap node and sponsors all others.
    ///
    /// - Throws: `outOfBounds` when there are more than `KeyRing.membersMax` members, or none.
    package init(
        _ seats: [Seat], nonce: UInt64, scheme: any SignatureScheme, at now: Instant
    ) throws(CodecError) {
        guard let bootstrapNode = seats.first?.key else { throw .outOfBounds }
        var ring = KeyRing(
            genesis: Genesis(bootstrapNode: bootstrapNode.publicKey, nonce: nonce), scheme: scheme)
        let seed = bootstrapNode.derive(Array("formed".utf8))
        let token = JoinToken(
            cluster: ring.cluster, inviter: bootstrapNode, seed: seed,
            expiry: WallTime(milliseconds: .max), scheme: scheme)
        let secret = scheme.keyPair(seed: seed).secret
        var table = MemberTable(owner: bootstrapNode.id)
        for seat in seats {
            if seat.key.id != bootstrapNode.id {
                let statement = Admission.tokenStatement(
                    nodeKey: seat.key.publicKey, cluster: ring.cluster)
                var admission = Admission(
                    nodeKey: seat.key.publicKey, invitation: token.invitation,
                    tokenSignature: scheme.sign(statement, secret: secret),
                    admitter: bootstrapNode.id)
                admission.signature = bootstrapNode.sign(admission.statement)
                guard ring.add(admission) == .added else { throw .outOfBounds }
            }
            var alive = AliveStatement(
                subject: seat.key.id, incarnation: 1, boot: seat.boot, address: seat.address,
                metadata: seat.metadata.encoded)
            alive.signature = seat.key.sign(alive.statement(in: ring.cluster))
            let member = Member(
                alive: alive, metadata: seat.metadata, state: .alive, stateSince: now)
            table.place(member)
        }
        self.scheme = scheme
        self.ring = ring
        self.table = table
    }
}

extension Membership {
    /// Starts the node `seat` as a member of an already formed cluster, with randomly staggered
    /// timers.
    ///
    /// - Throws: `outOfBounds` if the metadata is too large, or `seat` is not in `cluster`.
    package init(
        _ seat: FormedCluster.Seat, of cluster: FormedCluster, configuration: GossipConfiguration,
        seed: UInt64, wallTime: WallTime, at now: Instant
    ) throws(CodecError) {
        try self.init(
            key: seat.key, bootID: seat.boot, scheme: cluster.scheme, configuration: configuration,
            metadata: seat.metadata, advertise: seat.address, genesis: nil,
            restored: DurableImage(), seed: seed, wallTime: wallTime, at: now)
        guard let member = cluster.table[seat.key.id] else { throw .outOfBounds }
        local = LocalMember(alive: member.alive, metadata: seat.metadata, at: now)
        identity.adopt(cluster.ring)
        table = cluster.table.copy(for: id)
        detector.stagger(context: &context)
        antiEntropy.stagger(table: table, context: &context)
    }
}
