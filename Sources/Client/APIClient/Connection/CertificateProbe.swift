package import ControlAPI
import Crypto
import NIOCore
import NIOPosix
import NIOSSL

/// Fetches the TLS certificate of a node's API, without sending a request.
package enum CertificateProbe {
    /// The timeout for connecting and the handshake.
    private static let patience: TimeAmount = .seconds(10)

    /// Fetches the server's certificate in DER, and its fingerprint.
    ///
    /// - Throws: `Unreachable` if no TLS server answers at `host` and `port`.
    package static func look(
        at host: String, port: Int, name: String
    ) async throws -> (der: [UInt8], fingerprint: CertificateFingerprint) {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let seen = loop.makePromise(of: [UInt8].self)
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.minimumTLSVersion = .tlsv13
        configuration.certificateVerification = .noHostnameVerification
        configuration.trustRoots = .certificates([])
        let context = try NIOSSLContext(configuration: configuration)
        let timeout = loop.scheduleTask(in: patience) { seen.fail(NoTLS()) }
        do {
            let channel = try await ClientBootstrap(group: loop).connectTimeout(patience)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        let tls = try NIOSSLClientHandler(
                            context: context, serverHostname: nil,
                            customVerificationCallback: { chain, promise in
                                // Fail the handshake, so that no data reaches an unverified peer.
                                seen.completeWith(Result { try chain.first?.toDERBytes() ?? [] })
                                promise.succeed(.failed)
                            })
                        try channel.pipeline.syncOperations.addHandler(tls)
                    }
                }
                .connect(host: host, port: port).get()
            channel.closeFuture.whenComplete { _ in seen.fail(NoTLS()) }
            let der = try await seen.futureResult.get()
            timeout.cancel()
            return (der, CertificateFingerprint(sha256: SHA256.hash(data: der)))
        } catch {
            timeout.cancel()
            seen.fail(error)
            throw Unreachable(node: name, error)
        }
    }

    struct NoTLS: Error, CustomStringConvertible {
        var description: String { "it does not support TLS 1.3" }
    }
}
