import CShims
import Foundation
import Glibc
import Model
import Synchronization

/// The daemon's connection to `magpie-guard`, which ends containers when the node's lease ends.
///
/// A guard outlives its daemon, and a new daemon finds it by its socket. If no guard runs, one is
/// started; an earlier guard's containers are dead by then. The methods may block.
final class Guard: @unchecked Sendable {
    /// Identifies one guard process; if the ID changes, the old guard has died, and its containers
    /// with it.
    ///
    /// The ID is the PID of the process that created the guard's socket, so it is stable across
    /// reconnects.
    typealias Instance = pid_t

    /// The serial queue on which the guard is armed, confirmed and released.
    let arming = DispatchQueue(label: "magpie.guard")
    /// Whether the guard freezes its containers instead of killing them.
    let pauses: Bool
    private let program: String
    private let socket: String
    /// Serializes requests to the guard; held until it replies.
    private let lock = NSLock()
    private var connection: Int32 = -1
    private var armed: Instant?
    private var lastLossCount = 0
    /// How many containers were frozen when the guard was last armed.
    private var frozenCount = 0
    /// Whether the daemon disconnected permanently; reconnecting would keep the guard from exiting.
    private var isReleased = false
    /// The end of the node's lease, which is the deadline to arm the guard with.
    private let wanted = Mutex<Instant?>(nil)

    init(program: String, socket: String, pauses: Bool = false) {
        self.pauses = pauses
        self.program = program
        self.socket = socket
    }

    deinit {
        if connection >= 0 { close(connection) }
    }

    /// How long the guard may take to reply, in seconds, before it counts as dead.
    private static let timeoutSeconds: Int32 = 5

    /// Sets the lease deadline, and arms the guard with it in the background.
    func want(_ deadline: Instant) {
        // Store the deadline now, so that a container created next is bound by it.
        wanted.withLock { $0 = deadline }
        arming.async { [self] in arm() }
    }

    /// Sends the guard the current lease deadline, which applies to all lease-bound containers.
    func arm() {
        lock.withLock {
            // Reconnect if the request times out. A guard without a connection exits when its last
            // container ends, so that container would seem to have died with the guard. If no guard
            // is running, `open` will start and arm one.
            for _ in 0..<2 where connection >= 0 || reach() {
                if (try? armAsWanted()) != nil { return }
            }
        }
    }

    /// Sends the guard the current lease deadline; returns `true` on success, or if no guard runs.
    func confirm() -> Bool {
        lock.withLock {
            guard !isReleased else { return false }
            // Only ENOENT and ECONNREFUSED prove that no guard is running. After any other error, a
            // guard may still be armed with a later deadline.
            if connection < 0, !reach() { return errno == ENOENT || errno == ECONNREFUSED }
            return (try? armAsWanted()) != nil
        }
    }

    /// Creates a container's PID namespace, inside a new user namespace if `hasUsers`.
    ///
    /// The namespace's root maps to the `root` account, or else to an unused host ID.
    ///
    /// - Throws: `RunnerError` if the lease has ended, or no guard can be started.
    func open(
        isLeaseBound: Bool, hasUsers: Bool = false, root: UnixAccount? = nil,
        pids: FirstProcessID? = nil
    ) throws(RunnerError) -> (sandbox: Sandbox, instance: Instance, lossCount: Int) {
        lock.lock()
        defer { lock.unlock() }
        try connect()
        if isLeaseBound {
            let deadline = wanted.withLock { $0 }
            guard let deadline, deadline.nanoseconds > magpie_boottime() else {
                throw RunnerError("the node does not hold a valid lease")
            }
            try armAsWanted()
        }
        let settings = "\(isLeaseBound ? 1 : 0) \(hasUsers ? 1 : 0) \(pids?.fraction ?? 0)"
        let ids = root.map { " \($0.user) \($0.group)" } ?? ""
        let words = try request("open \(settings)\(ids)").split(separator: " ")
        guard words.count == 3, words[0] == "opened", let process = pid_t(words[1]),
            let namespace = UInt64(words[2])
        else {
            throw RunnerError(
                "magpie-guard did not create a PID namespace: \(words.joined(separator: " "))")
        }
        return (Sandbox(process: process, namespace: namespace), instance, lastLossCount)
    }

    /// Has the guard kill the namespace when the container's monitor exits.
    func watch(_ sandbox: Sandbox, monitor: pid_t) throws(RunnerError) {
        lock.lock()
        defer { lock.unlock() }
        let answer = try request("watch \(sandbox.process) \(monitor)")
        guard answer == "watching" else {
            throw RunnerError("magpie-guard rejected a request: \(answer)")
        }
    }

    /// Sends a command about one container to the guard that pauses containers, and returns the
    /// reply, if any.
    ///
    /// The current lease deadline is sent first. This never starts a guard.
    func control(_ verb: String, _ sandbox: Sandbox, file: String = "") -> String? {
        lock.withLock {
            guard connection >= 0 || reach(), (try? armAsWanted()) != nil else { return nil }
            return try? request("\(verb) \(sandbox.process) \(file)")
        }
    }

    /// The identity of the guard process, if no container was frozen when the guard was last armed.
    var instanceIfNoneIsFrozen: Instance? {
        lock.withLock { armed != nil && frozenCount == 0 ? instance : nil }
    }

    /// The running guard's instance; connects to a guard, but never starts one.
    var current: Instance? {
        lock.withLock {
            if connection >= 0, (try? request("ping")) != nil { return instance }
            return reach() ? instance : nil
        }
    }

