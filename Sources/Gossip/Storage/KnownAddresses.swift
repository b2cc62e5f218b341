package import Model

/// Where a node's disk says that it and the others are.
///
/// By this its surroundings choose the address under which it goes on.
package struct KnownAddresses: Equatable, Sendable {
    /// Where the others know the node; `nil` before it has said so.
    package var own: PeerAddress?
    /// Where the others are, in order of their IDs.
    package var others: [PeerAddress]

    /// Makes them by hand.
    package init(own: PeerAddress?, others: [PeerAddress]) {
        self.own = own
        self.others = others
    }

    /// Reads them from the disk of the node with this key.
    ///
    /// - Throws: A `CodecError` when a row can't be read.
    package init(_ image: DurableImage, of key: NodeKey) throws(CodecError) {
        let rows = try MembershipRows(image)
        let id = rows.owner ?? key.id
        own = rows.members.first { $0.subject == id }?.address
        others = rows.members.filter { $0.subject != id }.map(\.address)
    }
}
