import Console
import Foundation
import Glibc
import OperatingSystem
import Synchronization

/// The user's `ssh`, running `SSHBridge` on a host.
///
/// ssh always exits with this process, even after a crash.
final class SSHProcess: Sendable {
    private enum State {
        case new
        case running(pid_t)
        case ended
    }

    private let host: SSHHost
    private let prompts: SSHPrompts
    private let state = Mutex(State.new)

    /// The timeout of a login that can't prompt at the terminal.
    private static let loginTimeMax: Duration = .seconds(30)
    /// If a login takes longer than this, ssh's messages, such as "touch your key", are shown to
    /// the user.
    private static let quietTime: Duration = .seconds(3)
    /// How often a login checks its timeout and ssh's child processes.
    private static let lookInterval: Duration = .milliseconds(20)
    /// How long ssh may take to exit after the end of its output.
    private static let exitTimeMax: Duration = .seconds(2)
    /// How long the exiting client waits for ssh to exit.
    private static let reapTimeMax: Duration = .milliseconds(100)
    /// The maximum number of bytes that login scripts may print.
    private static let chatterSizeBytesMax = 1 << 20
    /// How many trailing bytes of the login scripts' output, and of ssh's messages, are kept to
    /// quote in an error.
    private static let tailSizeBytesMax = 2 << 10

    /// The ssh processes to stop and reap at exit: in a container, nothing else may reap them.
    private static let unreaped: Mutex<[SSHProcess]> = {
        atexit { SSHProcess.reapAll() }
        return Mutex([])
    }()

    init(_ host: SSHHost, prompts: SSHPrompts) { (self.host, self.prompts) = (host, prompts) }

    /// Logs in, and returns the socket that leads to the bridge.
    ///
    /// - Throws: `SSHFailure`; ssh has ended then.
    func start() async throws -> Descriptor {
        try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { login in
                // Use a dedicated thread: the kernel signals ssh when its parent thread exits.
                Thread.detachNewThread { [self] in
                    do { try run { login.resume(returning: $0) } } catch {
                        login.resume(throwing: error)
                    }
                }
            }
        } onCancel: {
            stop()
        }
    }

    /// Stops ssh with SIGALRM, which makes it restore the terminal if it is prompting.
    func stop() {
        state.withLock {
            // Signal ssh's process group, if any: a jump host's ssh may still be connecting.
            if case .running(let id) = $0, kill(-id, SIGALRM) != 0 { kill(id, SIGALRM) }
            $0 = .ended
        }
    }

    private static func reapAll() {
        for process in unreaped.withLock({ $0 }) { process.stop() }
        let deadline = ContinuousClock.now + reapTimeMax
        while !unreaped.withLock({ $0.isEmpty }), .now < deadline { usleep(500) }
    }

    /// Runs ssh and blocks until it exits; throws only before `ready` is called.
    private func run(ready: (Descriptor) -> Void) throws {
        let (ssh, link, errors) = try spawn()
        Self.unreaped.withLock { $0.append(self) }
        defer { Self.unreaped.withLock { $0.removeAll { $0 === self } } }
        var (printed, said) = ([UInt8](), [UInt8]())
        // Track ssh's proxy processes only with a terminal; without one, `stop` signals ssh's whole
        // process group.
        let (proxies, begin) = (prompts.usesTerminal ? ProxyWatcher(of: ssh) : nil, WakingClock.now)
        let isReady = awaitGreeting(link, errors, &printed, &said) { proxies?.look() }
        let mayHaveAsked = prompts.usesTerminal && WakingClock.now - begin > Self.quietTime
        proxies?.finish(isLoggedIn: isReady)
        if isReady { ready(link) }
        let deadline = isReady ? nil : ContinuousClock.now + Self.exitTimeMax
        while deadline.map({ .now < $0 }) ?? true {
            guard !Descriptor.ready(reading: [errors], until: deadline).isEmpty else { continue }
            guard let part = errors.read() else { break }
            said = (said + part).suffix(Self.tailSizeBytesMax)
        }
        // EOF on stderr does not prove that ssh has exited: a wrapper around ssh may have closed
        // stderr.
        if isReady { _ = ssh.hasEnded(waits: true) }
        stop()
        let code = ssh.wait().code
        guard !isReady else { return }
        let words = said.isEmpty ? printed.suffix(Self.tailSizeBytesMax) : said
        throw SSHFailure(
            host: host, code: code, said: String(decoding: words, as: UTF8.self),
            mayHaveAsked: mayHaveAsked)
    }

    private func spawn() throws -> (ssh: Child, link: Descriptor, errors: Descriptor) {
        let isAttended = prompts.usesTerminal
        // Don't let ssh be a control master, whose exit would cut off other sessions. The connect
        // timeout must leave time to answer a jump host's prompt.
        let settings = [
            "ControlMaster=no", "ServerAliveInterval=5", "ServerAliveCountMax=3",
            "ConnectTimeout=\(isAttended ? 30 : 10)",
        ]
        let ((near, far), errors) = (try Descriptor.socketPair(), try Descriptor.makePipe())
        var ssh = prompts.ssh(to: host, running: SSHBridge.remoteCommand, settings: settings)
        (ssh.input, ssh.output, ssh.errors) = (far, far, errors.writer)
        ssh.group = isAttended ? .callers : .ownSession
        ssh.ignoredSignals = isAttended ? .terminating : .nothing
        ssh.parentDeathSignal = SIGALRM
        return try state.withLock { state in
            guard case .new = state else { throw CancellationError() }
            do throws(SystemError) {
                let child = try ssh.start()
                state = .running(child.id)
                return (child, near, errors.reader)
            } catch  where error.code == EAGAIN || error.code == ENOMEM {
                throw ClientFailure(errno: error.code, to: "start ssh")
            } catch {
                throw SSHFailure(host: host, code: SSHFailure.notStartedCode, said: "")
            }
        }
    }

    /// Reads ssh's output up to the end of the bridge's greeting, skipping login scripts' output.
    private func awaitGreeting(
        _ link: Descriptor, _ errors: Descriptor, _ printed: inout [UInt8], _ said: inout [UInt8],
        whileIdle: () -> Void
    ) -> Bool {
        let (begin, greeting) = (WakingClock.now, Array(SSHBridge.greeting.utf8))
        var (sources, unshown) = ([link, errors], [UInt8]())
        while !printed.reversed().starts(with: greeting.reversed()) {
            let waited = WakingClock.now - begin
            guard printed.count < Self.chatterSizeBytesMax,
                waited < Self.loginTimeMax || prompts.usesTerminal,
                case .running = state.withLock({ $0 })
            else { return false }
            let ready = Descriptor.ready(reading: sources, until: .now + Self.lookInterval)
            if ready.isEmpty { whileIdle() }
            if ready.contains(link.number) {
                guard let byte = link.read(atMost: 1) else { return false }
                printed += byte
            } else if ready.contains(errors.number) {
                let part = errors.read() ?? []
                if part.isEmpty { sources = [link] }
                said = (said + part).suffix(Self.tailSizeBytesMax)
                unshown = (unshown + part).suffix(Self.tailSizeBytesMax)
            } else if SSHPrompts.hasTerminal, waited > Self.quietTime {
                let text = String(decoding: unshown, as: UTF8.self)
                for line in text.split(whereSeparator: \.isNewline) { Output.quote(String(line)) }
                unshown = []
            }
        }
        return true
    }
}
