import Glibc

extension FileName {
    /// A name for a file that is not complete yet.
    static func temporary() -> FileName {
        FileName(".magpie-\(String(UInt64.random(in: 0 ... .max), radix: 36)).tmp")
    }
}

/// File and folder operations for packing and unpacking.
extension Descriptor {
    // MARK: Folders

    /// Opens a file for reading; never blocks, even on a FIFO.
    func openFile(_ name: FileName, follows: Bool = false) -> Descriptor? {
        open(name, O_RDONLY | O_NONBLOCK | O_NOCTTY | (follows ? 0 : O_NOFOLLOW))
    }

    /// Opens a folder only for lookups, which needs no read permission.
    func enterFolder(_ name: FileName) -> Descriptor? {
        open(name, Self.pathOnly | O_DIRECTORY | O_NOFOLLOW)
    }

    /// Opens a file that several processes append to; creates it with mode 0600.
    func openToAppend(_ name: FileName) -> Descriptor? {
        open(name, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_NONBLOCK, mode: 0o600)
    }

    func status(of name: FileName, follows: Bool = false) -> FileStatus? {
        rawStatus(of: name, follows: follows).map { FileStatus($0) }
    }

    func remove(_ name: FileName) {
        unlinkat(number, name.text, 0)
    }

    // MARK: Files

    var status: FileStatus? { rawStatus.map { FileStatus($0) } }

    /// Compares two files from their current offsets; `sizeBytes` sizes the buffer.
    func hasSameContent(as other: Descriptor, sizeBytes: UInt64) -> Bool {
        let count = Int(min(sizeBytes + 1, 256 << 10))
        while let ours = read(count: count), let theirs = other.read(count: count) {
            guard ours.count == theirs.count, memcmp(ours, theirs, ours.count) == 0 else { break }
            if ours.count < count { return true }
        }
        return false
    }

    /// Whether a file has these bytes at an offset.
    func holds(_ bytes: ArraySlice<UInt8>, at offset: UInt64) -> Bool {
        guard let own = read(count: bytes.count, at: Int(offset)), own.count == bytes.count else {
            return false
        }
        return bytes.withUnsafeBytes { $0.baseAddress.map { memcmp($0, own, own.count) } ?? 0 } == 0
    }

    /// Appends to a file whose size is `sizeBytes`, leaving holes for all-zero blocks.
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
            if !isZero, isInHole, lseek(number, offset(start), SEEK_SET) < 0 { return false }
            if isZero { written = end }
            isInHole = isZero
            (start, end) = (end, min(end + blockSizeBytes, bytes.endIndex))
        }
        guard isInHole else { return write(bytes[written...]) }
        return ftruncate(number, offset(end)) == 0 && lseek(number, 0, SEEK_END) >= 0
    }

    /// Sets owner, mode and mtime.
    func setAttributes(of entry: TreeEntry, owner: FileOwner? = nil) -> Bool {
        if let owner, fchown(number, owner.user, owner.group) != 0 { return false }
        return fchmod(number, entry.mode) == 0
            && futimens(number, FileClock.times(modified: entry.modifiedNanoseconds)) == 0
    }

}
