import Console
import ControlAPI
import NIOCore
import Synchronization

/// Tracks a `PortForwarder`'s local connections, and which attempt new connections are forwarded
/// to.
final class ForwardedConnections: Sendable {
    /// One attempt of the task whose ports are forwarded.
    struct Attempt: Sendable {
        let task: String
        let number: Int
        /// When the attempt was first seen running; `nil` if it ran before the client started.
        let seenStarting: ContinuousClock.Instant?
    }

    private enum Phase: Equatable {
        case waiting
        case joined(attempt: Int)
        /// The task has closed its sending side, and all that it sent has been written to the local
        /// socket.
        case delivered
    }

    private struct State {
        var open: [ObjectIdentifier: (channel: any NIOCore.Channel, phase: Phase)] = [:]
        var latest: Attempt?
        var isRunning = false
        /// When each problem was last reported.
        var reported: [String: ContinuousClock.Instant] = [:]
    }

    /// The most connections open at once; a node accepts 256 from one address.
    static let countMax = 200
    /// The minimum interval between reports of the same problem, since browsers retry often.
    private static let reportInterval: Duration = .seconds(10)

    private let state = Mutex(State())

    // MARK: The task

    /// The task's running attempt; `nil` while new connections must wait for one.
    var attempt: Attempt? { state.withLock { $0.isRunning ? $0.latest : nil } }

    func noteWait() { state.withLock { $0.isRunning = false } }

    /// Records the running attempt, and closes connections to the previous attempt, whose node may
    /// be down.
    func noteAttempt(of task: TaskView, rank: Int? = nil, isStarting: Bool) {
        let stale: [any NIOCore.Channel]? = state.withLock { state in
            state.isRunning = true
            let earlier = state.latest?.number
            guard earlier != task.attempt else { return nil }
            state.latest = Attempt(
                task: task.id, number: task.attempt,
                seenStarting: isStarting || earlier != nil ? .now : nil)
            guard let earlier else { return nil }
            return state.open.values.filter { $0.phase == .joined(attempt: earlier) }.map(\.channel)
        }
        guard let stale else { return }
        let node = task.ranks?.first { $0.rank == rank }?.node ?? task.node
        Output.notice(
            "forwarding to attempt \(task.attempt) on node \(node ?? "?"); earlier "
                + "connections are closed")
        for channel in stale { channel.close(promise: nil) }
    }

    // MARK: Connections

    /// Tracks a connection until it closes; returns `false` if too many connections are already
    /// open.
    func add(_ channel: any NIOCore.Channel) -> Bool {
        let id = ObjectIdentifier(channel)
        let isAdded = state.withLock { state in
            guard state.open.count < Self.countMax else { return false }
            state.open[id] = (channel, .waiting)
            return true
        }
        channel.closeFuture.whenComplete { [self] _ in state.withLock { $0.open[id] = nil } }
        return isAdded
    }

    func isOpen(_ channel: any NIOCore.Channel) -> Bool {
        state.withLock { $0.open[ObjectIdentifier(channel)] != nil }
    }

    func noteJoin(of channel: any NIOCore.Channel, to attempt: Attempt) {
        state.withLock { state in
            let id = ObjectIdentifier(channel)
            // The node chooses which attempt to connect to, and may have chosen a newer one than
            // `attempt`.
            let number = max(attempt.number, state.latest?.number ?? 0)
            if state.open[id]?.phase == .waiting {
                state.open[id]?.phase = .joined(attempt: number)
            }
        }
    }

    func noteDelivery(on channel: any NIOCore.Channel) {
        state.withLock { $0.open[ObjectIdentifier(channel)]?.phase = .delivered }
    }

    /// How many connections may still have task data in flight.
    var deliveringCount: Int {
        state.withLock { $0.open.values.count { ![.waiting, .delivered].contains($0.phase) } }
    }

    func closeAll() async {
        for channel in state.withLock({ $0.open.values.map(\.channel) }) {
            try? await channel.close()
        }
    }

    /// Tells the user why a connection was closed, unless this problem was reported recently.
    func report(_ problem: String) {
        let isNew = state.withLock { state in
            state.reported = state.reported.filter { .now - $0.value < Self.reportInterval }
            guard state.reported[problem] == nil else { return false }
            state.reported[problem] = .now
            return true
        }
        if isNew { Output.notice(problem) }
    }
}