    /// Whether this guard instance is gone, and its containers with it; `false` for `nil`.
    func hasLost(_ instance: Instance?) -> Bool { instance != nil && instance != current }

    /// The number of times that a guard died or timed out, killing any containers being created.
    var lossCount: Int {
        lock.withLock {
            if connection >= 0 { _ = try? request("ping") }
            return lastLossCount
        }
    }

    /// Whether an earlier daemon's guard was killed, as shown by a leftover socket, which a guard
    /// removes when it exits normally.
    var wasKilled: Bool {
        lock.withLock { connection < 0 && !reach() && Files.exists(socket) }
    }

    /// Disconnects permanently; the guard keeps running while containers depend on it.
    func release() {
        arming.sync {
            lock.withLock {
                isReleased = true
                hangUp()
            }
        }
    }

    // MARK: Under the lock

    private func armAsWanted() throws(RunnerError) {
        guard let deadline = wanted.withLock({ $0 }), deadline != armed else { return }
        let answer = try request("arm \(deadline.nanoseconds)")
        let words = answer.split(separator: " ")
        guard words.first == "armed" else {
            throw RunnerError("magpie-guard rejected a request: \(answer)")
        }
        (armed, frozenCount) = (deadline, words.last.flatMap { Int($0) } ?? 0)
    }

    private func connect() throws(RunnerError) {
        guard !isReleased else { throw RunnerError("the daemon is shutting down") }
        if connection >= 0, (try? request("ping")) != nil { return }
        if reach() { return }
        let result = try Programs.run(program, pauses ? ["--pause", socket] : [socket])
        guard result.code == 0, reach() else {
            throw RunnerError(
                "could not start magpie-guard: \(result.output)\(errorText())"
            )
        }
    }

    private func reach() -> Bool {
        hangUp()
        guard !isReleased else { return false }
        connection = magpie_connect(socket, Guard.timeoutSeconds)
        return connection >= 0
    }

    /// The connected guard's process ID.
    private var instance: Instance { magpie_listener(connection) }

    private func hangUp() {
        if connection >= 0 {
            close(connection)
            lastLossCount += 1
        }
        connection = -1
        armed = nil
    }

    private func request(_ text: String) throws(RunnerError) -> String {
        let bytes = Array(text.utf8)
        var buffer = [UInt8](repeating: 0, count: 256)
        guard send(connection, bytes, bytes.count, Int32(MSG_NOSIGNAL)) == bytes.count
        else {
            hangUp()
            throw RunnerError("lost the connection to magpie-guard")
        }
        var count = recv(connection, &buffer, buffer.count, 0)
        // EINTR occurs when the daemon is stopped and continued.
        while count < 0, errno == EINTR { count = recv(connection, &buffer, buffer.count, 0) }
        guard count > 0 else {
            // Disconnect, or a late reply would be mistaken for that of the next request.
            hangUp()
            throw RunnerError("lost the connection to magpie-guard")
        }
        return String(decoding: buffer[..<count], as: UTF8.self)
    }
}

/// One container's PID namespace and its init process; when init dies, the kernel kills every
/// process in the namespace.
struct Sandbox: Hashable, Sendable, LosslessStringConvertible {
    /// The PID of the namespace's init, as the host sees it.
    let process: pid_t
    /// The namespace's inode, which guards against PID reuse.
    let namespace: UInt64

    init(process: pid_t, namespace: UInt64) {
        self.process = process
        self.namespace = namespace
    }

    init?(_ description: String) {
        let words = description.split(separator: " ")
        guard words.count == 2, let process = pid_t(words[0]), let namespace = UInt64(words[1])
        else { return nil }
        self.init(process: process, namespace: namespace)
    }

    var description: String { "\(process) \(namespace)" }
    var path: String { "/proc/\(process)/ns/pid" }
    /// The path of the container's user namespace, if it has its own.
    var usersPath: String { "/proc/\(process)/ns/user" }

    /// The user namespace's `uid_map` or `gid_map`, in the OCI format.
    func mappings(_ file: String) -> [[String: UInt32]] {
        let lines = (Files.text("/proc/\(process)/\(file)") ?? "").split(separator: "\n")
        return lines.map { line in
            let numbers = line.split(separator: " ").compactMap { UInt32($0) }
            return Dictionary(
                uniqueKeysWithValues: zip(["containerID", "hostID", "size"], numbers))
        }
    }

    /// Whether the namespace's init is still running.
    var isAlive: Bool { contains(process) }

    /// Whether a process lives in this namespace.
    func contains(_ process: pid_t) -> Bool { Sandbox.namespace(of: process) == namespace }

    /// The inode of a process's namespace; `nil` if the process has exited or is exiting.
    static func namespace(_ kind: String = "pid", of process: some CustomStringConvertible)
        -> UInt64?
    {
        Files.target("/proc/\(process)/ns/\(kind)").map { UInt64($0.st_ino) }
    }

    /// Has the kernel kill every process in the namespace; does not wait.
    func kill() {
        if isAlive { Glibc.kill(process, SIGKILL) }
    }

    /// Ends every process in the namespace, and waits until none is left; 5 s at most.
    func end() {
        guard let ending = Descriptor(process: process) else { return }
        // `/proc` shows no namespace for an init process that is exiting. Wait for it anyway: it
        // exits after all other processes in the namespace.
        let found = Sandbox.namespace(of: process)
        if found == namespace { Glibc.kill(process, SIGKILL) }
        if found == namespace || found == nil { ending.awaitInput(until: .now + .seconds(5)) }
    }
}
