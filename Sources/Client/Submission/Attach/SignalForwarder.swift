import APIClient
import Console
import ControlAPI
import Dispatch
import Foundation
import Glibc

/// Forwards the signals of `client run` to its task, or cancels the task.
///
/// The first Ctrl-C is forwarded, another within 1 s cancels the task, and a third exits the
/// client, once the node has answered the cancel or has had 5 s to. An array or a waiting task has
/// no single program to signal, so the first Ctrl-C cancels it. The first Ctrl-C exits if the task
/// is not yet accepted, or if it is an ended array whose results are still arriving.
///
/// SIGTERM and SIGHUP mean that the caller wants the work stopped, and may resubmit it. They are
/// forwarded, but a task that has not started or would restart is canceled. That includes a task
/// whose node is lost, since it would restart without having got the signal.
///
/// The client exits early if it can neither signal nor cancel, or if a canceled task cannot stop
/// yet: the nodes store the cancel, so the caller need not wait.
final class SignalForwarder: @unchecked Sendable {
    private let task: String
    private let runsAgain: Bool
    private let isArray: Bool
    private let terminal: Terminal?
    private let lock = NSLock()
    private var connection: Connection?
    private var presses = Presses()
    private var cleanUp: (@Sendable () -> Void)?
    /// A signal that arrived before the task was accepted, and is handled afterwards.
    private var early: Int32?
    /// The pending request to signal or cancel the task.
    private var ending: Task<Void, Never>?
    /// Watches the signaled task until it ends.
    private var watch: Task<Void, Never>?
    private var sources: [any DispatchSourceSignal] = []
    /// The termination signals that the client handles.
    private let ends = SignalSources.ends
    /// Whether a closed terminal was already handled, so that its SIGHUP is not forwarded again.
    private var isTerminalHeeded = false

    /// The timeout for requests made after a signal; it is short because the signal's sender may
    /// soon kill the client.
    private static let answerWait: Duration = .seconds(5)

    /// How long the client retries an unreachable node, which is enough for a daemon restart.
    ///
    /// The old daemon takes up to 2 s to stop, and the new one must read its disk.
    private static let absenceMax: Duration = .seconds(15)

    /// The polling interval for the task, in seconds.
    private static let lookSeconds = 1

    /// How long a newly started node may take to learn that a program runs, and on which node.
    private static let propagationMax: Duration = .seconds(3)

    /// Interprets each Ctrl-C according to the earlier ones.
    struct Presses {
        enum Meaning {
            case passOn
            case cancel
            /// Keep waiting for the node to confirm the cancel, which an exit could lose.
            case wait
            /// Exit the client without touching the task.
            case leave
        }

        /// A second Ctrl-C within this time cancels the task.
        static let pairWithin: Duration = .seconds(1)

        /// For this long after a signal could not be forwarded, Ctrl-C exits instead of retrying.
        static let cutOffTime: Duration = .seconds(10)

        /// Whether the task has been canceled, so its program was already told to exit.
        var isCanceled = false
        /// The message to exit with, if the cluster refused to cancel the task.
        var refusal: String?
        /// When a Ctrl-C last failed because the node was unreachable.
        var cutOff: ContinuousClock.Instant?
        /// When the client asked the node to cancel the task.
        private(set) var cancelSent: ContinuousClock.Instant?
        private var last: ContinuousClock.Instant?

        /// Records a request to cancel the task; returns `false` if one was already sent.
        mutating func beginCancel(at now: ContinuousClock.Instant) -> Bool {
            guard cancelSent == nil else { return false }
            cancelSent = now
            return true
        }

        mutating func next(at now: ContinuousClock.Instant) -> Meaning {
            defer { last = now }
            if isCanceled || refusal != nil { return .leave }
            if let cancelSent { return now - cancelSent < answerWait ? .wait : .leave }
            if let cutOff, now - cutOff < Presses.cutOffTime { return .leave }
            guard let last, now - last < Presses.pairWithin else { return .passOn }
            return .cancel
        }
    }

    /// Installs the signal handlers.
    ///
    /// - Parameters:
    ///   - task: The task's full ID.
    ///   - runsAgain: Whether the task restarts when its program fails.
    ///   - isArray: Whether the task is an array.
    ///   - terminal: The terminal to restore if a signal exits the client.
    init(task: String, runsAgain: Bool, isArray: Bool = false, terminal: Terminal?) {
        self.task = task
        self.runsAgain = runsAgain
        self.isArray = isArray
        self.terminal = terminal
        sources = [SignalSources.begin(SIGINT) { [self] in pressed() }]
        for number in ends {
            sources.append(SignalSources.begin(number) { [self] in told(number) })
        }
    }

    /// Starts forwarding signals; call it once the cluster has accepted the task.
    func attach(to connection: Connection) {
        let early = lock.withLock {
            self.connection = connection
            return self.early
        }
        if let early { end(early, connection) }
    }

