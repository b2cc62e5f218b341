import Model

/// Encrypts datagrams between members (AEAD); streams have TLS instead.
///
/// Each pair of members derives a shared key from their node keys alone. The nonce is sender, boot
/// ID and counter, which never repeat.
///
/// Encryption does not prove the sender; the envelope's signature does. With a node's stolen key, a
/// thief can encrypt to that node as any member, and decrypt its recorded datagrams (no forward
/// secrecy).
///
/// Source: RFC 7748 (X25519); draft-irtf-cfrg-xchacha-03 (XChaCha20-Poly1305).
struct DatagramCipher: Sendable {
    private let scheme: any SignatureScheme
    /// This node's key that the cached `keys` were derived from.
    private var own: PublicKey?
    /// The cached shared keys, by the peer's public key.
    private var keys: [PublicKey: [UInt8]] = [:]

    /// How many bytes encryption adds.
    static let overheadSizeBytes = 16
    /// The most shared keys that are cached; others are derived on demand.
    static let keysMax = 4_096

    init(scheme: any SignatureScheme) {
        self.scheme = scheme
    }

    var keyCount: Int { keys.count }

    /// Encrypts a payload for a member; `nil` when `other` is not a valid key.
    mutating func encrypt(
        _ payload: [UInt8], by own: NodeKey, for other: PublicKey, boot: BootID, counter: UInt64
    ) -> [UInt8]? {
        sharedKey(own, other).map {
            scheme.encrypt(payload, key: $0, nonce: DatagramCipher.nonce(own.id, boot, counter))
        }
    }

    /// Decrypts a member's payload; `nil` unless it was encrypted with the secret that `other` and
    /// `own` share.
    mutating func decrypt(_ envelope: Envelope, of other: PublicKey, for own: NodeKey) -> [UInt8]? {
        let nonce = DatagramCipher.nonce(envelope.sender, envelope.boot, envelope.counter)
        return sharedKey(own, other).flatMap {
            scheme.decrypt(envelope.payload, key: $0, nonce: nonce)
        }
    }

    private mutating func sharedKey(_ own: NodeKey, _ other: PublicKey) -> [UInt8]? {
        if self.own != own.publicKey {
            self.own = own.publicKey
            keys = [:]
        }
        if let known = keys[other] { return known }
        guard let secret = own.secret(with: other) else { return nil }
        var label = ByteWriter(reservingBytes: 128)
        label.raw("magpie-datagram-1".utf8)
        label.raw(secret)
        min(own.publicKey, other).encode(into: &label)
        max(own.publicKey, other).encode(into: &label)
        let key = Hash.blake2b(label.bytes)
        if keys.count >= DatagramCipher.keysMax { keys = [:] }
        keys[other] = key
        return key
    }

    private static func nonce(_ sender: NodeID, _ boot: BootID, _ counter: UInt64) -> [UInt8] {
        var nonce = ByteWriter(reservingBytes: 24)
        nonce.fixed64(sender.value.high)
        boot.encode(into: &nonce)
        nonce.fixed64(counter)
        return nonce.bytes
    }
}
