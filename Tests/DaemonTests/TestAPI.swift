import AsyncHTTPClient
import Cluster
import ControlAPI
import Foundation
import Gossip
import HummingbirdCore
import Logging
import Model
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import Runner

@testable import Daemon
@testable import NodeIO

/// The API of a real node in this process; it runs nothing unless a test asks for that.
struct TestAPI: Sendable {
    let base: String
    /// A folder that tasks may mount.
    let shared: String
    let driver: NodeDriver
    let tokens: APITokenService
    let http: HTTPClient
    /// The user socket, on which this process is a node admin; it is open if the API is secure.
    let adminBase: String

    struct Answer: Sendable {
        let status: Int
        let headers: HTTPHeaders
        let text: String

        var error: ErrorBody.Content? {
            (try? JSONDecoder().decode(ErrorBody.self, from: Data(text.utf8)))?.error
        }

        func value<Value: Decodable>(_ type: Value.Type) throws -> Value {
            try JSONDecoder().decode(type, from: Data(text.utf8))
        }
    }

    /// Runs `body` with the API of a new single-node cluster.
    ///
    /// With `isSecure`, the API uses TLS and each request needs a token. `runsTasks` needs root.
    static func run(
        isSecure: Bool = false, profile: TimingProfile = .local, runsTasks: Bool = false,
        blobBodies: BlobBodies = BlobBodies(),
        logger: Logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
        _ body: @escaping @Sendable (TestAPI) async throws -> Void
    ) async throws {
        let folder = FileManager.default.temporaryDirectory.path + "/magpie-api-\(UUID())"
        try FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
        var random = SystemRandomNumberGenerator()
        let seed = (0..<32).map { _ in UInt8.random(in: 0...255, using: &random) }
        let transport = Transport(loop: loop, identity: try StreamIdentity(seed: seed))
        let images = try ImageStore(
            directory: "\(folder)/images", blobs: BlobStore(dataDirectory: folder))
        let shared = "\(folder)-shared"
        let runner = runsTasks ? try runner(in: folder, shared: shared, images) : nil
        defer {
            runner?.purge()
            runner?.shutdown()
            try? FileManager.default.removeItem(atPath: shared)
        }
        let driver = NodeDriver(
            loop: loop, transport: transport, runner: runner, images: images, dataDirectory: folder,
            logger: logger)
        let store = try DurableStore(path: "\(folder)/state.sqlite") { driver.persisted($0) }
        try await transport.open(
            PeerAddress(ip: [127, 0, 0, 1], port: 0), hooks: driver.hooks)
        try await driver.start(
            try node(store, transport.address, seed, profile, runsTasks ? shared : nil),
            store: store)
        try await withThrowingTaskGroup(of: Void.self) { group in
            let (ports, opened) = AsyncStream<Int>.makeStream()
            let tokens = try APITokenService(dataDirectory: folder)
            let listener = isSecure ? APIListener.tls(try certificate(in: folder)) : .openLoopback
            // Use a closed port as the default registry, so that no test contacts a public one.
            guard let registry = RegistryHost("127.0.0.1:1") else { throw CancellationError() }
            let server = APIServer(
                driver: driver, tokens: tokens, defaultRegistry: registry,
                blobBodies: blobBodies)
            group.addTask {
                try await server.run(
                    on: .hostname("127.0.0.1", port: 0), as: listener, logger: logger
                ) { port in
                    if let port { opened.yield(port) }
                }
            }
            let socket = "\(folder)/users.sock"
            if isSecure { try await serveNodeAdmin(at: socket, by: server, logger, in: &group) }
            let host = socket.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? ""
            for await port in ports {
                let http = try isSecure ? client(in: folder) : HTTPClient.shared
                do {
                    try await body(
                        TestAPI(
                            base: "\(isSecure ? "https" : "http")://127.0.0.1:\(port)",
                            shared: shared,
                            driver: driver, tokens: tokens, http: http,
                            adminBase: "http+unix://\(host)"))
                } catch {
                    if isSecure { try await http.shutdown() }
                    throw error
                }
                if isSecure { try await http.shutdown() }
                break
            }
            await driver.stop()
            await transport.close()
            store.flush()
            group.cancelAll()
            while let result = await group.nextResult() { _ = result }
        }
    }

