import Gossip
import Model
import NIOCore
import NIOPosix

/// What both ends of a node's blob connections need from its transport.
struct BlobContext: Sendable {
    let limits: BlobLimits
    let handshakeTime: TimeAmount
    /// Looks up a peer's membership status by its key's ID, on the node's event loop.
    let standing: @Sendable (NodeID) -> EventLoopFuture<StreamStanding>
    /// The node's current identity.
    let identity: @Sendable () -> EventLoopFuture<StreamIdentity>
    /// Counts a refused connection; from any thread.
    let refused: @Sendable (StreamRefusal) -> Void

    /// The event loops of all blob connections, started on first use.
    ///
    /// They only encrypt and decrypt, about 1 GB/s each; disk I/O runs on other threads.
    static let loops = MultiThreadedEventLoopGroup(numberOfThreads: 2)

    /// Whether `key` is a member's current key, and that member is `expected`, if given.
    func isMember(_ key: NodeID, expected: NodeID? = nil) -> EventLoopFuture<Bool> {
        standing(key).map { $0.isMember && $0.node == expected ?? $0.node }
    }

    /// Prepares a socket for a blob connection.
    ///
    /// `TCP_USER_TIMEOUT` is set to the full `stallTime`, because it also fires while a healthy
    /// receiver waits for its disk.
    func bootstrap(on loop: any EventLoop) -> ClientBootstrap {
        ClientBootstrap(group: loop).connectTimeout(handshakeTime)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(
                Transport.lossLimit, value: Int(limits.stallTime.nanoseconds / 1_000_000))
    }
}
