import Glibc

/// Remembers the state of some files, to tell cheaply whether any of them has changed.
///
/// The change time of a directory covers the names and symbolic links in it.
struct FileStamps {
    private struct Stamp: Equatable {
        let inode: UInt64
        let size: Int
        let seconds: Int
        let nanoseconds: Int

        init?(_ path: String) {
            guard let status = Files.status(path) else { return nil }
            inode = UInt64(status.st_ino)
            size = status.st_size
            seconds = status.st_ctim.tv_sec
            nanoseconds = status.st_ctim.tv_nsec
        }
    }

    private var stamps: [(path: String, stamp: Stamp?)] = []

    /// Records a path, which need not exist; call this before the file is read.
    mutating func add(_ path: String) { stamps.append((path, Stamp(path))) }

    /// Whether all recorded paths are as they were.
    var areCurrent: Bool { stamps.allSatisfy { Stamp($0.path) == $0.stamp } }
}

extension Files {
    /// The status of a path, without following a link at its end.
    static func status(_ path: String) -> stat? {
        var status = stat()
        return lstat(path, &status) == 0 ? status : nil
    }

    /// The text of a symbolic link; `nil` when the path is none.
    static func linkTarget(_ path: String) -> String? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(PATH_MAX)) { buffer in
            guard let base = buffer.baseAddress else { return nil }
            let count = readlink(path, base, buffer.count)
            guard count > 0 else { return nil }
            return String(
                decoding: UnsafeRawBufferPointer(start: base, count: count), as: UTF8.self)
        }
    }

    /// The components of a path, split by bytes, since a combining mark would merge with a slash.
    static func components(_ path: String) -> [String] {
        path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The components of where a link in `directory` points, with `.` and `..` worked out.
    static func components(ofLink target: String, in directory: [String]) -> [String] {
        var result = target.utf8.first == UInt8(ascii: "/") ? [] : directory
        for name in components(target) where name != "." {
            if name == ".." { _ = result.popLast() } else { result.append(name) }
        }
        return result
    }

    /// The absolute path with these components.
    static func path(_ components: some Sequence<String>) -> String {
        "/" + components.joined(separator: "/")
    }
}
