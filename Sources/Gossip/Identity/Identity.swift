import Model

/// This node's key, the cluster's key ring, and the rules by which either changes.
///
/// Key-ring changes (evictions and key rotations) are committed by the lock, signed by its voters,
/// and never undone. In a rotation the old key signs the new one. The first such request that the
/// lock commits wins, and invalidates the old key. The node keeps its ID, on which its sessions,
/// claims, votes and tokens depend.
struct Identity: Sendable {
    /// What to do with a key-ring change that a peer has sent.
    enum Verdict {
        case apply
        /// The change is already known, or its signer is not a known voter.
        case ignore
        case forged
    }

    /// What a key-ring change did.
    enum Change {
        /// This node was evicted.
        case evictedSelf
        /// The change is in force, and removed these members (sorted).
        case applied(removed: [NodeID])
    }

    /// The outcome for this process once the lock has committed a rotation of this node's key.
    enum Rotation {
        case unchanged
        /// This process requested the key rotation, and now uses the new key.
        case completed
        /// Another process that has this node's old key has rotated that key.
        case superseded
    }

    let id: NodeID
    let scheme: any SignatureScheme
    /// The key with which this node signs.
    private(set) var key: NodeKey
    /// The key that replaces `key` once the lock has committed the rotation.
    private var nextKey: NodeKey?
    /// No joiner is admitted before this time, because a key rotation may be pending.
    private var admissionsPausedUntil: Instant = .zero
    /// Whether a rotation was completed at startup and the driver has not been told.
    private var isRotationUnreported = false
    /// The members' keys; `nil` until this node belongs to a cluster.
    private(set) var ring: KeyRing?
    /// The lock's voters, as far as this node knows.
    private var voters: Set<NodeID> = []
    /// The key-ring change that evicted this node, explicitly or by voiding its admission.
    private(set) var ownEviction: KeyRingChange?
    /// A digest of all key-ring changes that this node knows.
    private(set) var fingerprint: UInt64 = 0

    init(id: NodeID, key: NodeKey, nextKey: NodeKey?, scheme: any SignatureScheme) {
        self.id = id
        self.scheme = scheme
        self.key = key.owned(by: id)
        self.nextKey = nextKey?.owned(by: id)
    }

    // MARK: Becoming a member

    /// Rebuilds the key ring from disk, and completes a rotation that was committed before the restart.
    mutating func restore(_ rows: MembershipRows, genesis: Genesis, context: NodeContext) {
        var ring = KeyRing(genesis: genesis, scheme: scheme)
        ring.mutation = context.mutation
        for certificate in rows.ringChanges { _ = ring.changeRing(certificate) }
        ownEviction =
            ring.eviction(of: id)
            ?? ring.ringChanges.map(\.ringChange).first { $0.mark == rows.ownEviction }
        _ = ring.add(contentsOf: rows.admissions)
        adopt(ring)
        voters = Set(rows.voters)
        guard let nextKey else { return }
        if ring[id] == nextKey.publicKey {
            key = nextKey
            self.nextKey = nil
            isRotationUnreported = true
        } else {
            // Pause admissions until a peer can report whether the lock committed the rotation.
            // Joiners retry for twice as long as this pause.
            let configuration = context.configuration
            admissionsPausedUntil =
                context.now + configuration.joinTimeout * (configuration.joinAttemptsMax / 2)
        }
    }

    /// Adopts the key ring of the cluster that this node joins.
    mutating func adopt(_ ring: KeyRing) {
        self.ring = ring
        fingerprint = ring.ringChanges.reduce(0) { $0 ^ $1.ringChange.fingerprint }
    }

    // MARK: Admissions

    /// Whether this node may admit a joiner: always, except while this node's key is being rotated.
    ///
    /// The rotation request lists the nodes that the old key admitted, so a later joiner would be
    /// missing from the list.
    func mayAdmit(at now: Instant) -> Bool { admissionsPausedUntil <= now }

    /// Signs a joiner's admission and adds it to the ring; `nil` when the ring refuses it.
    mutating func admit(_ request: GossipMessage.JoinRequest) -> Admission? {
        var admission = Admission(
            nodeKey: request.key, invitation: request.invitation,
            tokenSignature: request.tokenSignature, admitter: id)
        admission.signature = key.sign(admission.statement)
        return ring?.add(admission) == .added ? admission : nil
    }

    /// Adds admissions that others have signed, up to the first forged one.
    mutating func add(_ admissions: [Admission]) -> (added: [Admission], isForged: Bool) {
        ring?.add(contentsOf: admissions) ?? ([], false)
    }

    // MARK: Key-ring changes

    /// Records the lock's voters, and persists them for use after a restart.
    mutating func setVoters(_ list: [NodeID], emit: (GossipEffect) -> Void) {
        guard !list.isEmpty, voters != Set(list) else { return }
        voters = Set(list)
        if ring != nil { emit(.persist([MembershipRows.voters(list.sorted())])) }
    }

    /// Signs a key-ring change that this node's copy of the lock's log contains.
    func certify(_ ringChange: KeyRingChange) -> KeyRingChangeCertificate? {
        guard let cluster else { return nil }
        var certificate = KeyRingChangeCertificate(ringChange: ringChange, signer: id)
        certificate.signature = key.sign(certificate.statement(in: cluster))
        return certificate
    }

