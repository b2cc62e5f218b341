/// What a node's image store has of an image.
package enum ImageStock: Hashable, Sendable {
    /// All parts are present, so containers can be created.
    case complete
    /// These parts are missing; a fetched manifest may reveal more missing parts.
    case lacks([ImagePart])
}

/// One of the files that an image consists of.
package struct ImagePart: Hashable, Sendable {
    /// The hash of the whole part.
    package var digest: ImageDigest
    /// The part's maximum size, in bytes.
    package var sizeBytesMax: UInt64
    /// How many leading bytes this node already has.
    package var presentBytes: UInt64

    /// The maximum size of a manifest, the only part whose size is not known in advance.
    package static let manifestSizeBytesMax: UInt64 = 4 << 20

    /// Describes one file of an image.
    package init(digest: ImageDigest, sizeBytesMax: UInt64, presentBytes: UInt64 = 0) {
        self.digest = digest
        self.sizeBytesMax = sizeBytesMax
        self.presentBytes = presentBytes
    }
}

/// An excerpt of an image's part.
package struct ImageChunk: Hashable, Sendable {
    /// The chunk's byte offset in the part.
    package var offset: UInt64
    /// The bytes.
    package var bytes: [UInt8]
    /// How long the whole part is, in bytes.
    package var totalBytes: UInt64

    /// The most bytes of one excerpt.
    package static let sizeBytesMax = 512 << 10

    /// Makes an excerpt.
    package init(offset: UInt64, bytes: [UInt8], totalBytes: UInt64) {
        self.offset = offset
        self.bytes = bytes
        self.totalBytes = totalBytes
    }
}

extension ImageChunk: WireCodable {
    /// Writes the offset, the total size and the bytes.
    package func encode(into writer: inout ByteWriter) {
        writer.varint(offset)
        writer.varint(totalBytes)
        writer.blob(bytes)
    }

    /// Reads an excerpt that lies within its part.
    package init(from reader: inout ByteReader) throws(CodecError) {
        offset = try reader.varint()
        totalBytes = try reader.varint()
        bytes = Array(try reader.blob(max: ImageChunk.sizeBytesMax))
        guard offset <= totalBytes, UInt64(bytes.count) <= totalBytes - offset else {
            throw .malformed
        }
    }
}
