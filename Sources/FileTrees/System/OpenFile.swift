import Glibc

/// A name or path as system calls take it.
struct FileName {
    /// Ends with a NUL byte.
    let text: [CChar]

    init(_ bytes: some Collection<UInt8>) {
        var text: [CChar] = []
        text.reserveCapacity(bytes.count + 1)
        for byte in bytes { text.append(CChar(truncatingIfNeeded: byte)) }
        text.append(0)
        self.text = text
    }

    init(_ path: String) {
        self.init(path.utf8)
    }

    /// A name for a file that is not complete yet.
    static func temporary() -> FileName {
        FileName(".magpie-\(String(UInt64.random(in: 0 ... .max), radix: 36)).tmp")
    }
}

/// A descriptor of a file or folder, closed with its last reference.
///
/// Its operations return `nil` or `false` and leave the cause in `errno`; callers know the path.
final class OpenFile {
    private(set) var descriptor: Int32

    /// Stands for the working directory, against which paths are resolved.
    static var workingDirectory: OpenFile { OpenFile(AT_FDCWD) }

    private init(_ descriptor: Int32) {
        self.descriptor = descriptor
    }

    deinit {
        let number = errno
        if descriptor >= 0 { Glibc.close(descriptor) }
        errno = number
    }

    // MARK: Folders

    /// Opens for reading; never blocks, even if a FIFO has taken the name.
    func openFile(_ name: FileName, follows: Bool = false) -> OpenFile? {
        open(name, O_RDONLY | O_NONBLOCK | O_NOCTTY | (follows ? 0 : O_NOFOLLOW))
    }

    func openFolder(_ name: FileName, follows: Bool = false) -> OpenFile? {
        open(name, O_RDONLY | O_DIRECTORY | (follows ? 0 : O_NOFOLLOW))
    }

    /// Opens a folder only to look up names in it, which takes no right to read it.
    func enterFolder(_ name: FileName) -> OpenFile? {
        let pathOnly: Int32 = 0o10_000_000  // O_PATH
        return open(name, pathOnly | O_DIRECTORY | O_NOFOLLOW)
    }

    /// Creates a file, by default a private one; fails if anything has the name, even a link.
    func createFile(_ name: FileName, mode: mode_t = 0o600) -> OpenFile? {
        open(name, O_RDWR | O_CREAT | O_EXCL, mode: mode)
    }

    /// Opens a file that several processes add to; it is created as a private one if it is missing.
    func openToAppend(_ name: FileName) -> OpenFile? {
        open(name, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NONBLOCK, mode: 0o600)
    }

    func rawStatus(of name: FileName, follows: Bool = false) -> stat? {
        var status = stat()
        let flags = follows ? 0 : AT_SYMLINK_NOFOLLOW
        return fstatat(descriptor, name.text, &status, flags) == 0 ? status : nil
    }

    func status(of name: FileName, follows: Bool = false) -> FileStatus? {
        rawStatus(of: name, follows: follows).map { FileStatus($0) }
    }

    func linkTarget(of name: FileName) -> [UInt8]? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: TreeLimits.pathSizeBytesMax) {
            guard let start = $0.baseAddress else { return nil }
            let count = readlinkat(descriptor, name.text, start, $0.count)
            return count > 0 ? Array(UnsafeRawBufferPointer(start: start, count: count)) : nil
        }
    }

    func remove(_ name: FileName) {
        unlinkat(descriptor, name.text, 0)
    }

    // MARK: Files

    var status: FileStatus? {
        var status = stat()
        return fstat(descriptor, &status) == 0 ? FileStatus(status) : nil
    }

    /// Fills the buffer; returns a smaller count only at the end of the file.
    func read(into buffer: UnsafeMutableRawBufferPointer) -> Int? {
        var filled = 0
        while filled < buffer.count, let start = buffer.baseAddress {
            let count = Glibc.read(descriptor, start + filled, buffer.count - filled)
            if count == 0 { break }
            guard count > 0 || errno == EINTR else { return nil }
            filled += max(count, 0)
        }
        return filled
    }

    func read(count: Int) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: count)
        guard let filled = bytes.withUnsafeMutableBytes({ read(into: $0) }) else { return nil }
        bytes.removeLast(count - filled)
        return bytes
    }

    /// Compares the rest of two files, of about this size.
    func hasSameContent(as other: OpenFile, sizeBytes: UInt64) -> Bool {
        let count = Int(min(sizeBytes + 1, 256 << 10))
        while let ours = read(count: count), let theirs = other.read(count: count) {
            guard ours.count == theirs.count, memcmp(ours, theirs, ours.count) == 0 else { break }
            if ours.count < count { return true }
        }
        return false
    }

    func write(_ bytes: ArraySlice<UInt8>) -> Bool {
        bytes.withUnsafeBytes { buffer in
            var written = 0
            while written < buffer.count, let start = buffer.baseAddress {
                let count = Glibc.write(descriptor, start + written, buffer.count - written)
                guard count >= 0 || errno == EINTR else { return false }
                written += max(count, 0)
            }
            return true
        }
    }

    /// Appends to a file of this size, and leaves holes where whole blocks are zero.
    func writeSparsely(_ bytes: ArraySlice<UInt8>, at sizeBytes: UInt64) -> Bool {
        let blockSizeBytes = 4_096
        guard bytes.count >= blockSizeBytes else { return write(bytes) }
        var (written, start) = (bytes.startIndex, bytes.startIndex)
        var end = start + blockSizeBytes - Int(sizeBytes % UInt64(blockSizeBytes))
        var isInHole = false
        func offset(_ index: Int) -> off_t { off_t(sizeBytes) + index - bytes.startIndex }
        while start < bytes.endIndex {
            let isZero = bytes[start..<end].withUnsafeBytes { block in
                guard let first = block.baseAddress, block[0] == 0 else { return false }
                return memcmp(first, first + 1, block.count - 1) == 0
            }
            if isZero, !isInHole, !write(bytes[written..<start]) { return false }
            if !isZero, isInHole, lseek(descriptor, offset(start), SEEK_SET) < 0 { return false }
            if isZero { written = end }
            isInHole = isZero
            (start, end) = (end, min(end + blockSizeBytes, bytes.endIndex))
        }
        guard isInHole else { return write(bytes[written...]) }
        return ftruncate(descriptor, offset(end)) == 0 && lseek(descriptor, 0, SEEK_END) >= 0
    }

    /// Sets owner, mode and mtime.
    func setAttributes(of entry: TreeEntry, owner: FileOwner? = nil) -> Bool {
        if let owner, fchown(descriptor, owner.user, owner.group) != 0 { return false }
        return fchmod(descriptor, entry.mode) == 0
            && futimens(descriptor, FileClock.times(modified: entry.modifiedNanoseconds)) == 0
    }

    /// Closes a written file; network file systems report a full disk only here.
    func close() -> Bool {
        defer { descriptor = -1 }
        return Glibc.close(descriptor) == 0 || errno == EINTR
    }

    private func open(_ name: FileName, _ flags: Int32, mode: mode_t = 0) -> OpenFile? {
        let opened = openat(descriptor, name.text, flags | O_CLOEXEC, mode)
        return opened >= 0 ? OpenFile(opened) : nil
    }
}
