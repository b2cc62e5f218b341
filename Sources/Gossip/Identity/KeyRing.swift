import Model

/// The keys of all members, each certified by a chain that starts at the bootstrap node.
///
/// Each admission is stored after those of its sponsor and token issuer. An eviction also removes
/// the nodes that the evicted node admitted, unless it lists them as spared.
struct KeyRing: Sendable {
    /// The result of adding an admission.
    enum Verdict: Hashable, Sendable {
        /// The node's admission was verified and added to the key ring.
        case added
        /// The node is already in the key ring.
        case known
        /// The sponsor or token issuer is not in this key ring yet.
        case orphan
        /// The sponsor or token issuer was evicted, and the eviction did not exempt this node.
        case void
        /// The admission has an invalid signature, or is for another cluster.
        case forged
        /// There is no room for one more member.
        case full
    }

    let genesis: Genesis
    let cluster: ClusterID
    private let scheme: any SignatureScheme
    var mutation: GossipMutation?
    /// Each node's keys; evicted nodes are kept, to verify the admissions that they signed earlier.
    private var keys = NodeMap<KeyHistory>()
    private var positions = NodeMap<Int>()
    private var shared: [Shared<Admission>] = []
    /// Which keys signed each admission, in the order of `admissions`.
    private var signers: [Signers] = []
    /// How many nodes each token has admitted.
    private(set) var uses: [PublicKey: Int] = [:]
    /// The committed key-ring changes, in log order.
    private(set) var ringChanges: [KeyRingChangeCertificate] = []
    /// For each evicted node: the key-ring change that evicted it, and which of the nodes that it
    /// admitted remain members.
    private var evictions: [NodeID: (ringChange: KeyRingChange, spared: Set<NodeID>)] = [:]
    /// Each node's key rotations, sorted by serial.
    private var rotations: [NodeID: [RotationStatement]] = [:]
    /// Maps the ID derived from a replacement key to the node that owns the key.
    private var owners: [NodeID: NodeID] = [:]

    /// The most members that a cluster can ever admit, including former ones.
    static let membersMax = 16_384

    init(genesis: Genesis, scheme: any SignatureScheme) {
        self.genesis = genesis
        self.scheme = scheme
        cluster = genesis.clusterID
        keys[genesis.bootstrapNode.id] = history(of: genesis.bootstrapNode)
    }

    /// Every admission, ancestors first.
    var admissions: [Admission] { shared.map(\.value) }

    /// A node's current key; `nil` if it is unknown or evicted.
    subscript(node: NodeID) -> PublicKey? {
        isEvicted(node) ? nil : keys[node]?.current
    }

    /// How many nodes were admitted, including the bootstrap node.
    var count: Int { keys.count }

    var isFull: Bool { count >= KeyRing.membersMax }

    /// Adds an admission whose sponsor and token issuer are already in the key ring.
    mutating func add(_ admission: Admission) -> Verdict {
        let id = admission.nodeKey.id
        guard keys[id] == nil else { return .known }
        guard let admitter = keys[admission.admitter], keys[admission.invitation.inviter] != nil
        else { return .orphan }
        guard stands(admission) else { return .void }
        guard !isFull else { return .full }
        guard admission.invitation.cluster == cluster,
            let signers = signers(of: admission, by: admitter)
        else { return .forged }
        guard areKnown(signers, of: admission) else { return .void }
        append(Shared(admission), signers)
        return .added
    }

    private mutating func append(_ admission: Shared<Admission>, _ signers: Signers) {
        let key = admission.value.nodeKey
        keys[key.id] = history(of: key)
        positions[key.id] = shared.count
        shared.append(admission)
        self.signers.append(signers)
        uses[admission.value.invitation.tokenKey, default: 0] += 1
    }