    /// The certificates of a node's key rotations and eviction, to send to a peer.
    ///
    /// A peer that was offline may not know the original signer's key. But all nodes know the key
    /// of a voter that has never rotated it, so such a voter re-signs the certificates about other
    /// nodes.
    func certificates(about node: NodeID) -> [KeyRingChangeCertificate] {
        guard let ring else { return [] }
        let known = ring.certificates(about: node)
        guard node != id, voters.contains(id), ring.certificates(about: id).isEmpty else {
            return known
        }
        return known.map { certify($0.ringChange) ?? $0 }
    }

    /// Decides whether to accept a key-ring change that a peer has sent.
    ///
    /// Each node learns the voters from the lock's leader. A change whose signer is not a known
    /// voter is ignored, because the leader will send it again.
    func check(_ certificate: KeyRingChangeCertificate, context: NodeContext) -> Verdict {
        guard let ring, !ring.knows(certificate.ringChange.mark) else { return .ignore }
        if isOwnRotation(certificate.ringChange) { return .apply }
        guard
            voters.contains(certificate.signer) || context.mutation.isOn(.believesAnyAmendment)
                || evictsThisJoiner(certificate),
            ring[certificate.signer] != nil
        else { return .ignore }
        let (signature, signer) = (certificate.signature, certificate.signer)
        let statement = certificate.statement(in: ring.cluster)
        if ring.verify(signature, of: statement, by: signer) { return .apply }
        // Ignore a change signed with the voter's retired key; the leader will resend it.
        return ring.verify(signature, of: statement, byFormer: signer) ? .ignore : .forged
    }

    /// Applies and persists a committed key-ring change; `nil` if it was already applied.
    mutating func apply(
        _ certificate: KeyRingChangeCertificate, emit: (GossipEffect) -> Void
    ) -> Change? {
        let ringChange = certificate.ringChange
        guard let voided = ring?.changeRing(certificate) else { return nil }
        fingerprint ^= ringChange.fingerprint
        let isEvicted = evictsSelf(ringChange, voiding: voided)
        // If the change rotates this node's key or evicts this node, store the node's ID or
        // eviction in the same write, so that a crash cannot separate them.
        let owner = ringChange.rotatedNode == id ? [MembershipRows.owner(id)] : []
        let eviction = isEvicted ? [MembershipRows.ownEviction(by: ringChange.mark)] : []
        emit(.persist(owner + eviction + [MembershipRows.ringChange(certificate)]))
        guard isEvicted else { return .applied(removed: (ringChange.evicted + voided).sorted()) }
        ownEviction = ringChange
        return .evictedSelf
    }

    /// Whether the change evicts this node before this node has ever learned who the voters are.
    ///
    /// A node evicted before its first lease never hears from a leader, so it accepts its eviction
    /// from any member. That is safe: a member could block the join anyway, and all other changes
    /// still need a voter's signature.
    private func evictsThisJoiner(_ certificate: KeyRingChangeCertificate) -> Bool {
        guard voters.isEmpty, var ring, let voided = ring.changeRing(certificate) else {
            return false
        }
        return evictsSelf(certificate.ringChange, voiding: voided)
    }

    /// Whether a change evicts this node or voids its admission.
    ///
    /// Being absent from the ring is not enough: the disk may have lost the admission.
    private func evictsSelf(_ ringChange: KeyRingChange, voiding voided: [NodeID]) -> Bool {
        ringChange.evicted.contains(id) || voided.contains(id)
    }

    // MARK: Key rotation

    /// Signs the request to replace this node's key, and pauses admissions until the lock answers.
    mutating func planRotation(to next: NodeKey) -> RotationStatement? {
        guard let ring else { return nil }
        nextKey = next.owned(by: id)
        admissionsPausedUntil = .distantFuture
        var rotation = RotationStatement(
            node: id, serial: ring.serial(of: id) + 1, newKey: next.publicKey.bytes,
            spared: ring.admitted(by: [id], isTransitive: false))
        rotation.signature = key.sign(rotation.statement(in: ring.cluster))
        return rotation
    }

    /// Ends a key rotation: forgets the pending new key, and resumes admitting joiners.
    mutating func endRotation() {
        nextKey = nil
        admissionsPausedUntil = .zero
    }

    /// Switches to the pending new key, if the key ring lists it as this node's current key.
    mutating func completeRotation() -> Rotation {
        guard let current = ring?[id], current != key.publicKey else { return .unchanged }
        guard let next = nextKey, next.publicKey == current else { return .superseded }
        key = next
        endRotation()
        return .completed
    }

    /// Tells the driver, once, of a rotation that `restore` has completed.
    mutating func reportRestoredRotation(emit: (GossipEffect) -> Void) {
        guard isRotationUnreported else { return }
        isRotationUnreported = false
        // Older versions wrote the node's ID separately, so a crash may have lost that row.
        emit(.persist([MembershipRows.owner(id)]))
        emit(.keyRotated(key.publicKey))
    }

    /// Whether this is the rotation that this node has requested; it needs no voter's signature.
    private func isOwnRotation(_ ringChange: KeyRingChange) -> Bool {
        guard let ring, let nextKey, case .rotation(let rotation) = ringChange.kind,
            rotation.node == id, rotation.newKey == nextKey.publicKey.bytes
        else { return false }
        return ring.verify(
            rotation.signature, of: rotation.statement(in: ring.cluster), by: id)
    }
}
