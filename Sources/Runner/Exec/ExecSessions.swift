import Foundation
import Model

/// Exec and attach sessions with this node's containers.
final class ExecSessions: @unchecked Sendable {
    /// The node's limit on concurrent exec sessions, high enough for a Slurm step on every core.
    static let countMax = max(64, 2 * ProcessInfo.processInfo.processorCount)

    /// A session that has not been closed.
    private struct OpenSession {
        var container: ContainerID
        var pump: SessionPump
        /// Whether this is an attach session, which writes to the task's standard input; that input
        /// stays open when the session ends.
        var isInput = false
    }

    private let runtime: ContainerRuntime
    private let isRunning: @Sendable (ContainerID) -> Bool
    private let opening = DispatchQueue(label: "magpie.exec", attributes: .concurrent)
    private let lock = NSLock()
    private var sessions: [ExecSessionKey: OpenSession] = [:]
    private var inputs: [ContainerID: SessionPump] = [:]
    /// The last session number; the first is random, so that session files do not clash with an
    /// earlier daemon's.
    private var lastSessionNumber = UInt64.random(in: 0..<1 << 30)

    init(runtime: ContainerRuntime, isRunning: @escaping @Sendable (ContainerID) -> Bool) {
        self.runtime = runtime
        self.isRunning = isRunning
    }

    private var configuration: RunnerConfiguration { runtime.configuration }
    /// How many sessions are open.
    var count: Int { lock.withLock { sessions.count } }

    func execSession(
        _ id: ContainerID, _ key: ExecSessionKey, _ command: ExecSessionCommand,
        _ answer: @escaping @Sendable (ExecSessionReply) -> Void
    ) {
        if case .open(let target) = command {
            return opening.async { [self] in answer(open(id, key, target)) }
        }
        let execSession = lock.withLock { sessions[key] }
        guard let execSession, execSession.container == id else {
            return answer(
                .refused(
                    .gone, "the session has ended, or the daemon on the task's node was restarted"))
        }
        if case .close = command, execSession.isInput { lock.withLock { sessions[key] = nil } }
        execSession.pump.handle(command, answer)
    }

    private func open(_ id: ContainerID, _ key: ExecSessionKey, _ target: ExecSessionTarget)
        -> ExecSessionReply
    {
        if let execSession = lock.withLock({ sessions[key] }), execSession.container == id {
            return execSession.pump.opened
        }
        guard isRunning(id) else {
            return .refused(.gone, "the task is no longer running on this node")
        }
        switch target {
        case .program where Cgroups.isFrozen(ContainerPaths(id, configuration).group):
            return .refused(
                .overloaded,
                "the task is paused until its node is in touch with the cluster; see 'client status'"
            )
        case .program(let program): return open(id, key, program)
        case .input: return openInput(id, key)
        }
    }

    private func open(
        _ id: ContainerID, _ key: ExecSessionKey, _ program: ExecProgram
    ) -> ExecSessionReply {
        let pump: SessionPump? = lock.withLock {
            let count = sessions.values.count { !$0.isInput }
            guard sessions[key] == nil, count < Self.countMax else { return nil }
            lastSessionNumber += 1
            let endpoint = ExecSession(
                runtime, ContainerPaths(id, configuration), program, number: lastSessionNumber)
            let pump = SessionPump(
                endpoint, endsWithSilence: true, silenceMax: configuration.execSilenceMax)
            sessions[key] = OpenSession(container: id, pump: pump)
            return pump
        }
        guard let pump else {
            return .refused(
                .overloaded,
                "the task's node has reached its limit of \(Self.countMax) exec "
                    + "sessions; try again when one has ended")
        }
        pump.start { [weak self] in self?.lock.withLock { self?.sessions[key] = nil } }
        return .opened(inputAt: 0)
    }

