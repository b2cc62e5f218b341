import CShims
package import Glibc
package import Model

/// File operations by path, with errors that name the file.
package enum Files {
    /// The kernel's boot ID, used to detect a reboot, which may have lost unflushed writes.
    package static let bootID = text("/proc/sys/kernel/random/boot_id") ?? "unknown"

    /// Whether something is at a path.
    package static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    /// Whether a path is an executable file.
    package static func isExecutable(_ path: String) -> Bool {
        target(path)?.isFile == true && access(path, X_OK) == 0
    }

    /// Whether a path is a directory.
    package static func isDirectory(_ path: String) -> Bool { target(path)?.isDirectory == true }

    /// The `stat` of a path, following links.
    package static func target(_ path: String) -> stat? {
        Descriptor.workingDirectory.rawStatus(of: FileName(path), follows: true)
    }

    /// The `lstat` result for a path: a final symbolic link is not followed.
    package static func status(_ path: String) -> stat? {
        Descriptor.workingDirectory.rawStatus(of: FileName(path))
    }

    /// A file's inode number; 0 when it does not exist.
    package static func inode(_ path: String) -> UInt64 { UInt64(target(path)?.st_ino ?? 0) }

    /// The size of a file; `nil` when it is not there.
    package static func size(_ path: String) -> UInt64? { target(path).map { UInt64($0.st_size) } }

    /// The permission bits of `path`, following links.
    package static func permissions(_ path: String) -> UInt32? {
        target(path).map { $0.st_mode & 0o777 }
    }

    /// The UID that owns `path`; a symlink is not followed.
    package static func owner(ofEntry path: String) -> UInt32? { status(path)?.st_uid }

    /// The group of a file, or of a symlink itself.
    package static func group(ofEntry path: String) -> UInt32? { status(path)?.st_gid }

    /// A symbolic link's target; `nil` when the path is not a link.
    package static func linkTarget(_ path: String) -> String? {
        Descriptor.workingDirectory.linkTarget(of: FileName(path)).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    /// The path with all links resolved; the path itself when nothing is there.
    package static func realPath(_ path: String) -> String {
        guard let resolved = realpath(path, nil) else { return path }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    /// Makes a directory and those above it.
    package static func makeDirectory(_ path: String, mode: UInt32 = 0o700) throws(SystemError) {
        if isDirectory(path) { return }
        if let slash = path.lastIndex(of: "/"), slash != path.startIndex {
            try makeDirectory(String(path[..<slash]), mode: mode)
        }
        guard mkdir(path, mode) == 0 || errno == EEXIST else { throw failure("create", path) }
    }

    /// Reads a whole file of at most 16 MiB; `nil` when it can't be read.
    package static func read(_ path: String) -> [UInt8]? {
        Descriptor(path: path)?.read(limit: 16 << 20)
    }

    /// Reads a regular file as if `root` were the root directory, so links cannot escape it.
    ///
    /// - Returns: At most `limit` bytes; `nil` when there is no such file.
    package static func readInside(_ root: String, _ path: String, limit: Int) -> [UInt8]? {
        // Without `O_NONBLOCK`, opening a FIFO would block.
        let file = Descriptor(path: root, O_DIRECTORY)?.openInside(FileName(path), O_NONBLOCK)
        return file?.rawStatus?.isFile == true ? file?.read(limit: limit) : nil
    }

    /// Reads a small text file, without its trailing newline.
    package static func text(_ path: String) -> String? {
        guard let bytes = read(path) else { return nil }
        let text = String(decoding: bytes, as: UTF8.self)
        return text.last == "\n" ? String(text.dropLast()) : text
    }

    /// The number that a file holds.
    package static func number<Number: FixedWidthInteger>(_ path: String) -> Number? {
        text(path).flatMap { Number($0) }
    }

    /// Writes a whole text file.
    package static func write(text: String, to path: String) throws(SystemError) {
        try write(Array(text.utf8), to: path)
    }

    /// When a file was last written, by the machine's clock; `nil` when there is none.
    package static func written(_ path: String) -> WallTime? {
        let nanoseconds = status(path)?.modifiedNanoseconds ?? 0
        return nanoseconds == 0 ? nil : WallTime(milliseconds: nanoseconds / 1_000_000)
    }

    /// Writes a whole file.
    package static func write(_ bytes: [UInt8], to path: String) throws(SystemError) {
        let file = Descriptor(path: path, O_WRONLY | O_CREAT | O_TRUNC)
        guard file?.write(bytes) == true else { throw failure("write", path) }
    }

    /// Replaces a file atomically, by rename.
    package static func replace(_ path: String, with bytes: some Sequence<UInt8>)
        throws(SystemError)
    {
        let draft = path + ".new"
        try write(Array(bytes), to: draft)
        guard rename(draft, path) == 0 else { throw failure("rename", draft) }
    }

    /// Writes to an existing file, such as a kernel setting; returns 0 or the error number.
    @discardableResult
    package static func send(_ bytes: some Sequence<UInt8>, to path: String, flags: Int32 = 0)
        -> Int32
    {
        Descriptor(path: path, O_WRONLY | flags)?.write(bytes) == true ? 0 : errno
    }

    /// Listens on a Unix socket that every user may open, replacing any earlier one.
    ///
    /// It is created at `draft`, and renamed only once its mode is set.
    package static func listenForAll(at path: String, draft: String) throws(SystemError) -> Int32 {
        unlink(draft)
        guard let socket = Descriptor(magpie_listen(draft)), chmod(draft, 0o666) == 0,
            rename(draft, path) == 0
        else { throw failure("listen on", path) }
        return socket.release()
    }

    /// Makes a uniquely named directory with this prefix; on failure `nil`, with `errno` set.
    package static func makeUniqueDirectory(_ prefix: String) -> String? {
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
    package static func forEachEntry(in directory: String, _ body: (String, Int) -> Void) -> Int32 {
        Descriptor.workingDirectory.forEachEntry(in: FileName(directory)) { name, kind in
            body(String(decoding: name, as: UTF8.self), kind)
            return true
        }
    }

    /// Removes a file or tree, whatever its modes or depth; never follows links.
    package static func remove(_ path: String) { _ = remove(bytes: Array(path.utf8)) }

    /// Removes a file or tree, except the inodes that `isKept` selects and their parents.
    ///
    /// - Returns: 0, or the first error number; removal continues after an error.
    package static func remove(
        bytes path: [UInt8], unless isKept: (UInt64) -> Bool = { _ in false }
    ) -> Int32 {
        var failure: Int32 = 0
        var walk = TreeWalk(path)
        while let (name, status) = walk.next() {
            guard !isKept(UInt64(status.st_ino)) else { continue }
            let flags = status.isDirectory ? AT_REMOVEDIR : 0
            let result = unlinkat(walk.directory.number, FileName(name).text, flags)
            // `ENOTEMPTY` is expected for a directory that holds a kept file.
            if result != 0, errno != ENOENT, errno != ENOTEMPTY, failure == 0 { failure = errno }
        }
        return failure
    }

    /// Opens a path; the error message names `operation`.
    package static func open(
        _ path: String, _ flags: Int32 = O_RDONLY, to operation: String = "open"
    ) throws(SystemError) -> Descriptor {
        guard let file = Descriptor(path: path, flags) else { throw failure(operation, path) }
        return file
    }

    /// Makes an error from `errno`, with its operation and path.
    package static func failure(_ operation: String, _ path: String, errno code: Int32 = errno)
        -> SystemError
    {
        SystemError("could not \(operation) \(path): \(errorText(code))", code: code)
    }

    /// Splits a path at slash bytes; splitting by `Character` would miss a slash that is followed
    /// by a combining mark.
    package static func components(_ path: String) -> [String] {
        path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The path components of a link's target, with `.` and `..` resolved from `directory`.
    package static func components(ofLink target: String, in directory: [String]) -> [String] {
        var result = target.utf8.first == UInt8(ascii: "/") ? [] : directory
        for name in components(target) where name != "." {
            if name == ".." { _ = result.popLast() } else { result.append(name) }
        }
        return result
    }

    /// The absolute path with these components.
    package static func path(_ components: some Sequence<String>) -> String {
        "/" + components.joined(separator: "/")
    }
}
