import ControlAPI
import Foundation
import Glibc
import HummingbirdCore
import Logging
import NIOCore
import NIOPosix
import NodeIO
import Runner
import TestSupport
import Testing

@testable import Daemon

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct LocalAPITests {
    /// Runs `body` with an empty data directory whose name has characters that are special in URLs.
    private static func withDirectory(_ body: (LocalAPI) async throws -> Void) async throws {
        let name = "A b%41#?ü:\(UInt32.random(in: 0...UInt32.max))"
        let path = "\(FileManager.default.temporaryDirectory.path)/\(name)"
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        try await body(LocalAPI(dataDirectory: path))
    }

    /// Runs `body` while a real node serves its API on a local socket.
    private static func withDaemon(_ body: @escaping @Sendable (LocalAPI) async throws -> Void)
        async throws
    {
        try await TestAPI.run { node in
            let server = APIServer(
                driver: node.driver, tokens: node.tokens,
                defaultRegistry: try #require(RegistryHost("127.0.0.1:1")))
            try await withDirectory { local in
                let socket = DataDirectory.socket(in: local.dataDirectory)
                let (opened, signal) = AsyncStream<Void>.makeStream()
                async let _ = server.run(
                    on: .unixDomainSocket(path: socket), as: .socket,
                    logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
                ) { _ in signal.finish() }
                for await _ in opened {}
                try await body(local)
            }
        }
    }

    @Test func `a token is created, listed and revoked over the socket`() async throws {
        try await Self.withDaemon { local in
            let made = try await local.apiToken(.read, lifetime: "1h")
            try await local.revokeAPIToken(made.name)
            let listed = try await local.apiTokens()
            #expect(listed.map(\.name) == [made.name])
            #expect(listed.map(\.revoked) == [true])
        }
    }

    @Test func `an error response is reported in the daemon's words`() async throws {
        try await Self.withDaemon { local in
            let failure = await #expect(throws: StartFailure.self) {
                try await local.revokeAPIToken("abc")
            }
            #expect(failure?.message.hasPrefix("no such token on this node") == true)
        }
    }

    /// NIO traps if a server drops a connection that it has accepted but not yet handled.
    @Test func `the server stops cleanly while clients keep connecting`() async throws {
        for _ in 1...5 {
            try await Self.withDaemon { local in
                let address = try SocketAddress(
                    unixDomainSocketPath: DataDirectory.socket(in: local.dataDirectory))
                for _ in 1...2 { Thread.detachNewThread { Self.connectUntilRefused(address) } }
                #expect(try await local.apiTokens().isEmpty)
            }
        }
    }

    /// Opens connections until one is refused.
    ///
    /// It never fills the listen queue, since a full queue would refuse the test's own request.
    private static func connectUntilRefused(_ address: SocketAddress) {
        var waiting: [Int32] = []
        defer { for client in waiting { close(client) } }
        while true {
            let client = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
            waiting.append(client)
            guard address.withSockAddr({ connect(client, $0, socklen_t($1)) }) == 0 else { return }
            shutdown(client, Int32(SHUT_WR))
            if waiting.count == APIServer.backlogMax / 4 {
                // The read blocks until the server has closed its end.
                var byte: UInt8 = 0
                _ = read(waiting[0], &byte, 1)
                close(waiting.removeFirst())
            }
            usleep(1_000)
        }
    }

    @Test func `a missing daemon is reported with the cause and a remedy`() async throws {
        try await Self.withDirectory { local in
            let failure = await #expect(throws: StartFailure.self) { try await local.leave() }
            let message = try #require(failure?.message)
            #expect(message.hasPrefix("--data-dir \(local.dataDirectory): could not connect"))
            #expect(message.contains("No such file") && message.contains("daemon start"))
        }
    }

    @Test func `a connection that closes without a response is an error`() async throws {
        try await Self.withDirectory { local in
            let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .childChannelInitializer { $0.close() }
                .bind(unixDomainSocketPath: DataDirectory.socket(in: local.dataDirectory)).get()
            let failure = await #expect(throws: StartFailure.self) { try await local.leave() }
            #expect(failure?.message.contains("did not complete its response") == true)
            try await listener.close()
        }
    }

    @Test func `a path that is too long for a socket is rejected`() async {
        let local = LocalAPI(dataDirectory: "/" + String(repeating: "x", count: 120))
        let failure = await #expect(throws: StartFailure.self) { try await local.leave() }
        #expect(failure?.message.hasSuffix("too long for a socket") == true)
    }
}
