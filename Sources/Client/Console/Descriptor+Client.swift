import CShims
import Glibc
package import OperatingSystem

/// Descriptor operations that throw `ClientFailure`, with a message for the user.
extension Descriptor {
    /// Wraps a system call's descriptor and sets close-on-exec; throws if the call failed.
    package convenience init(_ number: Int32, to action: @autoclosure () -> String) throws {
        guard number >= 0 else { throw ClientFailure(errno: errno, to: action()) }
        _ = fcntl(number, F_SETFD, FD_CLOEXEC)
        self.init(owning: number)
    }

    /// Opens a file for reading.
    package convenience init(reading path: String) throws {
        try self.init(Glibc.open(path, O_RDONLY), to: "read \(path)")
    }

    /// Opens `/dev/null` on each closed standard stream, so that files opened later cannot get
    /// descriptors 0 to 2.
    package static func fillStandardStreams() {
        for number: Int32 in 0...2 where fcntl(number, F_GETFD) < 0 {
            _ = Glibc.open("/dev/null", O_RDWR)
        }
    }

    /// Creates a pipe; throws an error with a user-facing message on failure.
    package static func makePipe() throws -> (reader: Descriptor, writer: Descriptor) {
        do { return try pipe() } catch { throw ClientFailure(errno: error.code, to: "make a pipe") }
    }

    /// Two connected stream sockets.
    package static func socketPair() throws -> (Descriptor, Descriptor) {
        var ends: [Int32] = [-1, -1]
        socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends)
        return try (
            Descriptor(ends[0], to: "make a socket"), Descriptor(ends[1], to: "make a socket")
        )
    }

    /// Catches these signals; the descriptor yields each one's number as a byte.
    package static func catching(_ signals: [Int32]) throws -> Descriptor {
        try Descriptor(magpie_catch_signals(signals, signals.count), to: "catch signals")
    }

    /// The file type (`S_IFMT` bits).
    var type: mode_t? { rawStatus.map { $0.st_mode & S_IFMT } }
    /// Whether the descriptor is a regular file.
    package var isRegularFile: Bool { rawStatus?.isFile == true }

    /// Whether both descriptors refer to one file.
    package func isSameFile(as other: Descriptor) -> Bool {
        rawStatus?.isSameFile(as: other.rawStatus) == true
    }

    /// Reads `count` bytes, or up to end of file.
    package func read(upTo count: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count,
            let part = read(atMost: min(count - bytes.count, Self.partSizeBytes))
        {
            bytes += part
        }
        return bytes
    }

    /// Copies all data to `other`, then shuts down its writing side if it is a socket.
    package func copy(to other: Descriptor) {
        while let part = read(), other.write(part, waits: true) {}
        shutdown(other.number, Int32(SHUT_WR))
    }
}

extension ClientFailure {
    /// The error for a failed system call.
    package init(errno code: Int32, to action: String) {
        self.init("cannot \(action): \(errorText(code))")
    }
}
