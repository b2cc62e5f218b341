import Gossip
package import Model
import NIOCore
import NIOSSL

/// A node's TLS identity: its key, in a self-signed certificate.
///
/// The handshake proves that the other end has the key, which identifies the node. There is no CA,
/// and dates and names in certificates are ignored.
///
/// Source: RFC 8446 (TLS 1.3), section 4.4.3.
package struct StreamIdentity: Sendable {
    /// The ID derived from the key; it equals the node ID until the key is rotated.
    package let id: NodeID
    private let context: NIOSSLContext
    private let blobContext: NIOSSLContext

    /// The ALPN protocol name of streams between nodes (RFC 7301).
    package static let protocolName = "magpie/1"
    /// The ALPN protocol name of blob connections.
    static let blobProtocolName = "magpie-blobs/1"

    /// Derives the identity from a node's 32-byte secret seed.
    package init(seed: [UInt8]) throws {
        id = NodeKey(seed: seed).id
        let certificate = try SelfSignedCertificate(ed25519Seed: seed, name: "magpie")
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: try certificate.chain(), privateKey: try certificate.privateKey())
        configuration.minimumTLSVersion = .tlsv13
        configuration.maximumTLSVersion = .tlsv13
        // Both ends must present a certificate; `node(of:)` decides whether it is valid.
        configuration.certificateVerification = .noHostnameVerification
        configuration.trustRoots = .certificates([])
        configuration.signingSignatureAlgorithms = [.ed25519]
        configuration.verifySignatureAlgorithms = [.ed25519]
        configuration.applicationProtocols = [StreamIdentity.protocolName]
        configuration.shutdownTimeout = .milliseconds(500)
        context = try NIOSSLContext(configuration: configuration)
        configuration.applicationProtocols = [StreamIdentity.blobProtocolName]
        blobContext = try NIOSSLContext(configuration: configuration)
    }

    /// The ID derived from a certificate's key; `nil` unless that is an Ed25519 key.
    static func node(of certificate: NIOSSLCertificate?) -> NodeID? {
        guard let key = try? certificate?.extractPublicKey().toSPKIBytes(),
            key.count == ed25519Prefix.count + PublicKey.sizeBytes, key.starts(with: ed25519Prefix)
        else { return nil }
        return PublicKey(bytes: Array(key.suffix(PublicKey.sizeBytes))).id
    }

    /// The bytes before an Ed25519 key in a SubjectPublicKeyInfo.
    ///
    /// Source: RFC 8410, section 4.
    private static let ed25519Prefix: [UInt8] = [
        0x30, 0x2A, 0x30, 0x05, 0x06, 0x03, 0x2B, 0x65, 0x70, 0x03, 0x21, 0x00,
    ]

    // MARK: Handlers

    /// The TLS handler for an incoming connection; `prove` receives the peer's key ID.
    func listener(_ prove: @escaping (NodeID) -> Void) -> NIOSSLServerHandler {
        NIOSSLServerHandler(
            context: context,
            customVerificationCallback: { certificates, promise in
                let node = StreamIdentity.node(of: certificates.first)
                if let node { prove(node) }
                promise.succeed(node == nil ? .failed : .certificateVerified)
            }, configuration: StreamIdentity.handling)
    }

    /// The TLS handler for an outgoing connection; `isExpected` checks the peer's key ID.
    func caller(_ isExpected: @escaping (NodeID) -> Bool) throws -> NIOSSLClientHandler {
        try NIOSSLClientHandler(
            context: context, serverHostname: nil,
            customVerificationCallback: { certificates, promise in
                let node = StreamIdentity.node(of: certificates.first)
                promise.succeed(node.map(isExpected) == true ? .certificateVerified : .failed)
            }, configuration: StreamIdentity.handling)
    }

    /// The TLS handler for an incoming blob connection; `isAllowed` checks the peer's key.
    func blobListener(
        _ isAllowed: @escaping (NodeID) -> EventLoopFuture<Bool>
    ) -> NIOSSLServerHandler {
        NIOSSLServerHandler(
            context: blobContext, customVerificationCallback: StreamIdentity.verifying(isAllowed),
            configuration: StreamIdentity.handling)
    }

    /// The TLS handler for an outgoing blob connection; `isAllowed` checks the peer's key.
    func blobCaller(
        _ isAllowed: @escaping (NodeID) -> EventLoopFuture<Bool>
    ) throws -> NIOSSLClientHandler {
        try NIOSSLClientHandler(
            context: blobContext, serverHostname: nil,
            customVerificationCallback: StreamIdentity.verifying(isAllowed),
            configuration: StreamIdentity.handling)
    }

    private static func verifying(
        _ isAllowed: @escaping (NodeID) -> EventLoopFuture<Bool>
    ) -> NIOSSLCustomVerificationCallback {
        { certificates, promise in
            guard let key = node(of: certificates.first) else { return promise.succeed(.failed) }
            isAllowed(key).map { $0 ? .certificateVerified : .failed }.cascade(to: promise)
        }
    }

    /// TLS handler settings that release a buffer which grew for a large frame.
    private static var handling: NIOSSLHandler.Configuration {
        var handling = NIOSSLHandler.Configuration()
        handling.maximumPreservedOutboundBufferCapacity = 64 << 10
        return handling
    }
}
