import Glibc
import Model

/// A model of a task's planned root file system, in which symlinks resolve without escaping.
struct RootTree {
    /// Something that is mounted into the tree.
    struct Mount {
        /// The mount point, with all links resolved.
        let target: [String]
        /// The host's path; `nil` for an empty file system.
        let source: String?
        let isReadOnly: Bool
    }

    let path: String
    /// The user whose permissions apply to every file access; `nil` for the daemon's.
    let account: UnixAccount?
    /// The mounts, in the runtime's order: a later one hides an earlier one.
    private(set) var mounts: [Mount] = []
    /// The targets of symlinks that are yet to be created, by resolved path.
    private var links: [[String]: String] = [:]

    /// How many links a path may lead through, as in Linux.
    private static let linksMax = 40

    /// `ST_NOEXEC`, which Glibc does not expose to Swift.
    private static let noexecFlag: UInt = 8

    /// Makes a tree rooted at `path`; an empty path means the host's `/`.
    init(_ path: String, as account: UnixAccount? = nil) {
        self.account = account
        self.path = path.isEmpty ? "/" : path
    }

    /// A file's mode and ownership.
    struct Entry {
        var mode: UInt32
        var owner: UInt32
        var group: UInt32
        /// Whether the file is on a `noexec` mount.
        var isOnNoexecMount = false

        var isDirectory: Bool { mode & S_IFMT == S_IFDIR }
        var isFile: Bool { mode & S_IFMT == S_IFREG }

        /// Whether the user may execute the file, by its mode alone.
        func isExecutable(by user: ProcessUser) -> Bool {
            guard isFile, !isOnNoexecMount else { return false }
            if user.user == 0 { return mode & 0o111 != 0 }
            if user.user == owner { return mode & 0o100 != 0 }
            if user.group == group || user.otherGroups.contains(group) { return mode & 0o010 != 0 }
            return mode & 0o001 != 0
        }
    }

    /// Adds what the runtime will mount, so that lookups see what the task will see.
    mutating func mount(_ source: String?, at target: String, isReadOnly: Bool) {
        let resolved = resolve(target) ?? Files.components(target)
        mounts.append(Mount(target: resolved, source: source, isReadOnly: isReadOnly))
    }

    /// Records a symlink that will be created later, so that lookups already follow it.
    mutating func addLink(at resolved: [String], to target: String) { links[resolved] = target }

    /// Whether a symlink is planned at or below a resolved path.
    func hasLink(below resolved: [String]) -> Bool {
        links.keys.contains { $0.starts(with: resolved) }
    }

    /// Where the link at a resolved path points; `nil` if there is none.
    func linkTarget(at resolved: [String]) -> String? {
        if let target = links[resolved] { return target }
        guard let (base, rest) = place(of: resolved), !rest.isEmpty else { return nil }
        return HostPaths(account: account).linkTarget(base + Files.path(rest))
    }

    /// The mount that holds a resolved path; `nil` for the root.
    func holder(of resolved: [String]) -> Mount? {
        mounts.last { resolved.starts(with: $0.target) }
    }

    /// The components of a path after resolving all symlinks; the last components need not exist.
    ///
    /// - Returns: `nil` when the links form a loop.
    func resolve(_ path: String) -> [String]? {
        var resolved: [String] = []
        var pending = Array(Files.components(path).reversed())
        var links = 0
        while let name = pending.popLast() {
            if name == "." { continue }
            if name == ".." {
                _ = resolved.popLast()
                continue
            }
            guard let link = linkTarget(at: resolved + [name]) else {
                resolved.append(name)
                continue
            }
            links += 1
            guard links <= RootTree.linksMax else { return nil }
            if link.utf8.first == UInt8(ascii: "/") { resolved = [] }
            pending += Files.components(link).reversed()
        }
        return resolved
    }

    /// Stats a path, following links inside the tree; `nil` when nothing is there.
    func entry(_ path: String) -> Entry? {
        guard let (file, isMounted) = open(path, Descriptor.pathOnly) else { return nil }
        guard let status = file.rawStatus else { return nil }
        var system = statvfs()
        return Entry(
            mode: status.st_mode, owner: status.st_uid, group: status.st_gid,
            isOnNoexecMount: isMounted && fstatvfs(file.number, &system) == 0
                && system.f_flag & RootTree.noexecFlag != 0)
    }

    /// Reads a file from its beginning; `nil` when there is none, or it is no plain file.
    func read(_ path: String, limit: Int) -> [UInt8]? {
        // Read only regular files: opening a device can have side effects, and a pipe would block.
        entry(path)?.isFile == true ? open(path, O_NONBLOCK)?.file.read(limit: limit) : nil
    }

    /// Whether the tree's account may list and enter a directory.
    func canList(_ path: String) -> Bool { open(path + "/.", O_DIRECTORY) != nil }

    /// The host folder (a mount's source, or the root file system) that contains a container path,
    /// after resolving symlinks.
    func base(of path: String) -> String? { resolve(path).flatMap(place(of:))?.base }

    /// Splits a resolved container path into the host directory that backs it, and the path within
    /// that directory; `nil` under a mount without a host source, such as a tmpfs.
    private func place(of resolved: [String]) -> (base: String, rest: [String])? {
        guard let mount = holder(of: resolved) else { return (path, resolved) }
        return mount.source.map { ($0, Array(resolved.dropFirst(mount.target.count))) }
    }

    /// Opens a container path; the kernel keeps the lookup inside the mounted host folder, even if
    /// symlinks have changed meanwhile.
    private func open(_ wanted: String, _ flags: Int32) -> (file: Descriptor, isMounted: Bool)? {
        var (base, rest) = (path, wanted)
        if !mounts.isEmpty {
            guard let place = resolve(wanted).flatMap(place(of:)) else { return nil }
            (base, rest) = (place.base, Files.path(place.rest))
        }
        // Try as the daemon, then as the user: the node's folders need root; NFS needs the user.
        let host = HostPaths(account: account)
        func openBase(_ flags: Int32) -> Descriptor? {
            Descriptor(path: base, flags) ?? host.open(base, flags)
        }
        // A volume may be a single file.
        if base != path, rest == "/" { return openBase(flags | O_NOFOLLOW).map { ($0, true) } }
        return openBase(Descriptor.pathOnly | O_DIRECTORY).flatMap {
            host.open(rest, inside: $0, flags)
        }.map { ($0, base != path) }
    }

    /// Looks up `USER[:GROUP]` in the tree's passwd and group files; numeric IDs need no entry.
    func user(_ wanted: String) throws(RunnerError) -> ProcessUser {
        guard !wanted.isEmpty else {
            throw RunnerError("the user must not be empty; use USER or USER:GROUP")
        }
        do {
            return try UserLookup(root: path).find(wanted)
        } catch {
            throw RunnerError("cannot run as user \(wanted): \(error)")
        }
    }
}
