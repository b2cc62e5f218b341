import NIOCore
import Synchronization

/// The open connections of `client dashboard`.
///
/// At the limit, the oldest connection without a session is closed. So another local user cannot
/// lock the browser out by holding connections.
final class BrowserConnections: Sendable {
    /// The maximum number of browser connections, which is half of what a node accepts from one
    /// address.
    ///
    /// A browser needs only six.
    static let countMax = 128

    private struct Entry {
        let channel: any Channel
        var hasSession = false
    }

    /// The connections, oldest first; `nil` after `closeAll`.
    private let entries = Mutex<[Entry]?>([])

    /// Tracks a new connection, or closes it at once if the limit is reached and all other
    /// connections have sessions.
    func add(_ channel: any Channel) {
        let surplus = entries.withLock { entries -> (any Channel)? in
            entries?.append(Entry(channel: channel))
            guard let all = entries else { return channel }
            guard all.count > Self.countMax, let index = all.firstIndex(where: { !$0.hasSession })
            else { return nil }
            return entries?.remove(at: index).channel
        }
        surplus?.close(promise: nil)
        channel.closeFuture.whenComplete { _ in
            self.entries.withLock { $0?.removeAll { $0.channel === channel } }
        }
    }

    /// Records that a connection has sent valid session credentials.
    func noteSession(on channel: any Channel) {
        entries.withLock { entries in
            guard let index = entries?.firstIndex(where: { $0.channel === channel }) else { return }
            entries?[index].hasSession = true
        }
    }

    /// Closes all connections, and any that are added later.
    func closeAll() {
        for entry in entries.withLock({ $0.take() }) ?? [] { entry.channel.close(promise: nil) }
    }
}