    /// Adds admissions, given in any order, and stops at the first forged one.
    ///
    /// An admission is skipped if its sponsor or token issuer remains unknown.
    ///
    /// - Returns: The added admissions, ancestors first, and whether any was forged.
    mutating func add(contentsOf list: [Admission]) -> (added: [Admission], isForged: Bool) {
        var rest = list
        var added: [Admission] = []
        while true {
            var orphans: [Admission] = []
            let before = added.count
            for admission in rest {
                switch add(admission) {
                case .added: added.append(admission)
                case .orphan: orphans.append(admission)
                case .forged: return (added, true)
                case .known, .void, .full: break
                }
            }
            // Retry the admissions whose signers were unknown, as long as each pass adds some. No
            // signature is verified twice.
            guard added.count > before, !orphans.isEmpty else { return (added, false) }
            rest = orphans
        }
    }

    /// A node's admission and all admissions that it depends on, ancestors first.
    func chain(of node: NodeID) -> [Admission] {
        var found: Set<Int> = []
        var open = [node]
        while let next = open.popLast() {
            guard let position = positions[next], found.insert(position).inserted else { continue }
            open.append(shared[position].value.admitter)
            open.append(shared[position].value.invitation.inviter)
        }
        return found.sorted().map { shared[$0].value }
    }

    /// Whether an admitted member issued this invitation to this cluster; ignores expiry.
    func isInvitationValid(_ invitation: JoinToken.Invitation) -> Bool {
        guard invitation.cluster == cluster, let inviter = keys[invitation.inviter] else {
            return false
        }
        // An invitation signed with a retired key is safe to accept: only the issuer can admit a
        // node with it, and that takes the issuer's current key.
        return inviter.all.contains { key in
            scheme.verify(invitation.signature[...], of: invitation.statement, by: key)
        }
    }

    /// Which keys signed an admission and its join token, as indices into the sponsor's and the
    /// issuer's `KeyHistory`; `inviter` is `nil` if the sponsor issued the token.
    private struct Signers: Sendable {
        var admitter: Int
        var inviter: Int?
    }

    private func signers(of admission: Admission, by admitter: KeyHistory) -> Signers? {
        let signer = admitter.all.firstIndex { key in
            scheme.verify(admission.signature[...], of: admission.statement, by: key)
        }
        guard let signer else { return nil }
        let invitation = admission.invitation
        guard invitation.inviter != admission.admitter else { return Signers(admitter: signer) }
        let inviter = keys[invitation.inviter]?.all.firstIndex { key in
            scheme.verify(invitation.signature[...], of: invitation.statement, by: key)
        }
        guard inviter != nil,
            scheme.verify(
                admission.tokenSignature[...],
                of: Admission.tokenStatement(nodeKey: admission.nodeKey, cluster: cluster),
                by: invitation.tokenKey)
        else { return nil }
        return Signers(admitter: signer, inviter: inviter)
    }

    /// Whether the key ring contains the admission's sponsor and the issuer of its join token, and
    /// both signed with keys that are valid for this admission.
    private func areKnown(_ signers: Signers, of admission: Admission) -> Bool {
        let node = admission.nodeKey.id
        guard let admitter = keys[admission.admitter],
            let inviter = keys[admission.invitation.inviter]
        else { return false }
        return admitter.stands(node, signedBy: signers.admitter)
            && signers.inviter.map { inviter.stands(node, signedBy: $0) } ?? true
    }

    private func history(of first: PublicKey) -> KeyHistory {
        KeyHistory(first, rotations[first.id] ?? [], in: cluster, scheme: scheme)
    }

    /// How many times a node's key was rotated.
    func serial(of node: NodeID) -> UInt32 {
        UInt32(clamping: (keys[node]?.all.count ?? 1) - 1)
    }

    /// The node that owns a key, and whether the key has been rotated out; for an unknown key, the
    /// node is `key` itself.
    func keyOwner(under key: NodeID) -> (node: NodeID, isRetired: Bool) {
        let node = owners[key] ?? key
        guard let history = keys[node], history.ids.contains(key) else { return (key, false) }
        return (node, history.ids.last != key)
    }

    /// Whether a member signed the message with its current key.
    func verify(_ signature: [UInt8], of message: [UInt8], by node: NodeID) -> Bool {
        guard let key = self[node] else { return false }
        return scheme.verify(signature[...], of: message, by: key)
    }

