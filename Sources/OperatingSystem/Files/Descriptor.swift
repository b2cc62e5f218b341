import CShims
package import Glibc

/// An open file, folder, pipe or socket, closed with its last reference.
///
/// On failure, operations return `nil` or `false` and set `errno`; callers word the error. It is
/// thread-safe, except for `close` and `release`.
package final class Descriptor: @unchecked Sendable {
    /// The raw file descriptor; negative once it is closed.
    package private(set) var number: Int32
    private let isOwned: Bool

    /// Standard input.
    package static let input = Descriptor(borrowing: 0)
    /// Standard output.
    package static let output = Descriptor(borrowing: 1)
    /// Standard error.
    package static let errors = Descriptor(borrowing: 2)
    /// How much is read at a time.
    package static let partSizeBytes = 64 << 10

    /// Owns the descriptor that a system call returned; `nil` if it is negative.
    package convenience init?(_ number: Int32) {
        guard number >= 0 else { return nil }
        self.init(owning: number)
    }

    /// Takes over a descriptor that is open.
    package init(owning number: Int32) { (self.number, isOwned) = (number, true) }

    /// Uses a descriptor that somebody else closes.
    package init(borrowing number: Int32) { (self.number, isOwned) = (number, false) }

    /// Opens a path with `O_CLOEXEC`; a newly created file gets mode 0600.
    package convenience init?(path: String, _ flags: Int32 = O_RDONLY) {
        self.init(Glibc.open(path, flags | O_CLOEXEC, 0o600))
    }

    /// Opens a pidfd, which becomes readable when the process exits.
    package convenience init?(process: Int32) { self.init(magpie_pidfd_open(process)) }

    deinit {
        let code = errno
        if isOwned, number >= 0 { Glibc.close(number) }
        errno = code
    }

    /// Makes a pipe that children do not inherit.
    package static func pipe() throws(SystemError) -> (reader: Descriptor, writer: Descriptor) {
        var ends: [Int32] = [-1, -1]
        _ = magpie_pipe(&ends)
        guard let reader = Descriptor(ends[0]), let writer = Descriptor(ends[1]) else {
            throw Files.failure("create", "a pipe")
        }
        return (reader, writer)
    }

    /// Closes the descriptor now; network file systems report a full disk only here.
    @discardableResult
    package func close() -> Bool { Glibc.close(release()) == 0 || errno == EINTR }

    /// Gives up ownership, and returns the raw descriptor.
    package func release() -> Int32 { exchange(&number, with: -1) }

    /// The result of `fstat`.
    package var rawStatus: stat? {
        var status = stat()
        return fstat(number, &status) == 0 ? status : nil
    }

    // MARK: Waiting

    /// Makes reads and writes fail with `EAGAIN` instead of blocking.
    package func setNonBlocking() {
        _ = fcntl(number, F_SETFL, fcntl(number, F_GETFL) | O_NONBLOCK)
    }

    /// Polls until a descriptor is ready, a signal arrives or time is up; returns the ready ones.
    package static func ready(
        reading: [Descriptor?], writing: [Descriptor?] = [],
        until deadline: ContinuousClock.Instant? = nil
    ) -> Set<Int32> {
        var entries = [(reading, POLLIN), (writing, POLLOUT)].flatMap { ends, event in
            ends.map { pollfd(fd: $0?.number ?? -1, events: Int16(event), revents: 0) }
        }
        let left = deadline.map { max(0, Int((($0 - .now) / .milliseconds(1)).rounded(.up))) }
        _ = poll(&entries, nfds_t(entries.count), Int32(clamping: left ?? -1))
        return Set(entries.filter { $0.revents != 0 }.map(\.fd))
    }

    /// Waits for input or EOF; polls once even if the deadline has passed.
    @discardableResult
    package func awaitInput(until deadline: ContinuousClock.Instant) -> Bool {
        while Self.ready(reading: [self], until: deadline).isEmpty {
            guard .now < deadline else { return false }
        }
        return true
    }

    /// Retries a read or write on `EINTR`; given an `event`, polls and retries on `EAGAIN` too.
    ///
    /// Another program that shares the stream, as over `ssh`, may have made it non-blocking.
    private func transfer(awaiting event: Int32?, _ call: () -> Int) -> Int? {
        while true {
            let count = call()
            if count >= 0 { return count }
            if errno == EAGAIN, let event {
                var entry = pollfd(fd: number, events: Int16(event), revents: 0)
                if poll(&entry, 1, -1) > 0 { continue }
            }
            guard errno == EINTR else { return nil }
        }
    }

    // MARK: Streams

    /// How many bytes wait in a pipe or a terminal.
    package var unreadCount: Int {
        var count: Int32 = 0
        return ioctl(number, UInt(FIONREAD), &count) == 0 ? Int(count) : 0
    }

    /// The next bytes of a file, pipe or socket, which stay unread; empty at the end.
    ///
    /// It does not wait, and fails with `EAGAIN` if no bytes have come yet.
    package func peek() -> [UInt8]? {
        var result = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: Self.partSizeBytes) { buffer, count in
            result = magpie_peek(number, buffer.baseAddress, Self.partSizeBytes)
            count = max(result, 0)
        }
        return result < 0 ? nil : bytes
    }

    /// Performs one read, and returns the byte count, which is 0 at EOF.
    package func readPart(
        into buffer: UnsafeMutableRawBufferPointer, at offset: Int? = nil, waits: Bool = true
    ) -> Int? {
        transfer(awaiting: waits ? POLLIN : nil) {
            offset.map { pread(number, buffer.baseAddress, buffer.count, $0) }
                ?? Glibc.read(number, buffer.baseAddress, buffer.count)
        }
    }

    /// Reads up to `countMax` bytes, at `offset` if given, waiting until some are available; `nil`
    /// at EOF or on an error.
    package func read(atMost countMax: Int = partSizeBytes, at offset: Int? = nil) -> [UInt8]? {
        let bytes = [UInt8](unsafeUninitializedCapacity: countMax) { buffer, count in
            count =
                readPart(into: .init(start: buffer.baseAddress, count: countMax), at: offset) ?? 0
        }
        return bytes.isEmpty ? nil : bytes
    }

    /// Reads up to a newline or EOF, and no further; `nil` on timeout or at the size limit.
    package func readLine(within limit: Duration, sizeBytesMax: Int = 1 << 20) -> [UInt8]? {
        let deadline = ContinuousClock.now + limit
        var line: [UInt8] = []
        while line.count < sizeBytesMax, .now < deadline, awaitInput(until: deadline) {
            guard let byte = read(atMost: 1)?.first, byte != UInt8(ascii: "\n") else { return line }
            line.append(byte)
        }
        return nil
    }

    /// Writes all bytes; with `waits`, blocks even on a non-blocking stream.
    package func write(_ bytes: some Sequence<UInt8>, waits: Bool = false) -> Bool {
        bytes.withContiguousStorageIfAvailable { buffer in
            var written = 0
            while written < buffer.count, let start = buffer.baseAddress {
                let count = transfer(awaiting: waits ? POLLOUT : nil) {
                    Glibc.write(number, start + written, buffer.count - written)
                }
                if count == 0 { errno = EIO }
                guard let count, count > 0 else { return false }
                written += count
            }
            return true
        } ?? write(Array(bytes), waits: waits)
    }

    // MARK: Files

    /// Fills the buffer; returns a smaller count only at the end of the file.
    package func read(into buffer: UnsafeMutableRawBufferPointer, at offset: Int? = nil) -> Int? {
        var filled = 0
        while filled < buffer.count {
            let rest = UnsafeMutableRawBufferPointer(rebasing: buffer[filled...])
            guard let count = readPart(into: rest, at: offset.map { $0 + filled }, waits: false)
            else { return nil }
            if count == 0 { break }
            filled += count
        }
        return filled
    }

    /// Reads `count` bytes, or fewer at the end of the file.
    package func read(count: Int, at offset: Int? = nil) -> [UInt8]? {
        var filled: Int?
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, size in
            filled = read(into: .init(start: buffer.baseAddress, count: count), at: offset)
            size = filled ?? 0
        }
        return filled == nil ? nil : bytes
    }

    /// Reads at most `limit` bytes from an offset; any offset past the end gives no bytes.
    package func read(offset: UInt64 = 0, limit: Int) -> [UInt8]? {
        // Offsets come from peers and clients; one that overflows is past the end of any file.
        guard let start = Int(exactly: offset), start <= Int.max - limit else { return [] }
        var bytes: [UInt8] = []
        while bytes.count < limit {
            // Start small: most files are one line from the kernel or the runtime.
            let wanted = min(bytes.isEmpty ? 512 : Self.partSizeBytes, limit - bytes.count)
            guard let part = read(count: wanted, at: start + bytes.count) else { return nil }
            bytes += part
            if part.count < wanted { break }
        }
        return bytes
    }
}
