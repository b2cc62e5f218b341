import AsyncHTTPClient
import ControlAPI
import Glibc
import NIOCore
import NIOSSL
import Secrets
import Synchronization

/// The HTTP clients, cached for the lifetime of the process.
///
/// A refused connection fails at once; callers retry if they want to wait.
enum HTTPClients {
    private struct Kind: Hashable {
        /// The node whose certificate is checked; `nil` without TLS.
        var node: String?
        var silenceMax: Duration?
        var connectionCountMax: Int?
    }

    private static let made = Mutex<[Kind: HTTPClient]>([:])
    private static let tlsContexts = Mutex<[String: NIOSSLContext]>([:])

    /// How long a node may take to accept a connection.
    static let connectWaitMax: TimeAmount = .seconds(5)

    /// How many connections a client opens to one node, unless it asks for more.
    static let usualConnectionCountMax = 8

    /// The cached HTTP client for a node; it verifies the node's certificate unless `trust` is
    /// `nil`.
    ///
    /// `silenceMax` is the idle timeout of pending reads. Requests beyond `connectionCountMax`
    /// wait for a free connection.
    static func client(
        for node: String, _ trust: Login.Trust?, silenceMax: Duration? = nil,
        connectionCountMax: Int? = nil
    ) throws -> HTTPClient {
        try made.withLock { clients in
            let kind = Kind(
                node: trust == nil ? nil : node, silenceMax: silenceMax,
                connectionCountMax: connectionCountMax)
            if let known = clients[kind] { return known }
            var configuration = try trust.map(configuration) ?? usual
            if let silenceMax { limitSilence(to: silenceMax, &configuration) }
            configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit =
                connectionCountMax ?? usualConnectionCountMax
            let client = HTTPClient(
                eventLoopGroupProvider: .singleton, configuration: configuration)
            clients[kind] = client
            return client
        }
    }

    private static func limitSilence(
        to silenceMax: Duration, _ configuration: inout HTTPClient.Configuration
    ) {
        let initialize = configuration.http1_1ConnectionDebugInitializer
        configuration.http1_1ConnectionDebugInitializer = { channel in
            channel.eventLoop.makeCompletedFuture {
                try channel.pipeline.syncOperations.addHandler(
                    IdleTimeoutHandler(silenceMax), position: .first)
            }.flatMap { initialize?(channel) ?? channel.eventLoop.makeSucceededVoidFuture() }
        }
    }

    private static var usual: HTTPClient.Configuration {
        var configuration = HTTPClient.Configuration()
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.timeout.connect = connectWaitMax
        // Nodes never redirect, and following a redirect could leak the token.
        configuration.redirectConfiguration = .disallow
        return configuration
    }

    /// The cached TLS context for connections that are made without an HTTP client.
    static func tlsContext(for node: String, _ trust: Login.Trust) throws -> NIOSSLContext {
        try tlsContexts.withLock { contexts in
            let context = try contexts[node] ?? NIOSSLContext(configuration: tls(trust))
            contexts[node] = context
            return context
        }
    }

    private static func tls(_ trust: Login.Trust) throws -> TLSConfiguration {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.minimumTLSVersion = .tlsv13
        switch trust {
        case .certificate(let der):
            // Trust only the pinned certificate, whatever host name it has.
            tls.certificateVerification = .noHostnameVerification
            tls.trustRoots = .certificates([try NIOSSLCertificate(bytes: der, format: .der)])
        case .authorities(let file):
            tls.certificateVerification = .fullVerification
            tls.trustRoots = try file.map(authorities) ?? .default
        }
        return tls
    }

    /// The client configuration for a remote node over TLS.
    static func configuration(_ trust: Login.Trust) throws -> HTTPClient.Configuration {
        var configuration = usual
        configuration.tlsConfiguration = try tls(trust)
        configuration.httpVersion = .http1Only
        configuration.http1_1ConnectionDebugInitializer = { channel in
            .andAllSucceed(
                lossOptions.map { channel.setOption($0, value: $1) }, on: channel.eventLoop)
        }
        return configuration
    }

    /// The certificates in a PEM file of any text encoding, or in a directory of such files.
    private static func authorities(at path: String) throws -> NIOSSLTrustRoots {
        do {
            let pem = try TextFile(path: path).normalizedText
            return .certificates(try NIOSSLCertificate.fromPEMBytes(Array(pem.utf8)))
        } catch TextFile.Failure.unreadable(EISDIR) {
            return .file(path)
        } catch let failure as TextFile.Failure {
            throw InvalidInput("--ca \(path): the file \(failure)")
        } catch {
            throw InvalidInput("--ca \(path): the file contains no PEM certificate")
        }
    }

    /// TCP keepalive options that end the connection when the node's machine is gone.
    ///
    /// A machine that loses power closes no connection, so a reader would wait for ever. An idle
    /// timeout would not do: output may stall while the user reads in a pager.
    static let lossOptions: [(ChannelOptions.Types.SocketOption, Int)] = [
        (.socketOption(.so_keepalive), 1),
        (.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPIDLE)), silenceSecondsMax),
        (.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPINTVL)), questionSeconds),
        (.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPCNT)), questionsMax),
    ]

    /// The idle time before the first keepalive probe.
    private static let silenceSecondsMax: Int = 10
    /// The interval between keepalive probes.
    private static let questionSeconds: Int = 5
    /// How many unanswered keepalive probes in a row end the connection.
    private static let questionsMax: Int = 3
}
