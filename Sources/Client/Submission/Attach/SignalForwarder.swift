import APIClient
import Console
import ControlAPI
import Dispatch
import Foundation
import Glibc

/// Forwards the signals of `client run` to its task, or cancels the task.
///
/// The first Ctrl-C is passed on to the program, a second within a second cancels the task, and one
/// more ends the client. Before the cluster has taken the task in, the first one does. An array, or a
/// task that waits, has no one program to pass a signal on to, so the first Ctrl-C cancels it. If the array
/// has ended, only its output and files are still coming, and the client ends.
///
/// SIGTERM and SIGHUP come from others who want the work to end, and may have it done anew. They
/// are passed on too; a task that does not run yet, or would run again, is canceled. So is one whose
/// node is lost before its program has ended: it would run again, and nobody would tell it to end.
///
/// The client ends before the task when neither can be done, and when a canceled task can't end now:
/// the nodes keep the cancel, and whoever waits for the client must not wait for them.
final class SignalForwarder: @unchecked Sendable {
    private let task: String
    private let runsAgain: Bool
    private let isArray: Bool
    private let terminal: Terminal?
    private let lock = NSLock()
    private var connection: Connection?
    private var presses = Presses()
    private var cleanUp: (@Sendable () -> Void)?
    /// The signal that is to end the task once the cluster has taken it in.
    private var early: Int32?
    /// What was begun to end the task.
    private var ending: Task<Void, Never>?
    /// Sees the task to its end.
    private var watch: Task<Void, Never>?
    private var sources: [any DispatchSourceSignal] = []
    /// The signals of others that the client hears.
    private let ends = SignalSources.ends
    /// Whether the end of the terminal was heeded before its SIGHUP came: the program hears of it once.
    private var isTerminalHeeded = false

    /// How long a node may take to answer when the client is to end: whoever asked for
    /// that kills it soon.
    private static let answerWait: Duration = .seconds(5)

    /// How long the client goes on asking while its node is away: a daemon that is started anew has up
    /// to 2 s for its clients, then reads its disk, and is back by then.
    private static let absenceMax: Duration = .seconds(15)

    /// How long lies between two looks at a task, in seconds.
    private static let lookSeconds = 1

    /// How long a node may take to hear that a program runs, or to find the node where it does: one that
    /// has just started knows neither.
    private static let wordMax: Duration = .seconds(3)

    /// What a press means, by those that came before.
    struct Presses {
        enum Meaning {
            case passOn
            case cancel
            /// The task is left alone.
            case leave
        }

        /// How soon after another one a press means more than the first.
        static let pairWithin: Duration = .seconds(1)

        /// How long the word holds that the next press leaves the task alone: the node may be back.
        static let cutOffTime: Duration = .seconds(10)

        /// Whether the task is canceled: its program has been told to end.
        var isCanceled = false
        /// Why the cluster has refused to cancel the task, and what to do then.
        var refusal: String?
        /// When the user was told last that a press could not be passed on.
        var cutOff: ContinuousClock.Instant?
        private var last: ContinuousClock.Instant?

        mutating func next(at now: ContinuousClock.Instant) -> Meaning {
            defer { last = now }
            if isCanceled || refusal != nil { return .leave }
            if let cutOff, now - cutOff < Presses.cutOffTime { return .leave }
            guard let last, now - last < Presses.pairWithin else { return .passOn }
            return .cancel
        }
    }

    /// Listens from now on.
    ///
    /// - Parameters:
    ///   - task: The task's whole ID.
    ///   - runsAgain: Whether it is started anew when its program fails.
    ///   - isArray: Whether it is an array.
    ///   - terminal: What is to be as it was when the client ends here.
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

    /// The task was taken in.
    func attach(to connection: Connection) {
        let early = lock.withLock {
            self.connection = connection
            return self.early
        }
        if let early { end(early, connection) }
    }

    /// Sets what is done before a signal ends the client.
    func beforeExit(_ action: @escaping @Sendable () -> Void) { lock.withLock { cleanUp = action } }

    /// Waits until what was begun to end the task is done.
    func settle() async { await lock.withLock { ending }?.value }

    /// Ends the task as on SIGHUP when its output can't be written: the terminal was closed (its
    /// SIGHUP comes later), the reader of a pipe has gone, or a write has failed.
    ///
    /// - Returns: Whether the task is being ended because the terminal was closed.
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

    /// Listens no more.
    func stop() {
        for source in sources { source.cancel() }
        sources = []
        lock.withLock { watch }?.cancel()
    }

    /// Ends the client before the task.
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

    /// Says early how the task can be ended: who wants the client to end may kill it soon.
    private func tellDelay() {
        Output.notice(
            "the node is not responding; still trying to stop the task; to do "
                + "it yourself, run: client cancel "
                + task)
    }

    private func end(_ signal: Int32, _ connection: Connection) {
        let ending = Task { [self] in
            do {
                // Left alone, the task would run beside the one with which its user tries again.
                let attempt = try await Outage.outlast(
                    upTo: Self.absenceMax, from: WakingClock.now, onDelay: tellDelay
                ) { try await endTask(signal, connection) }
                beginWatch(signal, after: attempt, connection)
            } catch let error as ServerError where error.code == .conflict {
                // It has ended; after a hangup, its files still come back.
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
            // Its program may run, and have been heard, before its node has told the others.
            guard [.claimed, .running].contains(view.state),
                ContinuousClock.now - begin < SignalForwarder.wordMax
            else { break }
            try await Task.sleep(for: .milliseconds(100))
        }
        try await cancelTask(connection)
        return nil
    }

    /// - Returns: Whether it is on its way; `false` when the program runs no more, or its node does
    ///   not answer.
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

    /// Cancels the task when it is to run again, and ends the client when nobody can end the task.
    ///
    /// The attempt is the one that was sent the signal; there is none when the task is canceled.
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
                // Whoever shows the output gives up when the node stays away.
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

    /// Whether a task that has not ended is done with an attempt.
    static func hasMovedOn(_ task: TaskView, after attempt: String) -> Bool {
        task.state == .queued || task.token != attempt
    }

    /// The task as it is once it has ended, or after so many seconds.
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
        case .leave: leave()
        }
    }

    private func leave() -> Never {
        let (isCanceled, refusal) = lock.withLock { (presses.isCanceled, presses.refusal) }
        if !isCanceled, let refusal { leave(SIGINT, refusal) }
        leave(
            SIGINT,
            isCanceled
                ? "the task is canceled but has not stopped yet; see: client wait \(task)"
                : "the node can't be reached; the task continues; see: client status \(task)")
    }

    /// Whether the task is queued, or its node is still preparing it.
    private func isWaiting(_ connection: Connection) async -> Bool {
        let end = ContinuousClock.now + SignalForwarder.wordMax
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
