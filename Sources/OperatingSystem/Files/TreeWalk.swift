package import Glibc

/// Goes through a tree of files, each directory after all that is in it.
///
/// Each step names one thing in the directory that is open: no name is too strange for that, and no
/// tree too deep. Links are never followed.
package struct TreeWalk: ~Copyable {
    /// One thing in `directory`, which may be removed now.
    package typealias Step = (name: [UInt8], status: stat)

    private struct Level {
        /// The directory itself; `nil` for where the walk begins.
        let status: stat?
        /// How it is called in the one above.
        let name: [UInt8]
        /// What is still to be looked at.
        var left: [[UInt8]]
    }

    /// The directory in which the last step's name stands.
    private(set) var directory = Descriptor.workingDirectory
    private var levels: [Level]
    private let opensDirectories: Bool

    /// A walk that ends with what is at `path`; with `opensDirectories` it changes the mode of shut ones.
    package init(_ path: [UInt8], opensDirectories: Bool = true) {
        self.opensDirectories = opensDirectories
        levels = [Level(status: nil, name: [], left: [path])]
    }

    /// The next thing; `nil` when all was seen, or the tree is moved about meanwhile.
    package mutating func next() -> Step? {
        while !levels.isEmpty {
            guard let name = levels[levels.count - 1].left.popLast() else { return leave() }
            guard let status = directory.rawStatus(of: FileName(name)) else { continue }
            guard status.isDirectory, enter(name, status) else { return (name, status) }
        }
        return nil
    }

    private mutating func enter(_ name: [UInt8], _ status: stat) -> Bool {
        if opensDirectories, status.st_mode & 0o700 != 0o700 {
            fchmodat(directory.number, FileName(name).text, 0o700, 0)
        }
        guard let inner = directory.openFolder(FileName(name)) else { return false }
        directory = inner
        levels.append(Level(status: status, name: name, left: inner.names))
        return true
    }

    /// Goes up again, to where the directory's own name stands.
    private mutating func leave() -> Step? {
        guard let level = levels.popLast(), let status = level.status, let above = levels.last
        else { return nil }
        let outer = above.status == nil ? .workingDirectory : directory.openFolder(FileName(".."))
        // Whoever moved the directory elsewhere must not have that place walked through.
        guard let outer, above.status?.isSameFile(as: outer.rawStatus) != false else {
            levels = []
            return nil
        }
        directory = outer
        return (level.name, status)
    }
}
