import CShims
import Glibc
import Model

/// The few file operations that the runner needs, with errors that name their subject.
package enum Files {
    /// Whether something is at a path.
    package static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    /// Whether a path is an executable file.
    static func isExecutable(_ path: String) -> Bool {
        isKind(path, S_IFREG) && access(path, X_OK) == 0
    }

    /// Whether a path is a directory.
    package static func isDirectory(_ path: String) -> Bool { isKind(path, S_IFDIR) }

    private static func isKind(_ path: String, _ kind: mode_t) -> Bool {
        (target(path)?.st_mode ?? 0) & S_IFMT == kind
    }

    /// The status of what a path leads to.
    static func target(_ path: String) -> stat? {
        var status = stat()
        return stat(path, &status) == 0 ? status : nil
    }

    /// The size of a file; `nil` when it is not there.
    package static func size(_ path: String) -> UInt64? { target(path).map { UInt64($0.st_size) } }

    /// The permission bits of what `path` leads to.
    package static func permissions(_ path: String) -> UInt32? {
        target(path).map { $0.st_mode & 0o777 }
    }

    /// The user who owns `path`, or the link itself if it is one.
    package static func owner(ofEntry path: String) -> UInt32? {
        var status = stat()
        return lstat(path, &status) == 0 ? status.st_uid : nil
    }

    /// The path with all links resolved; the path itself when nothing is there.
    package static func realPath(_ path: String) -> String {
        guard let resolved = realpath(path, nil) else { return path }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// Makes a directory and those above it.
    package static func makeDirectory(_ path: String, mode: UInt32 = 0o700) throws(RunnerError) {
        if isDirectory(path) { return }
        if let slash = path.lastIndex(of: "/"), slash != path.startIndex {
            try makeDirectory(String(path[..<slash]), mode: mode)
        }
        guard mkdir(path, mode) == 0 || errno == EEXIST else { throw failure("create", path) }
    }

    /// Reads a whole file of at most 16 MiB; `nil` when it can't be read.
    package static func read(_ path: String) -> [UInt8]? {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        return read(from: descriptor, offset: 0, limit: 16 << 20)
    }

    /// Reads a small text file without its last line's end.
    package static func text(_ path: String) -> String? {
        guard let bytes = read(path) else { return nil }
        let text = String(decoding: bytes, as: UTF8.self)
        return text.last == "\n" ? String(text.dropLast()) : text
    }

    /// The number that a file holds.
    static func number<Number: FixedWidthInteger>(_ path: String) -> Number? {
        text(path).flatMap { Number($0) }
    }

    static func write(text: String, to path: String) throws(RunnerError) {
        try write(Array(text.utf8), to: path)
    }

    /// When a file was last written, by the machine's clock; `nil` when there is none.
    static func written(_ path: String) -> WallTime? {
        let nanoseconds = magpie_changed(path)
        return nanoseconds == 0 ? nil : WallTime(milliseconds: nanoseconds / 1_000_000)
    }

    /// Reads from an offset on, at most `limit` bytes; none behind the end, however far behind.
    static func read(from descriptor: Int32, offset: UInt64, limit: Int) -> [UInt8]? {
        // Peers and clients name offsets: no file reaches where the kernel can't count.
        guard let start = off_t(exactly: offset), start <= off_t.max - off_t(limit) else {
            return []
        }
        var bytes: [UInt8] = []
        // Most files are a line of the kernel's or the runtime's.
        var buffer = [UInt8](repeating: 0, count: min(limit, 512))
        while bytes.count < limit {
            let wanted = min(buffer.count, limit - bytes.count)
            let count = pread(descriptor, &buffer, wanted, start + off_t(bytes.count))
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { return nil }
            if count == 0 { break }
            bytes += buffer[..<count]
            if count == buffer.count, count < 64 << 10 {
                buffer = [UInt8](repeating: 0, count: 64 << 10)
            }
        }
        return bytes
    }

    /// Writes a whole file.
    static func write(_ bytes: [UInt8], to path: String) throws(RunnerError) {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure("write", path) }
        defer { close(descriptor) }
        try write(bytes, to: descriptor, named: path)
    }

    /// Writes all bytes to an open file.
    static func write(
        _ bytes: [UInt8], to descriptor: Int32, named path: String
    ) throws(RunnerError) {
        guard bytes.withUnsafeBytes({ write($0, into: descriptor) }) else {
            throw failure("write", path)
        }
    }

    /// Returns whether all was written; `errno` says why not.
    static func write(_ bytes: UnsafeRawBufferPointer, into descriptor: Int32) -> Bool {
        var written = 0
        while written < bytes.count {
            let count = Glibc.write(
                descriptor, bytes.baseAddress?.advanced(by: written), bytes.count - written)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return false }
            written += count
        }
        return true
    }

    /// Writes a whole file in one step: nobody finds half of it.
    static func replace(_ path: String, with bytes: some Sequence<UInt8>) throws(RunnerError) {
        let draft = path + ".new"
        try write(Array(bytes), to: draft)
        guard rename(draft, path) == 0 else { throw failure("rename", draft) }
    }

    /// Writes to a file that is there, such as one of the kernel's; returns 0 or the error number.
    @discardableResult
    static func send(_ bytes: some Sequence<UInt8>, to path: String, flags: Int32 = 0) -> Int32 {
        let descriptor = open(path, O_WRONLY | O_CLOEXEC | flags)
        guard descriptor >= 0 else { return errno }
        defer { close(descriptor) }
        return Array(bytes).withUnsafeBytes { write($0, into: descriptor) ? 0 : errno }
    }

    /// Makes a directory whose name begins like this; `errno` says why there is none.
    static func makeUniqueDirectory(_ prefix: String) -> String? {
        var template = Array("\(prefix)XXXXXX".utf8CString)
        return template.withUnsafeMutableBufferPointer {
            $0.baseAddress.flatMap { mkdtemp($0) }.map { String(cString: $0) }
        }
    }

    /// The names in a directory, sorted; none when it can't be read.
    package static func names(in directory: String) -> [String] {
        var names: [String] = []
        _ = forEachEntry(in: directory) { name, _ in names.append(name) }
        return names.sorted()
    }

    /// Visits the names in a directory, each with its `d_type`; returns 0 or the error number.
    static func forEachEntry(in directory: String, _ body: (String, Int) -> Void) -> Int32 {
        guard let handle = opendir(directory) else { return errno }
        defer { closedir(handle) }
        while true {
            errno = 0
            guard let entry = readdir(handle) else { return errno }
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if name != ".", name != ".." { body(name, Int(entry.pointee.d_type)) }
        }
    }

    /// Removes a file or a whole directory, whatever tasks have left in it; never follows links.
    package static func remove(_ path: String) { try? Tree.remove(Array(path.utf8)) }

    static func failure(_ operation: String, _ path: String) -> RunnerError {
        RunnerError("could not \(operation) \(path): \(String(cString: strerror(errno)))")
    }
}