    private static func serveNodeAdmin(
        at path: String, by server: APIServer, _ logger: Logger,
        in group: inout ThrowingTaskGroup<Void, any Error>
    ) async throws {
        guard var socket = try UserSocket(group: "\(getgid())", path: path, takesTasks: false)
        else { return }
        socket.nodeAdmins = [try UserDatabase.name(ofUser: getuid()) ?? "\(getuid())"]
        let (openings, opened) = AsyncStream<Void>.makeStream()
        group.addTask { [socket] in
            defer { opened.finish() }
            try await server.run(
                on: .unixDomainSocket(path: path), as: .userSocket(socket), logger: logger
            ) { _ in opened.finish() }
        }
        for await _ in openings {}
    }

    private static func runner(in folder: String, shared: String, _ images: ImageStore) throws
        -> ContainerRunner
    {
        try FileManager.default.createDirectory(atPath: shared, withIntermediateDirectories: true)
        let configuration = try RunnerConfiguration(
            dataDirectory: folder, nodeName: "alone", volumesAllowed: [shared])
        return try ContainerRunner(configuration: configuration, images: images)
    }

    private static func certificate(in folder: String) throws -> APICertificate {
        try APICertificate.own(
            in: folder, name: "alone", at: PeerAddress(ip: [127, 0, 0, 1], port: 0))
    }

    /// An HTTP client that trusts only the node's certificate.
    private static func client(in folder: String) throws -> HTTPClient {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.trustRoots = .certificates(
            try certificate(in: folder).configuration.certificateChain.compactMap {
                if case .certificate(let certificate) = $0 { certificate } else { nil }
            })
        var configuration = HTTPClient.Configuration()
        configuration.tlsConfiguration = tls
        return HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
    }

    private static func node(
        _ store: DurableStore, _ address: PeerAddress, _ seed: [UInt8], _ profile: TimingProfile,
        _ volume: String?
    ) throws -> Node {
        var configuration = NodeConfiguration(
            name: "alone", advertise: address,
            capacity: Resources(cpuMillis: 1_000, memoryBytes: 1 << 30))
        configuration.profile = profile
        configuration.takesTasks = volume != nil
        configuration.volumesAllowed = volume.map { [$0] } ?? []
        var random = SystemRandomNumberGenerator()
        return try Node(
            boot: NodeBoot(
                image: try store.load(), key: NodeKey(seed: seed), bootID: BootID(random.next()),
                seed: random.next(), wallTime: NodeDriver.wallTime),
            configuration: configuration, origin: .bootstrap(nonce: random.next()),
            at: NodeDriver.now)
    }

    /// Sends a request; `body` is JSON.
    func ask(
        _ method: HTTPMethod, _ path: String, _ body: String? = nil,
        headers: [(String, String)] = []
    ) async throws -> Answer {
        var request = HTTPClientRequest(url: base + path)
        request.method = method
        for (name, value) in headers { request.headers.replaceOrAdd(name: name, value: value) }
        if let body { request.body = .bytes(ByteBuffer(string: body)) }
        let response = try await http.execute(request, timeout: .minutes(5))
        let bytes = try await response.body.collect(upTo: 16 << 20)
        return Answer(
            status: Int(response.status.code), headers: response.headers,
            text: String(buffer: bytes))
    }

    /// Opens a streaming response and returns its body.
    func stream(_ path: String) async throws -> HTTPClientResponse.Body {
        let request = HTTPClientRequest(url: base + path)
        return try await http.execute(request, timeout: .minutes(5)).body
    }

    /// Submits a task, which stays queued: this node runs nothing.
    func submit(_ id: String? = nil, command: String = "true") async throws -> Answer {
        let chosen = id.map { "\"id\":\"\($0)\"," } ?? ""
        return try await ask(
            .POST, "/v1/tasks", "{\(chosen)\"spec\":{\"command\":[\"\(command)\"]}}")
    }
}
