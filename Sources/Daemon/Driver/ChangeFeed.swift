import Cluster
import Model
import NIOCore

/// Those who wait for a task to change, and those who follow all changes.
///
/// Everything happens on the driver's event loop.
final class ChangeFeed: @unchecked Sendable {
    typealias Follower = AsyncStream<NodeDriver.ClusterEvent>.Continuation

    private let loop: any EventLoop
    private var watchers: [TaskID: [UInt64: EventLoopPromise<Void>]] = [:]
    private var followers: [UInt64: Follower] = [:]
    /// The arrays that were announced a moment ago, each with the announcement that waits, if any.
    private var paced: [TaskID: (() -> Void)?] = [:]
    private var lastNumber: UInt64 = 0

    /// The least time between two announcements of a running array, which may change with each chunk.
    private static let arrayInterval: TimeAmount = .milliseconds(200)

    init(loop: any EventLoop) {
        self.loop = loop
    }

    var followerCount: Int { followers.count }

    /// Whether anybody would learn of a change.
    var hasListeners: Bool { !watchers.isEmpty || !followers.isEmpty }

    /// Completes when one of some tasks changes, or the time is up.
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

    /// Gives a stream all changes until it ends.
    func add(_ follower: Follower) {
        lastNumber += 1
        let number = lastNumber
        followers[number] = follower
        follower.onTermination = { [self] _ in
            loop.execute { [self] in followers[number] = nil }
        }
    }

    /// Wakes those who wait for a task.
    func wakeWatchers(of id: TaskID) {
        for promise in (watchers.removeValue(forKey: id) ?? [:]).values { promise.succeed() }
    }

    /// Announces a change of an array at once, or together with the next ones; its end never waits.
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

    /// Tells all followers of a change, which is described only if there are any.
    func publish(_ describe: () -> NodeDriver.ClusterEvent?) {
        guard !followers.isEmpty, let event = describe() else { return }
        for follower in followers.values { follower.yield(event) }
    }

    /// Fails all watchers, and ends all streams.
    func finish() {
        let waiting = watchers.values.flatMap(\.values)
        watchers = [:]
        for promise in waiting { promise.fail(CancellationError()) }
        for follower in followers.values { follower.finish() }
    }
}
