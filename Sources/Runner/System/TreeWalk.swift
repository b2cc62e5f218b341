import Glibc

/// Goes through a tree of files, each directory after all that is in it.
///
/// Each step names one thing in the directory that is open: no name is too strange for that, and no
/// tree too deep. Links are never followed.
struct TreeWalk: ~Copyable {
    /// One thing in `directory`, which may be removed now.
    struct Step {
        let name: [UInt8]
        let status: stat

        var inode: UInt64 { UInt64(status.st_ino) }
        var isDirectory: Bool { status.st_mode & S_IFMT == S_IFDIR }
    }

    private struct Level {
        /// The directory itself; `nil` for where the walk begins.
        let status: stat?
        /// How it is called in the one above.
        let name: [UInt8]
        /// What is still to be looked at.
        var left: [[UInt8]]
    }

    /// The directory in which the last step's name stands.
    private(set) var directory: Int32 = AT_FDCWD
    private var levels: [Level]
    private let opensDirectories: Bool

    /// A walk that ends with what is at `path`; with `opensDirectories` it changes the mode of shut ones.
    init(_ path: [UInt8], opensDirectories: Bool = true) {
        self.opensDirectories = opensDirectories
        levels = [Level(status: nil, name: [], left: [path])]
    }

    deinit {
        if directory >= 0 { close(directory) }
    }

    /// The next thing; `nil` when all was seen, or the tree is moved about meanwhile.
    mutating func next() -> Step? {
        while !levels.isEmpty {
            guard let name = levels[levels.count - 1].left.popLast() else { return leave() }
            var status = stat()
            let found = Tree.withPath(name) {
                fstatat(directory, $0, &status, AT_SYMLINK_NOFOLLOW)
            }
            guard found == 0 else { continue }
            let step = Step(name: name, status: status)
            guard step.isDirectory, enter(name, status) else { return step }
        }
        return nil
    }

    private mutating func enter(_ name: [UInt8], _ status: stat) -> Bool {
        if opensDirectories, status.st_mode & 0o700 != 0o700 {
            _ = Tree.withPath(name) { fchmodat(directory, $0, 0o700, 0) }
        }
        let flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC
        let inner = Tree.withPath(name) { openat(directory, $0, flags) }
        guard inner >= 0 else { return false }
        move(to: inner)
        levels.append(Level(status: status, name: name, left: Tree.names(in: [0x2E], from: inner)))
        return true
    }

    /// Goes up again, to where the directory's own name stands.
    private mutating func leave() -> Step? {
        guard let level = levels.popLast(), let status = level.status, let above = levels.last
        else { return nil }
        if let known = above.status {
            let outer = openat(directory, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            move(to: outer)
            var found = stat()
            // Whoever moved the directory elsewhere must not have that place walked through.
            guard fstat(outer, &found) == 0, found.st_ino == known.st_ino,
                found.st_dev == known.st_dev
            else {
                levels = []
                return nil
            }
        } else {
            move(to: AT_FDCWD)
        }
        return Step(name: level.name, status: status)
    }

    private mutating func move(to next: Int32) {
        if directory >= 0 { close(directory) }
        directory = next
    }
}
