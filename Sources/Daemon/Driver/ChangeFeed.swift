import Cluster
import Model
import NIOCore

/// Notifies event streams (*followers*) of all changes, and waiting requests (*watchers*) of
/// changes to their tasks.
///
/// Everything happens on the driver's event loop.
final class ChangeFeed: @unchecked Sendable {
    /// The recent changes, from which event streams read.
    private(set) var buffer = EventBuffer()
    /// The number of keep-alive intervals elapsed so far.
    private(set) var keepAliveCount = 0

    private let loop: any EventLoop
    private var watchers: [TaskID: [UInt64: EventLoopPromise<Void>]] = [:]
    private var followers: [UInt64: AsyncStream<Void>.Continuation] = [:]
    /// How many more keep-alive intervals the buffer keeps changes while no stream is open.
    private var lingerCount = 0
    /// The arrays whose events are being rate-limited, each with its deferred event, if any.
    private var paced: [TaskID: (() -> Void)?] = [:]
    private var lastNumber: UInt64 = 0

    /// The minimum time between an array's change events, since every chunk may cause one.
    private static let arrayInterval: TimeAmount = .milliseconds(200)
    /// The maximum number of open event streams.
    static let followersMax = 1_024
    /// How long a closed event stream can be resumed, in keep-alive intervals; 30 make 5 minutes.
    ///
    /// After that, a node without streams stops recording changes, to save work.
    static let lingerCountMax = 30

    init(loop: any EventLoop) {
        self.loop = loop
    }

    /// Sets the node ID that prefixes event IDs; call it before the first change.
    func start(node: NodeID) { buffer = EventBuffer(node: "\(node)") }

    var followerCount: Int { followers.count }

    /// Whether there is a watcher, or an event stream that is open or may resume.
    var hasListeners: Bool { !watchers.isEmpty || lingerCount > 0 }

    /// Completes when any of the given tasks changes, or `limit` has elapsed.
    func watch(_ ids: [TaskID], atMost limit: Duration) -> EventLoopFuture<Void> {
        lastNumber += 1
        let number = lastNumber
        let promise = loop.makePromise(of: Void.self)
        for id in ids { watchers[id, default: [:]][number] = promise }
        let timer = loop.scheduleTask(in: .nanoseconds(limit.nanoseconds)) { promise.succeed() }
        promise.futureResult.assumeIsolated().whenComplete { [self] _ in
            timer.cancel()
            for id in ids {
                watchers[id]?[number] = nil
                if watchers[id]?.isEmpty == true { watchers[id] = nil }
            }
        }
        return promise.futureResult
    }

    /// Returns a stream that yields after each change, until the node stops.
    ///
    /// - Throws: `Refusal` when there are too many followers.
    func addFollower() throws -> AsyncStream<Void> {
        guard followers.count < ChangeFeed.followersMax else {
            throw Refusal(.overloaded, "too many open event streams; try again later")
        }
        let (stream, follower) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        lingerCount = ChangeFeed.lingerCountMax
        lastNumber += 1
        let number = lastNumber
        followers[number] = follower
        follower.onTermination = { [self] _ in
            loop.execute { [self] in followers[number] = nil }
        }
        return stream
    }

    /// Wakes the watchers that wait for a task to change.
    func wakeWatchers(of id: TaskID) {
        for promise in (watchers.removeValue(forKey: id) ?? [:]).values { promise.succeed() }
    }

    /// Throttles an array's events to one per `arrayInterval`; the final one is never delayed.
    func pace(_ id: TaskID, isEnd: Bool, _ announce: @escaping () -> Void) {
        if paced[id] == nil {
            _ = loop.scheduleTask(in: ChangeFeed.arrayInterval) { [self] in
                if case let waiting?? = paced.removeValue(forKey: id) {
                    pace(id, isEnd: false, waiting)
                }
            }
        } else if !isEnd {
            paced[id] = .some(announce)
            return
        }
        paced[id] = .some(nil)
        announce()
    }

    /// Sends a change to all streams; `describe` is called only if a stream is open or may resume.
    func publish(_ describe: () -> EventBuffer.Content?) {
        guard lingerCount > 0 else { return buffer.skip() }
        guard let event = describe() else { return }
        buffer.append(event)
        for follower in followers.values { follower.yield() }
    }

    /// Notes a change for which there are no listeners.
    func skip() { buffer.skip() }

    /// Has each stream send a keep-alive; call it every `APIPaths.silenceMax`.
    func keepAlive() {
        keepAliveCount += 1
        lingerCount = followers.isEmpty ? max(lingerCount - 1, 0) : ChangeFeed.lingerCountMax
        if lingerCount == 0 { buffer.removeAll() }
        for follower in followers.values { follower.yield() }
    }

    /// Fails all watchers, and ends all streams.
    func finish() {
        let waiting = watchers.values.flatMap(\.values)
        watchers = [:]
        for promise in waiting { promise.fail(CancellationError()) }
        for follower in followers.values { follower.finish() }
    }
}
