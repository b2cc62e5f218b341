import Crypto
package import Model

/// A running SHA-256, for content that is too large to hold in memory.
package struct BlobHasher {
    private var state = SHA256()

    /// Starts with no bytes.
    package init() {}

    /// Adds bytes.
    package mutating func update(_ bytes: UnsafeRawBufferPointer) {
        state.update(bufferPointer: bytes)
    }

    /// Adds bytes.
    package mutating func update(_ bytes: [UInt8]) {
        bytes.withUnsafeBytes { update($0) }
    }

    /// The digest of all bytes so far; more may follow.
    package func digest() -> BlobDigest {
        guard let digest = BlobDigest(state.finalize().withUnsafeBytes { Array($0) }) else {
            preconditionFailure("a SHA-256 hash has 32 bytes")
        }
        return digest
    }
}

extension ImageDigest {
    /// The digest of some bytes.
    package init(hashing bytes: UnsafeRawBufferPointer) {
        var hasher = BlobHasher()
        hasher.update(bytes)
        self = hasher.digest()
    }

    /// The digest of some bytes.
    package init(hashing bytes: [UInt8]) {
        self = bytes.withUnsafeBytes { ImageDigest(hashing: $0) }
    }
}
