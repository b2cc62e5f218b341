import CShims
package import Glibc

/// An open file, folder, pipe or socket, closed with its last reference.
///
/// Its operations return `nil` or `false` and leave the cause in `errno`; callers know the subject.
/// Threads may share one, except to `close` or `release` it.
package final class Descriptor: @unchecked Sendable {
    /// What system calls take; negative once it is closed.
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

    /// Takes over the result of a system call.
    package convenience init?(_ number: Int32) {
        guard number >= 0 else { return nil }
        self.init(owning: number)
    }

    /// Takes over a descriptor that is open.
    package init(owning number: Int32) { (self.number, isOwned) = (number, true) }

    /// Uses a descriptor that somebody else closes.
    package init(borrowing number: Int32) { (self.number, isOwned) = (number, false) }

    /// Opens a path, for this process alone; a file that `flags` create is private.
    package convenience init?(path: String, _ flags: Int32 = O_RDONLY) {
        self.init(Glibc.open(path, flags | O_CLOEXEC, 0o600))
    }

    /// Watches any process: it becomes readable when that ends.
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

    /// Closes it now; network file systems report a full disk only here.
    @discardableResult
    package func close() -> Bool { Glibc.close(release()) == 0 || errno == EINTR }

    /// Hands the number over to a new owner.
    package func release() -> Int32 { exchange(&number, with: -1) }

    /// What `fstat` says.
    package var rawStatus: stat? {
        var status = stat()
        return fstat(number, &status) == 0 ? status : nil
    }

    // MARK: Waiting

    /// Has reads and writes fail with `EAGAIN` where they would wait.
    package func setNonBlocking() {
        _ = fcntl(number, F_SETFL, fcntl(number, F_GETFL) | O_NONBLOCK)
    }

    /// Waits until some can be read or written, a signal comes, or the time is up; returns their numbers.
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

    /// Waits for something to read, or for the end; looks once even if the time is up.
    @discardableResult
    package func awaitInput(until deadline: ContinuousClock.Instant) -> Bool {
        while Self.ready(reading: [self], until: deadline).isEmpty {
            guard .now < deadline else { return false }
        }
        return true
    }

    /// Repeats a read or write that a signal interrupts; with an `event` to wait for, also one that
    /// would block.
    ///
    /// A stream never blocks when some other program that shares it, such as the one at the other
    /// end of an `ssh`, has set it so.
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

    /// Reads once, and returns the count, which is 0 at the end.
    package func readPart(
        into buffer: UnsafeMutableRawBufferPointer, at offset: Int? = nil, waits: Bool = true
    ) -> Int? {
        transfer(awaiting: waits ? POLLIN : nil) {
            offset.map { pread(number, buffer.baseAddress, buffer.count, $0) }
                ?? Glibc.read(number, buffer.baseAddress, buffer.count)
        }
    }

    /// Waits for some bytes, or takes those at an offset; `nil` at the end.
    package func read(atMost countMax: Int = partSizeBytes, at offset: Int? = nil) -> [UInt8]? {
        let bytes = [UInt8](unsafeUninitializedCapacity: countMax) { buffer, count in
            count =
                readPart(into: .init(start: buffer.baseAddress, count: countMax), at: offset) ?? 0
        }
        return bytes.isEmpty ? nil : bytes
    }

    /// Waits for a line or the end, and reads nothing after it; `nil` if time or room is up first.
    package func readLine(within limit: Duration, sizeBytesMax: Int = 1 << 20) -> [UInt8]? {
        let deadline = ContinuousClock.now + limit
        var line: [UInt8] = []
        while line.count < sizeBytesMax, .now < deadline, awaitInput(until: deadline) {
            guard let byte = read(atMost: 1)?.first, byte != UInt8(ascii: "\n") else { return line }
            line.append(byte)
        }
        return nil
    }

    /// Writes all bytes; with `waits`, also to a stream that is set not to block.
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

    /// Reads from an offset on, at most `limit` bytes; none behind the end, however far behind.
    package func read(offset: UInt64 = 0, limit: Int) -> [UInt8]? {
        // Peers and clients name offsets: no file reaches where the kernel can't count.
        guard let start = Int(exactly: offset), start <= Int.max - limit else { return [] }
        var bytes: [UInt8] = []
        while bytes.count < limit {
            // Most files are a line of the kernel's or the runtime's.
            let wanted = min(bytes.isEmpty ? 512 : Self.partSizeBytes, limit - bytes.count)
            guard let part = read(count: wanted, at: start + bytes.count) else { return nil }
            bytes += part
            if part.count < wanted { break }
        }
        return bytes
    }
}
