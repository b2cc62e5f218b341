import HummingbirdCore
import Logging
import Model
import NIOCore
import NodeIO
import Synchronization

/// Keeps one client from taking all connections of a socket.
protocol ConnectionLimit: Sendable {
    /// Counts a new connection until it closes; `false` if its client may not have another.
    func admit(_ channel: any NIOCore.Channel) -> Bool
}

/// Limits the connections of each network address.
final class AddressConnectionLimit: ConnectionLimit {
    private let shares = Mutex(ConnectionShares(at: NodeDriver.now))

    func admit(_ channel: any NIOCore.Channel) -> Bool {
        guard let source = channel.remoteAddress.flatMap({ PeerAddress($0)?.source }) else {
            return true
        }
        guard shares.withLock({ $0.begin(from: source, at: NodeDriver.now) }) else { return false }
        channel.closeFuture.whenComplete { _ in self.shares.withLock { $0.end(from: source) } }
        return true
    }
}

/// Limits the connections of each Unix user.
final class UserConnectionLimit: ConnectionLimit {
    /// How many connections one user may have at a time.
    static let countMax = 512

    private let counts = Mutex<[UInt32: Int]>([:])

    func admit(_ channel: any NIOCore.Channel) -> Bool {
        guard let user = PeerCredentials.read(from: channel)?.user else { return false }
        channel.closeFuture.whenComplete { _ in self.count(user, by: -1) }
        return count(user, by: 1) <= UserConnectionLimit.countMax
    }

    @discardableResult
    private func count(_ user: UInt32, by step: Int) -> Int {
        counts.withLock { counts in
            let count = counts[user, default: 0] + step
            counts[user] = count == 0 ? nil : count
            return count
        }
    }
}

/// Sets up connections as `Base` does, and closes those that exceed a limit.
struct SharedChannel<Base: ServerChildChannel>: ServerChildChannel {
    private let base: Base
    private let limit: any ConnectionLimit

    init(_ base: Base, limit: any ConnectionLimit) {
        self.base = base
        self.limit = limit
    }

    func setup(channel: any NIOCore.Channel, logger: Logger) -> EventLoopFuture<Base.Value> {
        let ready = base.setup(channel: channel, logger: logger)
        // Close after setup, so that the server sees a normal close, not an error.
        return limit.admit(channel) ? ready : ready.always { _ in channel.close(promise: nil) }
    }

    func handle(value: Base.Value, logger: Logger) async {
        await base.handle(value: value, logger: logger)
    }
}
