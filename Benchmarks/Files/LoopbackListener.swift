import Glibc
import SystemPackage

/// A TCP socket that listens on a free port of 127.0.0.1.
final class LoopbackListener {
    private let descriptor = LoopbackListener.makeSocket()
    private var address = sockaddr_in()

    init() throws {
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = INADDR_LOOPBACK.bigEndian
        let descriptor = descriptor
        let isListening = withAddress { address, size in
            bind(descriptor, address, size) == 0 && listen(descriptor, 1) == 0
                && getsockname(descriptor, address, &size) == 0
        }
        guard isListening else { throw Self.failure("listen") }
    }

    deinit {
        close(descriptor)
    }

    var port: UInt16 { UInt16(bigEndian: address.sin_port) }

    /// Both ends of a new connection, which the caller closes.
    func connection() throws -> (FileDescriptor, FileDescriptor) {
        let near = Self.makeSocket()
        let far = withAddress({ connect(near, $0, $1) == 0 }) ? accept(descriptor, nil, nil) : -1
        guard far >= 0, fcntl(far, F_SETFD, FD_CLOEXEC) == 0 else {
            defer { close(near) }
            throw Self.failure("connect")
        }
        return (FileDescriptor(rawValue: near), FileDescriptor(rawValue: far))
    }

    private func withAddress(_ body: (UnsafeMutablePointer<sockaddr>, inout socklen_t) -> Bool)
        -> Bool
    {
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        return withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, &size) }
        }
    }

    private static func makeSocket() -> Int32 {
        socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    }

    private static func failure(_ action: String) -> BenchFailure {
        BenchFailure("cannot \(action) on loopback: \(String(cString: strerror(errno)))")
    }
}
