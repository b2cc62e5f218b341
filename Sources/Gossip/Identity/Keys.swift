package import Model

/// An Ed25519 public key.
package struct PublicKey: Hashable, Comparable, Sendable {
    /// The key's bytes; always `sizeBytes` of them.
    package let bytes: [UInt8]

    /// The size of every key.
    package static let sizeBytes = 32

    /// Creates a key from its bytes; traps unless there are exactly `sizeBytes`.
    package init(bytes: [UInt8]) {
        precondition(bytes.count == PublicKey.sizeBytes, "a public key has 32 bytes")
        self.bytes = bytes
    }

    /// The identity of the node that owns the key.
    package var id: NodeID {
        let digest = Hash.blake2b(bytes)
        return NodeID(Wide128(bytes: digest.prefix(16)) ?? Wide128(high: 0, low: 0))
    }

    /// Hashes only the first eight bytes; finding many keys that share them is infeasible.
    package func hash(into hasher: inout Hasher) {
        hasher.combine(
            bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 0, as: UInt64.self) })
    }

    /// Orders keys by their bytes.
    package static func < (left: PublicKey, right: PublicKey) -> Bool {
        left.bytes.lexicographicallyPrecedes(right.bytes)
    }
}

extension PublicKey: WireCodable {
    /// Writes the 32 bytes.
    package func encode(into writer: inout ByteWriter) { writer.raw(bytes) }
    /// Reads 32 bytes.
    package init(from reader: inout ByteReader) throws(CodecError) {
        self.init(bytes: Array(try reader.raw(PublicKey.sizeBytes)))
    }
}

/// Signing and encryption primitives; injected, so that simulations can use cheap ones.
///
/// Class-bound for speed: Swift often copies a whole struct to read one field if it holds a
/// non-class existential, and most structs here hold a scheme.
package protocol SignatureScheme: AnyObject, Sendable {
    /// The key pair that belongs to a 32-byte seed.
    func keyPair(seed: [UInt8]) -> (publicKey: PublicKey, secret: [UInt8])
    /// Signs a message with a secret key; the signature has `Signature.sizeBytes` bytes.
    func sign(_ message: [UInt8], secret: [UInt8]) -> [UInt8]
    /// Tells whether the owner of `key` signed the message.
    func verify(_ signature: ArraySlice<UInt8>, of message: [UInt8], by key: PublicKey) -> Bool
    /// The Diffie-Hellman shared secret of two keys; `nil` if `key` is invalid.
    func agree(secret: [UInt8], with key: PublicKey) -> [UInt8]?
    /// Encrypts with a 32-byte key and a 24-byte nonce that is never reused; adds a 16-byte tag.
    func encrypt(_ message: [UInt8], key: [UInt8], nonce: [UInt8]) -> [UInt8]
    /// Decrypts a message; `nil` if authentication fails.
    func decrypt(_ sealed: ArraySlice<UInt8>, key: [UInt8], nonce: [UInt8]) -> [UInt8]?
}

/// The size of signatures.
package enum Signature {
    /// The size of every signature, in bytes.
    package static let sizeBytes = 64
}

/// A node's key pair.
package struct NodeKey: Sendable {
    private let secret: [UInt8]
    private let scheme: any SignatureScheme
    /// The public half.
    package let publicKey: PublicKey
    /// The node's identity: the hash of its first key.
    package let id: NodeID

    /// The size of a seed, in bytes.
    package static let seedSizeBytes = 32

    /// Derives a key pair from 32 random bytes; for a rotated key, `owner` is the node's ID.
    package init(
        seed: [UInt8], scheme: any SignatureScheme = Ed25519(), of owner: NodeID? = nil
    ) {
        precondition(seed.count == NodeKey.seedSizeBytes, "a seed has 32 bytes")
        self.scheme = scheme
        (publicKey, secret) = scheme.keyPair(seed: seed)
        id = owner ?? publicKey.id
    }

    /// A copy of this key pair under the ID of `node`, which keeps its ID after a key rotation.
    package func owned(by node: NodeID) -> NodeKey {
        NodeKey(publicKey: publicKey, secret: secret, scheme: scheme, id: node)
    }

    private init(
        publicKey: PublicKey, secret: [UInt8], scheme: any SignatureScheme, id: NodeID
    ) {
        self.publicKey = publicKey
        self.secret = secret
        self.scheme = scheme
        self.id = id
    }

    /// Signs a message.
    package func sign(_ message: [UInt8]) -> [UInt8] {
        scheme.sign(message, secret: secret)
    }

    /// The Diffie-Hellman shared secret with another key; `nil` if that key is invalid.
    func secret(with other: PublicKey) -> [UInt8]? {
        scheme.agree(secret: secret, with: other)
    }

    /// Derives 32 secret bytes from this key and a label.
    ///
    /// The core's random generator is unfit for secrets: its output appears in packets, which
    /// reveals its state. Secrets that must differ need different labels.
    func derive(_ label: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(reservingBytes: secret.count + label.count + 16)
        writer.raw("magpie-derive-1".utf8)
        writer.blob(secret)
        writer.raw(label)
        return Hash.blake2b(writer.bytes)
    }
}