    func beforeExit(_ action: @escaping @Sendable () -> Void) { lock.withLock { cleanUp = action } }

    /// Waits for the pending request to signal or cancel the task.
    func settle() async { await lock.withLock { ending }?.value }

    /// Stops the task as SIGHUP would, if the client's terminal or output pipe was closed or a
    /// write failed.
    ///
    /// - Returns: Whether the terminal was closed, in which case a real SIGHUP follows.
    func heedTerminal() -> Bool {
        let isHungUp = Output.isHungUp(1) || Output.isHungUp(2)
        // Under `nohup` a task outlives the terminal.
        guard isHungUp ? ends.contains(SIGHUP) : Output.failure != nil else { return false }
        let (connection, isTold) = lock.withLock {
            isTerminalHeeded = true
            return (self.connection, ending != nil)
        }
        if let connection, !isTold { end(SIGHUP, connection) }
        return isHungUp
    }

    /// Removes the signal handlers.
    func stop() {
        for source in sources { source.cancel() }
        sources = []
        lock.withLock { watch }?.cancel()
    }

    /// Exits the client without waiting for the task.
    private func leave(_ signal: Int32, _ message: String) -> Never {
        terminal?.restore()
        lock.withLock { cleanUp }?()
        Output.notice(message)
        exit(128 + signal)
    }

    // MARK: SIGTERM and SIGHUP

    private func told(_ signal: Int32) {
        if signal == SIGHUP, lock.withLock({ isTerminalHeeded }) { return }
        let connection = lock.withLock {
            if self.connection == nil { early = signal }
            return self.connection
        }
        if let connection { return end(signal, connection) }
        Task { [self] in
            try? await Task.sleep(for: Outage.silentMax)
            guard lock.withLock({ self.connection == nil }) else { return }
            tellDelay()
            try? await Task.sleep(for: SignalForwarder.absenceMax)
            guard lock.withLock({ self.connection == nil }) else { return }
            leave(
                signal,
                "the node has not responded, and the task may have been accepted; to stop "
                    + "it, run: client cancel \(task)")
        }
    }

    /// Reports an unresponsive node and how to cancel the task by hand, before the client is
    /// killed.
    private func tellDelay() {
        Output.notice(
            "the node is not responding; still trying to stop the task; to do "
                + "it yourself, run: client cancel "
                + task)
    }

    private func end(_ signal: Int32, _ connection: Connection) {
        let ending = Task { [self] in
            do {
                // Keep trying to stop the task, or it could run alongside a resubmitted copy.
                let attempt = try await Outage.outlast(
                    upTo: Self.absenceMax, from: WakingClock.now, onDelay: tellDelay
                ) { try await endTask(signal, connection) }
                beginWatch(signal, after: attempt, connection)
            } catch let error as ServerError where error.code == .conflict {
                // The task has already ended. Keep fetching its files, unless it is an array and
                // the signal is SIGTERM.
                if isArray, signal == SIGTERM { leave(signal, endedText) }
            } catch {
                let cause = (error as? ServerError)?.message ?? "the node can't be reached"
                leave(
                    signal, "\(cause); the task continues; to stop it, run: client cancel \(task)")
            }
        }
        lock.withLock { self.ending = ending }
    }

    /// Passes the signal on to the program, or else cancels the task.
    ///
    /// - Returns: The token of the attempt that was sent the signal; `nil` for a canceled task.
    private func endTask(_ signal: Int32, _ connection: Connection) async throws -> String? {
        let begin = ContinuousClock.now
        while !runsAgain, !isArray {
            let view = try await look(connection)
            if view.state == .running, try await send(signal, connection) { return view.token }
            // Poll briefly: the program may be running before this node knows it.
            guard [.claimed, .running].contains(view.state),
                ContinuousClock.now - begin < SignalForwarder.propagationMax
            else { break }
            try await Task.sleep(for: .milliseconds(100))
        }
        try await cancelTask(connection)
        return nil
    }

    /// Signals the program; returns `false` if it has exited, or its node does not answer.
    private func send(_ signal: Int32, _ connection: Connection) async throws -> Bool {
        do {
            try await connection.signal(task, signal, timeout: Self.answerWait)
            return true
        } catch let error as ServerError where error.code == .conflict {
            return false
        }
    }

    private func beginWatch(_ signal: Int32, after attempt: String?, _ connection: Connection) {
        let newer = Task { await seeToEnd(signal, after: attempt, connection) }
        let older = lock.withLock {
            defer { watch = newer }
            return watch
        }
        older?.cancel()
    }

