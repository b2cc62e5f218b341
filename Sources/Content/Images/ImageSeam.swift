package import Model

/// What a node asks of its image store; each is answered by one `ImageStoreEvent`.
package enum ImageStoreCommand: Hashable, Sendable {
    /// Check whether all of an image's blobs are stored; answered by `stock`.
    case check(ImageDigest)
}

/// How much of an image is in a node's image store.
package enum ImageStock: Hashable, Sendable {
    /// All of the image's blobs are present, so containers can be created.
    case complete
    /// The manifest or another blob is missing.
    case incomplete
}

/// An event from a node's image store.
package enum ImageStoreEvent: Hashable, Sendable {
    /// Whether all of an image's blobs are stored; the reply to `check`.
    case stock(ImageDigest, ImageStock)
    /// An image was evicted from the store.
    case dropped(ImageDigest)
}
