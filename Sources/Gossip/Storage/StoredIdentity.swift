package import Model

/// A node's identity as stored on its disk.
package struct StoredIdentity: Sendable {
    /// The node's cluster.
    package let cluster: ClusterID
    /// The node's ID.
    package let node: NodeID

    /// Loads the identity of the node with this key from its disk; `nil` if it is not yet a member.
    package init?(_ image: DurableImage, of key: NodeKey) throws(CodecError) {
        let rows = try MembershipRows(image)
        guard let genesis = rows.genesis else { return nil }
        (cluster, node) = (genesis.clusterID, rows.owner ?? key.id)
    }
}
