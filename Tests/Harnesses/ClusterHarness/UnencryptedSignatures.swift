import Gossip

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Real signatures without encryption, so that a test can read packets and choose which to lose.
final class UnencryptedSignatures: SignatureScheme {
    private let real = Ed25519()

    func keyPair(seed: [UInt8]) -> (publicKey: PublicKey, secret: [UInt8]) {
        real.keyPair(seed: seed)
    }

    func sign(_ message: [UInt8], secret: [UInt8]) -> [UInt8] { real.sign(message, secret: secret) }

    func verify(_ signature: ArraySlice<UInt8>, of message: [UInt8], by key: PublicKey) -> Bool {
        real.verify(signature, of: message, by: key)
    }

    func agree(secret: [UInt8], with key: PublicKey) -> [UInt8]? {
        real.agree(secret: secret, with: key)
    }

    func encrypt(_ message: [UInt8], key: [UInt8], nonce: [UInt8]) -> [UInt8] {
        message + key.prefix(16)
    }

    func decrypt(_ message: ArraySlice<UInt8>, key: [UInt8], nonce: [UInt8]) -> [UInt8]? {
        message.suffix(16) == key.prefix(16) ? Array(message.dropLast(16)) : nil
    }
}