    /// Whether a node, even an evicted one, signed the message with any of its keys.
    func verify(_ signature: [UInt8], of message: [UInt8], byFormer node: NodeID) -> Bool {
        keys[node]?.all.contains { scheme.verify(signature[...], of: message, by: $0) } ?? false
    }

    // MARK: Key-ring changes

    /// Whether a node is permanently evicted.
    func isEvicted(_ node: NodeID) -> Bool {
        evictions[node] != nil && !mutation.isOn(.hearsEvicted)
    }

    /// The change that evicted a node.
    func eviction(of node: NodeID) -> KeyRingChange? { evictions[node]?.ringChange }

    func knows(_ mark: FencingToken) -> Bool { ringChanges.contains { $0.ringChange.mark == mark } }

    /// Applies a key-ring change, which the caller must have verified as committed.
    ///
    /// - Returns: The nodes whose admissions it voids, sorted, not counting the evicted ones; `nil`
    ///   if the change was already applied.
    mutating func changeRing(_ certificate: KeyRingChangeCertificate) -> [NodeID]? {
        let mark = certificate.ringChange.mark
        guard !knows(mark) else { return nil }
        let place = ringChanges.firstIndex { $0.ringChange.mark > mark } ?? ringChanges.endIndex
        ringChanges.insert(certificate, at: place)
        switch certificate.ringChange.kind {
        case .eviction(let eviction):
            let spared = Set(eviction.spared)
            for node in eviction.nodes
            where (self.eviction(of: node)?.mark).map({ mark < $0 }) ?? true {
                evictions[node] = (certificate.ringChange, spared)
            }
        case .rotation(let rotation):
            rotations[rotation.node, default: []].append(rotation)
            rotations[rotation.node]?.sort { $0.serial < $1.serial }
            owners[PublicKey(bytes: rotation.newKey).id] = rotation.node
        }
        return drop()
    }

    /// Removes and returns the nodes whose admissions are void, without rechecking signatures.
    private mutating func drop() -> [NodeID] {
        let former = keys
        let known = zip(shared, signers)
        keys = NodeMap()
        keys[genesis.bootstrapNode.id] = history(of: genesis.bootstrapNode)
        positions = NodeMap()
        shared = []
        signers = []
        uses = [:]
        for (admission, signers) in known
        where stands(admission.value) && areKnown(signers, of: admission.value) {
            append(admission, signers)
        }
        return former.nodes.filter { keys[$0] == nil && !isEvicted($0) }
    }

    /// Whether the admission is still valid: if its sponsor or token issuer was evicted, the
    /// eviction must have spared the admitted node.
    private func stands(_ admission: Admission) -> Bool {
        [admission.admitter, admission.invitation.inviter].allSatisfy { node in
            evictions[node].map { $0.spared.contains(admission.nodeKey.id) } ?? true
        }
    }

    /// The nodes admitted by any of `nodes`, sorted; `isTransitive` includes indirect admissions.
    func admitted(by nodes: [NodeID], isTransitive: Bool) -> [NodeID] {
        var parents = Set(nodes)
        var found: Set<NodeID> = []
        for admission in admissions
        where parents.contains(admission.admitter)
            || parents.contains(admission.invitation.inviter)
        {
            found.insert(admission.nodeKey.id)
            if isTransitive { parents.insert(admission.nodeKey.id) }
        }
        return found.subtracting(nodes).sorted()
    }

    /// The certificates of a node's eviction and key rotations.
    func certificates(about node: NodeID) -> [KeyRingChangeCertificate] {
        ringChanges.filter {
            $0.ringChange.evicted.contains(node) || $0.ringChange.rotatedNode == node
        }
    }

    /// Whether `isSigner` holds for one of the node's retired keys.
    func isRetiredKey(of node: NodeID, _ isSigner: (PublicKey) -> Bool) -> Bool {
        keys[node]?.all.dropLast().contains(where: isSigner) ?? false
    }
}
