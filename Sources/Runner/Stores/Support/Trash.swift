import Glibc

/// A directory for files and trees that await deletion.
///
/// Deleting a large tree takes minutes, while a rename is instant. Callers empty the trash
/// afterwards, on a thread that may block. The next process removes whatever is left.
package struct Trash: Sendable {
    /// The trash directory, created on first use; must be on the same file system as its items.
    let directory: String

    /// Uses `directory`, which need not exist yet.
    package init(directory: String) { self.directory = directory }

    /// Whether there is nothing to remove.
    package var isEmpty: Bool { Files.names(in: directory).isEmpty }

    /// Moves a file or a tree to the trash, if it exists.
    ///
    /// - Throws: When the move fails, as on a full disk; the item then stays in place.
    package func take(_ path: String) throws(ImageError) {
        guard Files.exists(path) else { return }
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST else {
            throw .system("create", directory)
        }
        let name = String(UInt64.random(in: 0 ... .max), radix: 16)
        guard rename(path, "\(directory)/\(name)") == 0 else { throw .system("remove", path) }
    }

    /// Moves a file or a tree to the trash, or deletes it at once if that fails.
    ///
    /// - Throws: When it is still there.
    func clear(_ path: String) throws(ImageError) {
        do {
            try take(path)
        } catch {
            try Tree.remove(Array(path.utf8))
        }
    }

    /// Deletes the trash's contents, ignoring errors; blocks the thread.
    package func empty() {
        for name in Files.names(in: directory) { Files.remove("\(directory)/\(name)") }
    }
}
