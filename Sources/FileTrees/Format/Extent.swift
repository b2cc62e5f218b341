import Model

/// A piece of a file: a range of one blob's content.
struct Extent: Hashable, Sendable {
    var blob: BlobDigest
    /// The size of the blob's whole content, to compute how much of a pack is in use.
    var blobSizeBytes: Int
    var offset: Int
    var length: Int

    var isWholeBlob: Bool { length == blobSizeBytes }
}

/// Encodes extents, writing each blob's digest once and referring to it by index afterwards.
struct ExtentEncoder {
    private typealias Known = (blob: BlobDigest, sizeBytes: Int, number: UInt64)

    private var numbers: [BlobDigest: Known] = [:]
    /// The previous extent's blob, cached to skip a hash lookup: adjacent extents mostly share a
    /// pack.
    private var latest: Known?
    private var count: UInt64 = 0

    mutating func write(_ extent: Extent, to writer: inout ByteWriter) {
        if latest?.blob != extent.blob { latest = numbers[extent.blob] }
        if let latest, latest.sizeBytes == extent.blobSizeBytes {
            writer.varint(latest.number)
        } else {
            count += 1
            latest = (extent.blob, extent.blobSizeBytes, count)
            numbers[extent.blob] = latest
            writer.varint(0)
            extent.blob.encode(into: &writer)
            writer.varint(UInt64(extent.blobSizeBytes))
        }
        writer.varint(UInt64(extent.offset))
        writer.varint(UInt64(extent.length))
    }
}

/// Reads what an `ExtentEncoder` wrote.
struct ExtentDecoder {
    private var blobs: [(digest: BlobDigest, sizeBytes: UInt64)] = []

    mutating func read(from reader: inout ByteReader) throws(CodecError) -> Extent {
        var number = Int(try reader.varint(max: UInt64(blobs.count)))
        if number == 0 {
            let digest = try BlobDigest(from: &reader)
            blobs.append((digest, try reader.varint(max: UInt64(TreeLimits.contentSizeBytesMax))))
            number = blobs.count
        }
        let blob = blobs[number - 1]
        let offset = try reader.varint(max: blob.sizeBytes)
        let length = try reader.varint(max: blob.sizeBytes - offset)
        guard length > 0 else { throw .malformed }
        return Extent(
            blob: blob.digest, blobSizeBytes: Int(blob.sizeBytes), offset: Int(offset),
            length: Int(length))
    }
}
