import Glibc

/// Directory trees that strangers filled: names are bytes, and links are never followed.
enum Tree {
    /// Removes a file or a tree.
    ///
    /// - Parameters:
    ///   - path: Where it is.
    ///   - isKept: Told the inode of each thing; what is kept stays, with the directories above it.
    /// - Throws: The first failure; the rest is removed all the same.
    static func remove(
        _ path: [UInt8], unless isKept: (UInt64) -> Bool = { _ in false }
    ) throws(ImageError) {
        var failure: ImageError?
        var walk = TreeWalk(path)
        while let step = walk.next() {
            guard !isKept(step.inode) else { continue }
            let flags = step.isDirectory ? AT_REMOVEDIR : 0
            let result = withPath(step.name) { unlinkat(walk.directory, $0, flags) }
            // What keeps a directory is something that is kept itself.
            guard result != 0, errno != ENOENT, errno != ENOTEMPTY, failure == nil else { continue }
            failure = .system("remove", String(decoding: path, as: UTF8.self))
        }
        if let failure { throw failure }
    }

    /// The names in a directory, as bytes; its path begins at `place`.
    static func names(in path: [UInt8], from place: Int32 = AT_FDCWD) -> [[UInt8]] {
        let flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC
        let directory = withPath(path) { openat(place, $0, flags) }
        guard directory >= 0 else { return [] }
        guard let handle = fdopendir(directory) else {
            close(directory)
            return []
        }
        defer { closedir(handle) }
        var names: [[UInt8]] = []
        while let entry = readdir(handle) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: UInt8.self, capacity: 256) { start in
                    Array(UnsafeBufferPointer(start: start, count: 256).prefix { $0 != 0 })
                }
            }
            if name != [0x2E], name != [0x2E, 0x2E] { names.append(name) }
        }
        return names
    }

    /// Calls C with a path.
    static func withPath<Value>(_ path: [UInt8], _ body: (UnsafePointer<CChar>) -> Value) -> Value {
        (path + [0]).withUnsafeBufferPointer { buffer in
            buffer.withMemoryRebound(to: CChar.self) { pointer in
                guard let base = pointer.baseAddress else { fatalError("an array has an address") }
                return body(base)
            }
        }
    }
}
