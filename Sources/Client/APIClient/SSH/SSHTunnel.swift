import Console
import Foundation
import Glibc
import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix
import OperatingSystem
import Splice
import Synchronization

/// A local socket whose connections all reach a host's daemon through one ssh session.
///
/// The socket outlives the ssh session, and is reused for the next one.
final class SSHTunnel: Sendable {
    private struct State {
        /// An `O_PATH` descriptor through which the unlinked listening socket is reached.
        var entrance: Descriptor?
        var session: (any Channel)?
        var refusal: Unreachable?
    }

    private let host: SSHHost
    private let loop = MultiThreadedEventLoopGroup.singleton.next()
    private let state = Mutex(State())

    private static let refused = Mutex(RefusedLogins())

    init(to host: SSHHost) { self.host = host }

    /// The socket's path, valid once `open` has returned.
    var socketPath: String { "/proc/self/fd/\(state.withLock { $0.entrance?.number } ?? -1)" }

    var isOpen: Bool { state.withLock { $0.session?.isActive == true } }

    /// Why the bridge last failed to connect to its daemon.
    var refusal: Unreachable? { state.withLock { $0.refusal } }

    /// Logs in, unless the session is still open; not safe to call concurrently.
    func open(prompts: SSHPrompts) async throws {
        guard !isOpen else { return }
        state.withLock { $0.refusal = nil }
        if state.withLock({ $0.entrance == nil }) { try await listen() }
        let mayAsk = prompts == .allowed
        if let known = Self.refused.withLock({ $0.obstacle(to: host, mayAsk: mayAsk, at: .now) }) {
            throw known.unreachable
        }
        for retry in 0... {
            do {
                try await logIn(SSHProcess(host, prompts: prompts))
                return Self.refused.withLock { $0.noteLogin(to: host) }
            } catch let failure as SSHFailure {
                Self.refused.withLock { $0.note(failure, couldAsk: mayAsk, at: .now) }
                guard retry < failure.retriesMax else { throw failure.unreachable }
                try await Task.sleep(for: .milliseconds(Int.random(in: 100...300) << retry))
            }
        }
    }

    /// Ends the session, and with it all connections.
    func close() { state.withLock { $0.session.take() }?.close(promise: nil) }

    private func logIn(_ process: SSHProcess) async throws {
        let socket = try await process.start()
        defer { withExtendedLifetime(socket) {} }
        let link = try await ClientBootstrap(group: loop).channelInitializer { channel in
            channel.closeFuture.whenComplete { _ in process.stop() }
            return channel.eventLoop.makeCompletedFuture {
                try TunnelStream.multiplex(channel, as: .client) { _ in
                    throw ChannelError.operationUnsupported
                }
            }
        }.withConnectedSocket(fcntl(socket.number, F_DUPFD_CLOEXEC, 0)).get()
        state.withLock { $0.session = link }
    }

    /// Listens on an unlinked socket, which no other user can reach and no crash leaves behind.
    private func listen() async throws {
        let folders = ["/tmp", "/dev/shm", NSTemporaryDirectory()].map {
            "\($0)/magpie-\(UUID().uuidString)"
        }
        guard let folder = folders.first(where: { mkdir($0, 0o700) == 0 }) else {
            throw ClientFailure(errno: errno, to: "make a folder in /tmp")
        }
        let path = "\(folder)/ssh"
        defer {
            unlink(path)
            rmdir(folder)
        }
        _ = try await ServerBootstrap(group: loop).serverChannelOption(.backlog, value: SOMAXCONN)
            .childChannelInitializer { [self] in carry($0) }.bind(unixDomainSocketPath: path).get()
        let entrance = try Descriptor(Glibc.open(path, Descriptor.pathOnly), to: "open \(path)")
        state.withLock { $0.entrance = entrance }
    }

    private func carry(_ local: any Channel) -> EventLoopFuture<Void> {
        guard let link = state.withLock({ $0.session }), link.isActive,
            let streams = try? link.pipeline.syncOperations.handler(type: NIOHTTP2Handler.self)
                .syncMultiplexer()
        else { return loop.makeFailedFuture(ChannelError.ioOnClosedChannel) }
        let (near, far) = (SpliceEnd(), SpliceEnd(isSocket: false))
        return streams.createStreamChannel { [self] channel in
            loop.makeCompletedFuture {
                let stream = TunnelStream { [self] headers, _ in note(headers) }
                try channel.pipeline.syncOperations.addHandlers(stream, far)
                stream.send([":method": "CONNECT", ":authority": "api"])
            }
        }.flatMapThrowing { _ in
            try local.pipeline.syncOperations.addHandler(near)
            near.join(far)
        }
    }

    private func note(_ headers: HPACKHeaders) {
        let remedy = headers.first(name: TunnelStream.remedyHeader)?.removingPercentEncoding
        let refusal = headers.first(name: TunnelStream.causeHeader)?.removingPercentEncoding.map {
            Unreachable(node: host.node, cause: $0, remedy: remedy ?? "")
        }
        state.withLock { $0.refusal = refusal }
    }
}
