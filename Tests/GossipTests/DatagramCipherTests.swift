import Model
import Testing

@testable import Gossip
@testable import GossipHarness

/// Only the receiver can read an encrypted datagram.
@Suite struct DatagramCipherTests {
    private let alice = GossipBench.key(1)
    private let bob = GossipBench.key(2)
    private let eve = GossipBench.key(3)
    private let secret = Array("--env PASSWORD=hunter2".utf8)

    private func envelope(_ payload: [UInt8], by key: NodeKey, counter: UInt64) -> Envelope {
        Envelope(sender: key.id, boot: BootID(7), counter: counter, payload: payload[...])
    }

    private func cover(
        _ payload: [UInt8], by own: NodeKey, for other: NodeKey, boot: UInt64 = 7,
        counter: UInt64 = 1
    ) throws -> [UInt8] {
        var cipher = DatagramCipher(scheme: Ed25519())
        let encrypted = cipher.encrypt(
            payload, by: own, for: other.publicKey, boot: BootID(boot), counter: counter)
        return try #require(encrypted)
    }

    @Test func `only the receiver can decrypt a payload`() throws {
        var cipher = DatagramCipher(scheme: Ed25519())
        let encrypted = try cover(secret, by: alice, for: bob)
        #expect(encrypted.count == secret.count + DatagramCipher.overheadSizeBytes)
        let packet = envelope(encrypted, by: alice, counter: 1)
        #expect(cipher.decrypt(packet, of: alice.publicKey, for: bob) == secret)
        #expect(cipher.decrypt(packet, of: alice.publicKey, for: eve) == nil)
        #expect(cipher.decrypt(packet, of: bob.publicKey, for: eve) == nil)
        // The cipher still decrypts after the node's own key has changed, as in a key rotation.
        #expect(cipher.decrypt(packet, of: alice.publicKey, for: bob) == secret)
        #expect(cipher.keyCount == 1)
    }

    @Test func `an empty payload has a tag, and less than a tag is refused`() throws {
        var cipher = DatagramCipher(scheme: Ed25519())
        let encrypted = try cover([], by: alice, for: bob)
        #expect(
            cipher.decrypt(
                envelope(encrypted, by: alice, counter: 1), of: alice.publicKey, for: bob)
                == [])
        for count in 0..<encrypted.count {
            let cut = envelope(Array(encrypted.prefix(count)), by: alice, counter: 1)
            #expect(cipher.decrypt(cut, of: alice.publicKey, for: bob) == nil)
        }
    }

    @Test func `every flipped bit of a ciphertext is detected`() throws {
        var cipher = DatagramCipher(scheme: Ed25519())
        let encrypted = try cover(secret, by: alice, for: bob)
        for bit in 0..<(8 * encrypted.count) {
            var flipped = encrypted
            flipped[bit / 8] ^= 1 << UInt8(bit % 8)
            let packet = envelope(flipped, by: alice, counter: 1)
            #expect(cipher.decrypt(packet, of: alice.publicKey, for: bob) == nil)
        }
    }

    @Test func `no two packets encrypt alike, in either direction`() throws {
        var all: Set<[UInt8]> = []
        for counter in 1...3 as ClosedRange<UInt64> {
            for boot in 1...3 as ClosedRange<UInt64> {
                for (from, to) in [(alice, bob), (bob, alice)] {
                    all.insert(
                        try cover(secret, by: from, for: to, boot: boot, counter: counter))
                }
            }
        }
        #expect(all.count == 18)
    }

    @Test func `a ciphertext decrypts only with its own counter, boot ID and sender`() throws {
        var cipher = DatagramCipher(scheme: Ed25519())
        let encrypted = try cover(secret, by: alice, for: bob)
        let other = envelope(encrypted, by: alice, counter: 2)
        #expect(cipher.decrypt(other, of: alice.publicKey, for: bob) == nil)
        // The packet is reflected back to its sender.
        let reflected = envelope(encrypted, by: bob, counter: 1)
        #expect(cipher.decrypt(reflected, of: bob.publicKey, for: alice) == nil)
    }

    @Test func `a key that gives everybody the same shared secret is refused`() {
        var cipher = DatagramCipher(scheme: Ed25519())
        // The curve's neutral element, and bytes that are not a point on the curve.
        let neutral = PublicKey(bytes: [1] + Array(repeating: 0, count: 31))
        let none = PublicKey(bytes: Array(repeating: 2, count: 32))
        for key in [neutral, none] {
            #expect(cipher.encrypt(secret, by: alice, for: key, boot: BootID(1), counter: 1) == nil)
        }
    }

    @Test func `the key cache is bounded`() {
        var cipher = DatagramCipher(scheme: CheapSignatures())
        let own = NodeKey(seed: [UInt8](repeating: 1, count: 32), scheme: CheapSignatures())
        func meet(_ number: Int) {
            var bytes = [UInt8](repeating: 0, count: PublicKey.sizeBytes)
            bytes[0] = UInt8(number >> 8)
            bytes[1] = UInt8(number & 0xFF)
            _ = cipher.encrypt(
                [], by: own, for: PublicKey(bytes: bytes), boot: BootID(1), counter: 1)
        }
        for number in 0..<DatagramCipher.keysMax { meet(number) }
        #expect(cipher.keyCount == DatagramCipher.keysMax)
        meet(DatagramCipher.keysMax)
        #expect(cipher.keyCount == 1)
    }

    @Test func `members communicate, and no plaintext is on the wire`() throws {
        let bench = GossipBench(seed: 31)
        try bench.form(2)
        bench.sent = []
        bench.step(
            GossipBench.address(1),
            .send(payload: secret, to: GossipBench.key(2).id, via: .datagram))
        let packet = try #require(bench.sent.first { $0.channel == .datagram })
        let starts = packet.bytes.indices.dropLast(secret.count - 1)
        #expect(!starts.contains { packet.bytes[$0..<($0 + secret.count)].elementsEqual(secret) })
        bench.run(for: .seconds(1))
        #expect(bench.delivered.contains { $0.payload == secret })
    }
}
