import Gossip
import Model
import NIOCore
import NIOPosix

/// What both ends of a node's blob connections need from its transport.
struct BlobContext: Sendable {
    let limits: BlobLimits
    let handshakeTime: TimeAmount
    /// Who has a key, by the ID that it makes; asks the node on its own event loop.
    let standing: @Sendable (NodeID) -> EventLoopFuture<StreamStanding>
    /// The node's present identity.
    let identity: @Sendable () -> EventLoopFuture<StreamIdentity>
    /// Counts a refused connection; from any thread.
    let refused: @Sendable (StreamRefusal) -> Void

    /// The event loops of all blob connections; they start with the first one.
    ///
    /// They encrypt and decrypt only, about a gigabyte a second each; disks have other threads.
    static let loops = MultiThreadedEventLoopGroup(numberOfThreads: 2)

    /// Whether a key is the present one of a member, and of the `expected` one if there is one.
    func isMember(_ key: NodeID, expected: NodeID? = nil) -> EventLoopFuture<Bool> {
        standing(key).map { $0.isMember && $0.node == expected ?? $0.node }
    }

    /// Prepares a socket for a blob connection.
    ///
    /// The kernel's limit on unconfirmed data also covers a receiver that waits for its disk, so it is
    /// the stall time here.
    func bootstrap(on loop: any EventLoop) -> ClientBootstrap {
        ClientBootstrap(group: loop).connectTimeout(handshakeTime)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(
                Transport.lossLimit, value: Int(limits.stallTime.nanoseconds / 1_000_000))
    }
}
