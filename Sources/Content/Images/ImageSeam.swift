package import Model

/// Identifies one read from one of an image's blobs; assigned by the core.
package typealias ImageReadID = Serial<ImageChunk>

/// What a node asks of its image store; each is answered by one `ImageStoreEvent`.
package enum ImageStoreCommand: Hashable, Sendable {
    /// Check which of an image's blobs are stored; answered by `stock`.
    case check(ImageDigest)
    /// Read at most `ImageChunk.sizeBytesMax` bytes of an image's blob; answered by `read`.
    case read(ImageReadID, part: ImageDigest, offset: UInt64)
    /// Write bytes from a peer into one of an image's blobs; answered by `written`.
    case write(image: ImageDigest, part: ImageDigest, ImageChunk)
}

/// An event from a node's image store.
package enum ImageStoreEvent: Hashable, Sendable {
    /// Which of an image's blobs are stored; the reply to `check`.
    case stock(ImageDigest, ImageStock)
    /// The reply to `read`: bytes of an image's blob, or `nil` if the blob is not stored here.
    case read(ImageReadID, ImageChunk?)
    case written(image: ImageDigest, part: ImageDigest, ImageWriteResult)
    /// An image was evicted from the store.
    case dropped(ImageDigest)
}

/// The result of writing a chunk from a peer.
package enum ImageWriteResult: Hashable, Sendable {
    /// The piece of the image's blob was stored; `next` is the offset of the next piece.
    case stored(next: UInt64)
    /// The image's blob is complete, and matches its digest.
    case finished
    /// The image's blob did not match its digest, and was discarded.
    case corrupt
    /// The store cannot write the chunk (disk full, I/O error).
    case failed(reason: String)
}
