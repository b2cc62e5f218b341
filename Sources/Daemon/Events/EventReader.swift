import Cluster
import ControlAPI
import Model
import NIOCore

/// One open event stream: a position in the feed's buffer.
///
/// It unsubscribes when deallocated. Its state is touched only on the driver's event loop.
final class EventReader: @unchecked Sendable {
    private let feed: ChangeFeed
    private let loop: any EventLoop
    /// Yields when there may be more to read, and finishes when the node stops.
    private let wakeUps: AsyncStream<Void>
    private var position: UInt64
    private var keepAliveCount: Int

    /// The stream's first event: `gap` if events were missed, or else a keep-alive whose ID lets
    /// the reader resume later.
    let opening: EventBuffer.Event

    /// Opens a stream after event `id`, or from now on; call it on the driver's event loop.
    ///
    /// - Throws: `Refusal` when too many streams are open.
    init(_ feed: ChangeFeed, on loop: any EventLoop, after id: String?) throws {
        (self.feed, self.loop) = (feed, loop)
        wakeUps = try feed.addFollower()
        keepAliveCount = feed.keepAliveCount
        let start = id.map(feed.buffer.position(after:)) ?? (position: feed.buffer.newest, gap: nil)
        position = start.position
        opening = EventBuffer.Event(
            id: feed.buffer.id(start.position), content: start.gap.map { .gap($0) } ?? .keepAlive)
    }

    /// Waits for the next events; `nil` once the node has stopped and no unread events remain.
    func next() async throws -> [EventBuffer.Event]? {
        var wakeUps = wakeUps.makeAsyncIterator()
        var isOpen = true
        while true {
            let events = try await loop.submit { [self] in read() }.get()
            if !events.isEmpty { return events }
            guard isOpen else { return nil }
            isOpen = await wakeUps.next() != nil
        }
    }

    /// Whether all events have been read; call it on the driver's event loop.
    var isAtPresent: Bool { position == feed.buffer.newest }

    /// Skips all unread events, and returns the newest ID; call it on the driver's event loop.
    func skipToPresent() -> String {
        position = feed.buffer.newest
        return feed.buffer.id(position)
    }

    private func read() -> [EventBuffer.Event] {
        var events = feed.buffer.read(after: &position)
        if keepAliveCount != feed.keepAliveCount {
            keepAliveCount = feed.keepAliveCount
            events.append(EventBuffer.Event(id: feed.buffer.id(position), content: .keepAlive))
        }
        return events
    }
}