    private func openInput(_ id: ContainerID, _ key: ExecSessionKey) -> ExecSessionReply {
        let pump: SessionPump? = lock.withLock {
            guard let pump = inputs[id] else { return nil }
            // Replace any older input session, since its client may be reconnecting via another
            // node.
            sessions = sessions.filter { !($0.value.isInput && $0.value.container == id) }
            sessions[key] = OpenSession(container: id, pump: pump, isInput: true)
            return pump
        }
        guard let pump else {
            let kind = Files.text(ContainerPaths(id, configuration).inputMark)
            return .refused(
                .noInput,
                kind == nil
                    ? "the task does not accept input; run it with --stdin or --tty"
                    : AttemptFact.inputClosed.rawValue)
        }
        try? Files.write([], to: ContainerPaths(id, configuration).clientMark)
        return pump.opened
    }

    // MARK: Container lifecycle

    /// Attaches to a container's input, if it has one, before its program reads from it.
    func beginInput(_ paths: ContainerPaths) {
        let kind = Files.text(paths.inputMark).flatMap { AttachSession.Kind(rawValue: $0) }
        let endpoint: (any SessionEndpoint)? =
            kind.map { AttachSession(paths, $0) } ?? OfferedPipe(of: paths)
        guard let endpoint else { return }
        let pump = SessionPump(
            endpoint, endsWithSilence: false, silenceMax: configuration.execSilenceMax)
        lock.withLock { inputs.updateValue(pump, forKey: paths.id) }?.close()
        pump.start {}
    }

    /// Restarts the idle timeouts of a container's exec sessions, since an outage cut clients off.
    func hold(of id: ContainerID) {
        let open = lock.withLock { sessions.values.filter { $0.container == id && !$0.isInput } }
        for session in open { session.pump.excuseSilence() }
        if isTerminal(id) { lock.withLock { inputs[id] }?.excuseSilence() }
    }

    /// The containers whose terminal has had no client for `time`, and that have no exec session.
    func terminals(desertedFor time: Duration) -> [ContainerPaths] {
        let (inputs, entered) = lock.withLock {
            (self.inputs, Set(sessions.values.filter { !$0.isInput }.map(\.container)))
        }
        return inputs.filter { $1.silence > time && !entered.contains($0) && isTerminal($0) }
            .map { ContainerPaths($0.key, configuration) }.filter { Files.exists($0.clientMark) }
    }

    /// The containers whose program waits for more offered input, and has had no client for `time`.
    func starved(for time: Duration) -> [ContainerPaths] {
        lock.withLock { inputs }.filter { $1.silence > time && $1.isStarved }
            .map { ContainerPaths($0.key, configuration) }
    }

    private func isTerminal(_ id: ContainerID) -> Bool {
        Files.text(ContainerPaths(id, configuration).inputMark)
            == AttachSession.Kind.terminal.rawValue
    }

    /// Whether a container's piped input was cut off by a client timeout or a daemon restart.
    func isInputCut(of paths: ContainerPaths) -> Bool {
        guard Files.text(paths.inputMark) == AttachSession.Kind.stream.rawValue else {
            return false
        }
        return lock.withLock { inputs[paths.id] }?.isAbandoned ?? true
    }

    /// Closes a container's standard input, before the container is removed.
    ///
    /// Exec programs die with the container. Their sessions stay until the client has the output or
    /// times out.
    func end(of id: ContainerID) {
        let input = lock.withLock {
            sessions = sessions.filter { !($0.value.isInput && $0.value.container == id) }
            return inputs.removeValue(forKey: id)
        }
        input?.close()
    }

    /// Ends all exec programs and waits for them, so that none outlives the daemon.
    func endAll() {
        let pumps = lock.withLock {
            sessions.values.filter { !$0.isInput }.map(\.pump) + Array(inputs.values)
        }
        for pump in pumps { pump.close() }
        for pump in pumps { pump.waitForEnd() }
        Files.remove("\(configuration.runDirectory)/calls")
    }

    /// Removes the files of an earlier daemon's sessions.
    func removeEarlierFiles() {
        let directory = "\(configuration.runDirectory)/calls"
        for name in Files.names(in: directory) { Files.remove("\(directory)/\(name)") }
    }

    /// Kills exec programs left by an earlier daemon, and reattaches the input that has lasted.
    func adopt(_ paths: ContainerPaths) {
        runtime.processes.end(of: paths, where: \.isOfExecSession)
        // The input of `--stdin` got EOF when the earlier daemon exited.
        if Files.text(paths.inputMark) != AttachSession.Kind.stream.rawValue { beginInput(paths) }
    }
}
