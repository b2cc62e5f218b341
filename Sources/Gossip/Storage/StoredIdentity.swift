package import Model

/// Who a node's disk says that it is.
package struct StoredIdentity: Sendable {
    /// The cluster that it belongs to.
    package let cluster: ClusterID
    /// Its own ID.
    package let node: NodeID

    /// Reads the disk of the node with this key; `nil` before it has become a member.
    package init?(_ image: DurableImage, of key: NodeKey) throws(CodecError) {
        let rows = try MembershipRows(image)
        guard let genesis = rows.genesis else { return nil }
        (cluster, node) = (genesis.clusterID, rows.owner ?? key.id)
    }
}
