package import Model

/// A node's progress on a tree, shared so that peers can fetch it from each other.
///
/// It is requested as a blob of a nonexistent tree, so an older node replies "missing".
package struct TreeNews: Equatable, Sendable {
    /// Whether the node stores the whole tree.
    package let isWhole: Bool
    /// Some of the other nodes that have asked about this tree.
    package let neighbours: [NodeID]
    /// Digest prefixes of the blobs that the node received since the cursor, or sent if `isWhole`.
    package let keys: [UInt64]
    /// The cursor for the next request; the first request uses 0.
    package let cursor: UInt32

    /// The maximum number of neighbours.
    package static let neighboursMax = 12
    /// The maximum number of blob keys (digest prefixes), enough for 40 GiB.
    package static let keysMax = 32_768
    /// The maximum encoded size.
    package static let sizeBytesMax = 8 * keysMax + 1_024
    /// The fake tree digest that marks a blob request as one for `TreeNews`; the request's blob
    /// field then holds the real tree, and its offset the cursor.
    package static let root = BlobDigest(hashing: Array("tree news 1".utf8))

    /// Makes news; the defaults are the state before the first request.
    package init(
        isWhole: Bool = false, neighbours: [NodeID] = [], keys: [UInt64] = [], cursor: UInt32 = 0
    ) {
        (self.isWhole, self.neighbours, self.keys, self.cursor) = (
            isWhole, neighbours, keys, cursor
        )
    }
}

extension TreeNews: WireCodable {
    /// Writes all properties.
    package func encode(into writer: inout ByteWriter) {
        writer.bool(isWhole)
        writer.list(neighbours) { $1.encode(into: &$0) }
        writer.list(keys) { $0.fixed64($1) }
        writer.varint(UInt64(cursor))
    }

    /// Reads all properties.
    package init(from reader: inout ByteReader) throws(CodecError) {
        isWhole = try reader.bool()
        neighbours = try reader.list(max: Self.neighboursMax, NodeID.init(from:))
        keys = try reader.list(max: Self.keysMax) { (reader) throws(CodecError) in
            try reader.fixed64()
        }
        cursor = UInt32(try reader.varint(max: UInt64(UInt32.max)))
    }
}
