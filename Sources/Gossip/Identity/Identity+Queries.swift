import Model

/// Membership and signature checks against the key ring.
extension Identity {
    /// The cluster; `nil` until this node belongs to one.
    var cluster: ClusterID? { ring?.cluster }

    /// Whether this process's key is invalid, because a duplicate process of this node has rotated
    /// the key.
    var isSuperseded: Bool { ring.map { $0[id] != nil && $0[id] != key.publicKey } ?? false }

    /// The current key of a node that is admitted and not evicted.
    func key(of node: NodeID) -> PublicKey? { ring?[node] }

    /// Whether a committed eviction names the node.
    func isEvicted(_ node: NodeID) -> Bool { ring?.isEvicted(node) ?? false }

    /// Whether to gossip alive, leave and suspect messages about a node: true for members and
    /// explicitly evicted nodes.
    func sharesStatements(of node: NodeID) -> Bool { key(of: node) != nil || isEvicted(node) }

    /// Plans a node's eviction.
    ///
    /// The nodes that it admitted, directly or not, are evicted too only if `isCascading`.
    func planEviction(of node: NodeID, isCascading: Bool, time: WallTime) -> Eviction {
        let cascade = isCascading ? ring?.admitted(by: [node], isTransitive: true) ?? [] : []
        let nodes = [node] + cascade.filter { !isEvicted($0) }
        let spared = isCascading ? [] : ring?.admitted(by: nodes, isTransitive: false) ?? []
        return Eviction(nodes: nodes, spared: spared, author: id, time: time)
    }

    /// Classifies a stream's peer by the ID of the key that it authenticated with.
    func standing(ofKey key: NodeID) -> StreamStanding {
        // A joiner has no key ring yet, and must accept the large join reply.
        guard let ring else {
            return .unauthenticated(key, frameSizeBytesMax: Channel.frameSizeBytesMax)
        }
        let sizeBytesMax = GossipMessage.introductionSizeBytesMax
        let (node, isRetired) = ring.keyOwner(under: key)
        if isRetired { return .retired(node, frameSizeBytesMax: sizeBytesMax) }
        return ring[node] == nil
            ? .unauthenticated(node, frameSizeBytesMax: sizeBytesMax) : .member(node)
    }

    // MARK: Members' statements

    /// Whether a statement is signed with its author's current key.
    func verifies(_ statement: some SignedStatement) -> Bool {
        guard let ring else { return false }
        return ring.verify(
            statement.signature, of: statement.statement(in: ring.cluster), by: statement.author)
    }

    /// Whether a statement is signed with any key that its author has had, evicted or not.
    func verifiesWithAnyKey(_ statement: some SignedStatement) -> Bool {
        guard let ring else { return false }
        return ring.verify(
            statement.signature, of: statement.statement(in: ring.cluster),
            byFormer: statement.author)
    }

    /// Whether a statement is signed with a key that its author has since rotated.
    ///
    /// It is not treated as forged, but is ignored: a thief of the old key could have signed it.
    func isSignedWithRetiredKey(_ rumour: Rumour) -> Bool {
        switch rumour {
        case .admission, .ringChange: false
        case .alive(let alive): isSignedWithRetiredKey(alive)
        case .leave(let leave): isSignedWithRetiredKey(leave)
        case .suspect(let suspect): isSignedWithRetiredKey(suspect)
        }
    }

    private func isSignedWithRetiredKey(_ statement: some SignedStatement) -> Bool {
        guard let ring else { return false }
        let text = statement.statement(in: ring.cluster)
        return ring.isRetiredKey(of: statement.author) { key in
            scheme.verify(statement.signature[...], of: text, by: key)
        }
    }

    // MARK: Statements about the lock

    /// Signs a statement about the lock; `nil` outside a cluster.
    func sign(lock statement: [UInt8]) -> [UInt8]? {
        cluster.map { key.sign(Identity.text(ofLock: statement, in: $0)) }
    }

    /// Whether a member has signed a statement about the lock.
    func verifies(_ signature: [UInt8], ofLock statement: [UInt8], by node: NodeID) -> Bool {
        guard let ring else { return false }
        return ring.verify(
            signature, of: Identity.text(ofLock: statement, in: ring.cluster), by: node)
    }

    /// The bytes to sign; a prefix makes the signature valid only for this cluster's lock.
    private static func text(ofLock statement: [UInt8], in cluster: ClusterID) -> [UInt8] {
        var writer = ByteWriter()
        writer.raw("magpie-lock-1".utf8)
        cluster.encode(into: &writer)
        writer.blob(statement)
        return writer.bytes
    }
}
