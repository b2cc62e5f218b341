import CShims
import Glibc

/// An open file, pipe or socket; it is closed with its last reference, and in children.
final class Descriptor: Sendable {
    let number: Int32

    static let input = Descriptor(standard: 0)
    static let output = Descriptor(standard: 1)
    static let errors = Descriptor(standard: 2)
    /// How much is read at a time.
    static let partSizeBytes = 64 << 10

    /// Takes over the result of a system call that was to do `action`.
    init(_ number: Int32, to action: @autoclosure () -> String) throws {
        guard number >= 0 else { throw ClientFailure(errno: errno, to: action()) }
        _ = fcntl(number, F_SETFD, FD_CLOEXEC)
        self.number = number
    }

    convenience init(reading path: String) throws {
        try self.init(open(path, O_RDONLY), to: "read \(path)")
    }

    private init(standard number: Int32) { self.number = number }

    deinit { close(number) }

    /// Keeps later files from getting the number of a closed standard stream.
    static func fillStandardStreams() {
        for number: Int32 in 0...2 where fcntl(number, F_GETFD) < 0 {
            _ = open("/dev/null", O_RDWR)
        }
    }

    static func pipe() throws -> (reader: Descriptor, writer: Descriptor) {
        var ends: [Int32] = [-1, -1]
        _ = magpie_pipe(&ends)
        return try (Descriptor(ends[0], to: "make a pipe"), Descriptor(ends[1], to: "make a pipe"))
    }

    static func socketPair() throws -> (Descriptor, Descriptor) {
        var ends: [Int32] = [-1, -1]
        socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends)
        return try (
            Descriptor(ends[0], to: "make a socket"), Descriptor(ends[1], to: "make a socket")
        )
    }

    /// Gives one byte with the number of each of these signals that this process gets.
    static func catching(_ signals: [Int32]) throws -> Descriptor {
        try Descriptor(magpie_catch_signals(signals, signals.count), to: "catch signals")
    }

    /// Waits until some can be read or written, a signal comes, or the time is up; returns their numbers.
    static func ready(
        reading: [Descriptor], writing: [Descriptor] = [],
        until deadline: ContinuousClock.Instant? = nil
    ) -> Set<Int32> {
        var entries = reading.map { pollfd(fd: $0.number, events: Int16(POLLIN), revents: 0) }
        entries += writing.map { pollfd(fd: $0.number, events: Int16(POLLOUT), revents: 0) }
        let left = deadline.map {
            max(0, Int((ContinuousClock.now.duration(to: $0) / .milliseconds(1)).rounded(.up)))
        }
        _ = poll(&entries, nfds_t(entries.count), Int32(clamping: left ?? -1))
        return Set(entries.filter { $0.revents != 0 }.map(\.fd))
    }

    var isRegularFile: Bool {
        var status = stat()
        return fstat(number, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    func isSameFile(as other: Descriptor) -> Bool {
        var (own, theirs) = (stat(), stat())
        return fstat(number, &own) == 0 && fstat(other.number, &theirs) == 0
            && (own.st_dev, own.st_ino) == (theirs.st_dev, theirs.st_ino)
    }

    /// Waits for some bytes, or takes those at an offset; `nil` at the end.
    func read(atMost countMax: Int = partSizeBytes, at offset: Int? = nil) -> [UInt8]? {
        let bytes = [UInt8](unsafeUninitializedCapacity: countMax) { buffer, count in
            let start = buffer.baseAddress
            repeat {
                count =
                    offset.map { pread(number, start, countMax, $0) }
                    ?? Glibc.read(number, start, countMax)
            } while count < 0 && Output.isPassing(errno, on: number, for: POLLIN)
            count = max(count, 0)
        }
        return bytes.isEmpty ? nil : bytes
    }

    /// Waits for so many bytes, or for the end.
    func read(upTo count: Int) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count,
            let part = read(atMost: min(count - bytes.count, Self.partSizeBytes))
        {
            bytes += part
        }
        return bytes
    }

    /// Passes everything on, and then the end if the other is a socket.
    func copy(to other: Descriptor) {
        while let part = read(), Output.write(part, to: other.number) == nil {}
        shutdown(other.number, Int32(SHUT_WR))
    }
}

extension ClientFailure {
    /// A system call has failed.
    init(errno code: Int32, to action: String) {
        self.init("cannot \(action): \(String(cString: strerror(code)))")
    }
}
