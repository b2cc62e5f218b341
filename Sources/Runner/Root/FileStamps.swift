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