    /// Cancels the task if it would restart, and exits the client if no node can stop the task.
    ///
    /// `attempt` is the token of the signaled attempt; `nil` if the task was canceled.
    private func seeToEnd(
        _ signal: Int32, after attempt: String?, _ connection: Connection
    ) async {
        var attempt = attempt
        var patience = StopDeadline(at: .now)
        while !Task.isCancelled {
            do {
                let view = try await look(connection, waiting: SignalForwarder.lookSeconds)
                if view.isTerminal { return }
                let nodes = try await connection.nodes(timeout: Self.answerWait)
                let prospect = StopAuthority(of: view, among: nodes)
                let isStuck = patience.isOver(prospect, at: .now)
                if let told = attempt {
                    guard isStuck || SignalForwarder.hasMovedOn(view, after: told) else { continue }
                    try await cancelTask(connection)
                    attempt = nil
                }
                if isStuck, !Task.isCancelled { leaveCanceled(signal, prospect) }
            } catch let error as ServerError where error.code == .conflict { return } catch {
                // Retry without a limit: the output reader handles an unreachable node.
                try? await Task.sleep(for: .seconds(SignalForwarder.lookSeconds))
            }
        }
    }

    private func leaveCanceled(_ signal: Int32, _ prospect: StopAuthority) -> Never {
        let condition =
            prospect == .nobody
            ? "once the cluster has a quorum" : "when its node returns or is declared lost"
        leave(
            signal,
            "the cancellation is recorded, and the task will end \(condition); see: "
                + "client wait \(task)")
    }

    /// Whether an unfinished task was requeued or has started another attempt.
    static func hasMovedOn(_ task: TaskView, after attempt: String) -> Bool {
        task.state == .queued || task.token != attempt
    }

    /// Fetches the task, waiting up to `seconds` for it to end.
    private func look(_ connection: Connection, waiting seconds: Int = 0) async throws -> TaskView {
        try await connection.task(
            task, waiting: seconds, timeout: Self.answerWait + .seconds(seconds))
    }

    private func cancelTask(_ node: Connection, within limit: Duration = answerWait) async throws {
        try await node.cancel(task, timeout: limit)
        lock.withLock { presses.isCanceled = true }
    }

    // MARK: Ctrl-C

    private func pressed() {
        let (connection, meaning) = lock.withLock { (self.connection, presses.next(at: .now)) }
        guard let connection else {
            leave(
                SIGINT,
                "interrupted before the node responded; the task may have been accepted; "
                    + "check with: client status \(task)")
        }
        switch meaning {
        case .passOn where !isArray: Task { [self] in await passOn(connection) }
        case .passOn, .cancel: Task { [self] in await cancel(connection) }
        case .wait: Output.notice("waiting for the node to confirm the cancellation")
        case .leave: leave()
        }
    }

    private func leave() -> Never {
        let presses = lock.withLock { self.presses }
        if presses.isCanceled {
            leave(SIGINT, "the task is canceled but has not stopped yet; see: client wait \(task)")
        }
        let cause =
            presses.cancelSent == nil
            ? "the node can't be reached; the task continues"
            : "the node has not confirmed the cancellation; the task may continue"
        leave(SIGINT, presses.refusal ?? "\(cause); see: client status \(task)")
    }

    /// Whether the task is queued, or its node is still preparing it.
    private func isWaiting(_ connection: Connection) async -> Bool {
        let end = ContinuousClock.now + SignalForwarder.propagationMax
        while let state = try? await look(connection).state {
            guard state == .claimed else { return state == .queued }
            guard .now < end else { return true }
            try? await Task.sleep(for: .milliseconds(100))
        }
        return false
    }

    private func passOn(_ connection: Connection) async {
        if await isWaiting(connection) { return await cancel(connection) }
        do {
            try await connection.signal(task, SIGINT)
        } catch let error as ServerError {
            Output.notice(
                "\(error.message); press Ctrl-C twice within a second to cancel " + "the task")
        } catch {
            lock.withLock { presses.cutOff = .now }
            Output.notice(
                "the node can't be reached; press Ctrl-C again to exit without "
                    + "stopping the task")
        }
    }

    private func cancel(_ connection: Connection) async {
        guard lock.withLock({ presses.beginCancel(at: .now) }) else { return }
        do {
            let subject = isArray ? "array" : "task"
            Output.notice("canceling the \(subject); press Ctrl-C again to exit without waiting")
            try await cancelTask(connection, within: Connection.answerWait)
            beginWatch(SIGINT, after: nil, connection)
        } catch let error as ServerError {
            let hasEnded = error.code == .conflict
            if hasEnded, isArray { leave(SIGINT, endedText) }
            let refusal = hasEnded ? endedText : "the task continues; see: client status \(task)"
            lock.withLock { presses.refusal = refusal }
            Output.notice(error.message)
        } catch {
            leave()
        }
    }

    private var endedText: String {
        "the \(isArray ? "array" : "task") has ended, but not all has arrived here; for its output, "
            + "run: client logs \(task); for its files, run: client cp \(task):"
    }
}
