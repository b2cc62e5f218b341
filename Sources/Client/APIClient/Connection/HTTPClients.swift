import AsyncHTTPClient
import ControlAPI
import Glibc
import NIOCore
import NIOSSL
import Secrets
import Synchronization

/// The HTTP clients of this process; they live as long as it does.
///
/// A socket on which nobody listens is an error at once: whoever wants to wait for a daemon does so
/// knowingly, above.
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

    /// The client for a node that shows the right certificate, or for one that is on this machine, where no
    /// trust is needed; the same one each time.
    ///
    /// With `silenceMax` it gives up a node that says nothing for so long while more is waited for.
    /// Requests beyond `connectionCountMax`, by default 8, wait for a free connection.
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
            if let connectionCountMax {
                configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit =
                    connectionCountMax
            }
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
        // A node sends nobody elsewhere, least of all with a token.
        configuration.redirectConfiguration = .disallow
        return configuration
    }

    /// The same trust for connections that are made without a client; the same context each time.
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
            // It alone is trusted, whatever it is called.
            tls.certificateVerification = .noHostnameVerification
            tls.trustRoots = .certificates([try NIOSSLCertificate(bytes: der, format: .der)])
        case .authorities(let file):
            tls.certificateVerification = .fullVerification
            tls.trustRoots = try file.map(authorities) ?? .default
        }
        return tls
    }

    /// How a node on another machine is spoken to.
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

    /// The certificates in a PEM file, however it was saved, or in a directory of them.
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

    /// Has the kernel ask whether the node's machine is still there, and end the connection if not.
    ///
    /// A machine that has lost its power says no farewell, and who only listens would wait for ever.
    /// Nothing is asked of the node itself: output may rest for as long as somebody reads a page of it.
    static let lossOptions: [(ChannelOptions.Types.SocketOption, Int)] = [
        (.socketOption(.so_keepalive), 1),
        (.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPIDLE)), silenceSecondsMax),
        (.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPINTVL)), questionSeconds),
        (.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPCNT)), questionsMax),
    ]

    /// After how long without a packet the machine is asked.
    private static let silenceSecondsMax: Int = 10
    /// How long it has to answer before it is asked again.
    private static let questionSeconds: Int = 5
    /// How many questions in a row may stay without an answer.
    private static let questionsMax: Int = 3
}
