import Glibc

/// Trees that nobody needs any more, out of everybody's way until they are removed.
///
/// Disks take minutes over large trees, and no time over a rename. Whoever throws something away has the
/// trash emptied afterwards, on a thread that may block; what is left when the process ends, the next
/// one removes.
package struct Trash: Sendable {
    /// On the file system of what comes into it; made with the first thing that does.
    let directory: String

    /// Uses a directory that need not be there.
    package init(directory: String) { self.directory = directory }

    /// Whether there is nothing to remove.
    package var isEmpty: Bool { Files.names(in: directory).isEmpty }

    /// Moves a file or a tree away, if it is there.
    ///
    /// - Throws: When it can't be moved, as on a disk that has no room for a name; it is where it was.
    package func take(_ path: String) throws(ImageError) {
        guard Files.exists(path) else { return }
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST else {
            throw .system("create", directory)
        }
        let name = String(UInt64.random(in: 0 ... .max), radix: 16)
        guard rename(path, "\(directory)/\(name)") == 0 else { throw .system("remove", path) }
    }

    /// Moves a file or a tree away; what can't be moved is removed at once.
    ///
    /// - Throws: When it is still there.
    func clear(_ path: String) throws(ImageError) {
        do {
            try take(path)
        } catch {
            try Tree.remove(Array(path.utf8))
        }
    }

    /// Removes all that is in it and can be removed; blocks.
    package func empty() {
        for name in Files.names(in: directory) { Files.remove("\(directory)/\(name)") }
    }
}
