import CShims
import Foundation
import Glibc
import Model
import Synchronization

/// The daemon's side of `magpie-guard`, the process that ends containers when the node's lease ends.
///
/// A guard outlives its daemon, and a new daemon finds it by its socket. When there is none, one is
/// started; containers of an earlier one are dead by then. Blocks, so it is for threads that may.
final class Guard: @unchecked Sendable {
    /// A guard's life: containers of an earlier one have died with it.
    ///
    /// Named by the process that made its socket, so that it is the same however often it is called.
    typealias Instance = pid_t

    /// Where the guard is armed, asked to confirm and released, in order.
    let arming = DispatchQueue(label: "magpie.guard")
    /// Whether it freezes its containers instead.
    let pauses: Bool
    private let program: String
    private let socket: String
    /// One request at a time; held while the guard answers.
    private let lock = NSLock()
    private var connection: Int32 = -1
    private var armed: Instant?
    private var lastLossCount = 0
    /// How many containers were frozen when it was last armed.
    private var frozenCount = 0
    /// Whether this side has let go for good: a guard that heard from it again would wait for more.
    private var isReleased = false
    /// Until when the node's lease is good; what the guard is to be armed with.
    private let wanted = Mutex<Instant?>(nil)

    init(program: String, socket: String, pauses: Bool = false) {
        self.pauses = pauses
        self.program = program
        self.socket = socket
    }

    deinit {
        if connection >= 0 { close(connection) }
    }

    /// How long the guard may take to answer, in seconds; one that takes longer is as good as dead.
    private static let timeoutSeconds: Int32 = 5

    /// From now on containers are made under a lease that ends at `deadline`; does not block.
    func want(_ deadline: Instant) {
        // Whoever is told of the lease may make a container at once; the guard hears of it by then.
        wanted.withLock { $0 = deadline }
        arming.async { [self] in arm() }
    }

    /// Moves the end of all containers that hang on the lease to where it is wanted.
    func arm() {
        lock.withLock {
            // One that was too slow is called again at once: left alone, it ends with its last container,
            // which would look like its victim. Without a guard no container hangs on it; it is armed
            // before the first one does.
            for _ in 0..<2 where connection >= 0 || reach() {
                if (try? armAsWanted()) != nil { return }
            }
        }
    }

    /// Whether no container can outlive the wanted deadline: the guard has it, or there is no guard.
    func confirm() -> Bool {
        lock.withLock {
            guard !isReleased else { return false }
            // Any other failure to connect may hide a guard with a later deadline.
            if connection < 0, !reach() { return errno == ENOENT || errno == ECONNREFUSED }
            return (try? armAsWanted()) != nil
        }
    }

    /// Makes a PID namespace for a container; with a user namespace above it, if wanted.
    ///
    /// Root of that is `root` on the host, or else an unused ID like its other users.
    ///
    /// - Throws: `RunnerError` when the lease is over, or there is no guard to be had.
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

    /// Has the namespace ended when the container's monitor ends.
    func watch(_ sandbox: Sandbox, monitor: pid_t) throws(RunnerError) {
        lock.lock()
        defer { lock.unlock() }
        let answer = try request("watch \(sandbox.process) \(monitor)")
        guard answer == "watching" else {
            throw RunnerError("magpie-guard rejected a request: \(answer)")
        }
    }

    /// Sends one of the requests that only a guard that pauses knows; `nil` without an answer.
    ///
    /// The guard has the wanted deadline first, and none is started for this.
    func control(_ verb: String, _ sandbox: Sandbox, file: String = "") -> String? {
        lock.withLock {
            guard connection >= 0 || reach(), (try? armAsWanted()) != nil else { return nil }
            return try? request("\(verb) \(sandbox.process) \(file)")
        }
    }

    /// The life of a guard that had no frozen container when it was last armed.
    var instanceIfNoneIsFrozen: Instance? {
        lock.withLock { armed != nil && frozenCount == 0 ? instance : nil }
    }

    /// The present guard's life; one is found, but none is started.
    var current: Instance? {
        lock.withLock {
            if connection >= 0, (try? request("ping")) != nil { return instance }
            return reach() ? instance : nil
        }
    }

    /// Whether a container that hangs on this life of the guard, if on any, has died with it.
    func hasLost(_ instance: Instance?) -> Bool { instance != nil && instance != current }

    /// How often a guard was lost, because it died or was too slow to answer: it has ended what was being
    /// made then.
    var lossCount: Int {
        lock.withLock {
            if connection >= 0 { _ = try? request("ping") }
            return lastLossCount
        }
    }

    /// Whether a guard of an earlier daemon was killed; one that ends by itself takes its socket along.
    var wasKilled: Bool {
        lock.withLock { connection < 0 && !reach() && Files.exists(socket) }
    }

    /// Lets go of the guard for good; it goes on for as long as containers hang on it.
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

    /// That of the guard at the other end.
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
        // As when the daemon was stopped, and goes on.
        while count < 0, errno == EINTR { count = recv(connection, &buffer, buffer.count, 0) }
        guard count > 0 else {
            // An answer that comes later would be taken for that of the next request.
            hangUp()
            throw RunnerError("lost the connection to magpie-guard")
        }
        return String(decoding: buffer[..<count], as: UTF8.self)
    }
}

/// The PID namespace of one container, and its first process, which reaps and has all die with it.
struct Sandbox: Hashable, Sendable, LosslessStringConvertible {
    /// The first process, as the host sees it.
    let process: pid_t
    /// The namespace's inode, by which a process ID that is used again is told apart.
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
    /// The user namespace that goes with it, if it has one of its own.
    var usersPath: String { "/proc/\(process)/ns/user" }

    /// The lines of that namespace's `uid_map` or `gid_map`, as a runtime wants them.
    func mappings(_ file: String) -> [[String: UInt32]] {
        let lines = (Files.text("/proc/\(process)/\(file)") ?? "").split(separator: "\n")
        return lines.map { line in
            let numbers = line.split(separator: " ").compactMap { UInt32($0) }
            return Dictionary(
                uniqueKeysWithValues: zip(["containerID", "hostID", "size"], numbers))
        }
    }

    /// Whether the process is still the first one of its namespace.
    var isAlive: Bool { contains(process) }

    /// Whether a process lives in this namespace.
    func contains(_ process: pid_t) -> Bool { Sandbox.namespace(of: process) == namespace }

    /// A namespace's inode; `nil` for a process that is gone, or has begun to end.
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
        // Of a first process that has begun to end nobody sees the namespace, but all others go before it.
        let found = Sandbox.namespace(of: process)
        if found == namespace { Glibc.kill(process, SIGKILL) }
        if found == namespace || found == nil { ending.awaitInput(until: .now + .seconds(5)) }
    }
}
