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
    private var lastNumber: UInt64 = 0

    init(loop: any EventLoop) {
        self.loop = loop
    }

    var followerCount: Int { followers.count }

    /// Completes when a task changes, or the time is up.
    func watch(_ id: TaskID, atMost limit: Duration) -> EventLoopFuture<Void> {
        lastNumber += 1
        let number = lastNumber
        let promise = loop.makePromise(of: Void.self)
        watchers[id, default: [:]][number] = promise
        let timer = loop.scheduleTask(in: .nanoseconds(limit.nanoseconds)) { [self] in
            if let promise = watchers[id]?.removeValue(forKey: number) { promise.succeed() }
            if watchers[id]?.isEmpty == true { watchers[id] = nil }
        }
        promise.futureResult.assumeIsolated().whenComplete { _ in timer.cancel() }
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
