import CShims
import Glibc
import Model

/// Connects to programs that listen on a container's loopback addresses.
struct TaskPorts: Sendable {
    private let processes: ContainerProcesses
    private let queue = BlockingQueue(width: 2)

    /// How long a program whose backlog is full may take to accept a connection.
    private static let acceptWaitMax: Duration = .seconds(5)

    init(processes: ContainerProcesses) {
        self.processes = processes
    }

    /// Returns a connected non-blocking socket, which the caller must close.
    func connect(to port: UInt16, in paths: ContainerPaths) async throws(ForwardReply) -> Int32 {
        for address in LoopbackAddress.allCases {
            let made = await queue.run { makeSocket(for: address, port, in: paths) }
            if case .failure(.notListening) = made { continue }
            let socket = try made.get()
            let reply = await Self.connect(socket, to: address, port)
            if reply == .connected { return socket }
            close(socket)
            guard reply == .notListening else { throw reply }
        }
        throw .notListening
    }

    /// Makes a socket in the container's network namespace.
    ///
    /// On the host network, other services and tasks share the loopback, so the listener must
    /// belong to a process of this container.
    private func makeSocket(
        for address: LoopbackAddress, _ port: UInt16, in paths: ContainerPaths
    ) -> Result<Int32, ForwardReply> {
        guard let program = paths.program else { return .failure(.notRunning) }
        let namespace = Descriptor(path: "/proc/\(program)/ns/net")
        guard let namespace else { return .failure(errno == ENOENT ? .notRunning : .failed) }
        // The PID may have been reused meanwhile.
        guard paths.program == program, let status = namespace.rawStatus else {
            return .failure(.notRunning)
        }
        let isHostNetwork = UInt64(status.st_ino) == Sandbox.namespace("net", of: "self")
        guard !isHostNetwork || holdsListeners(at: address, port, paths) else {
            return .failure(.notListening)
        }
        let socket = magpie_socket_in(isHostNetwork ? -1 : namespace.number, address.family)
        guard socket < 0 else { return .success(socket) }
        return .failure(errno == EAFNOSUPPORT ? .notListening : .failed)
    }

    private func holdsListeners(
        at address: LoopbackAddress, _ port: UInt16, _ paths: ContainerPaths
    ) -> Bool {
        var missing = Set(address.listeners(on: port).map { "socket:[\($0)]" })
        guard !missing.isEmpty else { return false }
        for process in processes.all(of: paths) {
            let folder = "/proc/\(process)/fd"
            missing.subtract(
                Files.names(in: folder).compactMap { Files.linkTarget("\(folder)/\($0)") })
            if missing.isEmpty { return true }
        }
        return false
    }

    private static func connect(_ socket: Int32, to address: LoopbackAddress, _ port: UInt16) async
        -> ForwardReply
    {
        let deadline = ContinuousClock.now + acceptWaitMax
        var pause = Duration.milliseconds(1)
        // On loopback, calling `connect` again gives the result at once unless the backlog is full.
        var code = address.connect(socket, to: port)
        if code == EINPROGRESS { code = address.connect(socket, to: port) }
        while code == EALREADY, .now < deadline, (try? await Task.sleep(for: pause)) != nil {
            pause = min(pause * 2, .milliseconds(100))
            code = address.connect(socket, to: port)
        }
        if code == 0 || code == EISCONN { return .connected }
        return [ECONNREFUSED, EADDRNOTAVAIL, ENETUNREACH].contains(code) ? .notListening : .failed
    }
}
