import Foundation
import Glibc
import Model

/// The root file system of tasks without an image: the host's programs, and none of its secrets.
///
/// It is a skeleton with a copy of the public settings in `/etc`; `/usr` is mounted into it. A
/// skeleton never changes, because containers use it as their lower layer. When the host's settings
/// change, the next task gets a new skeleton, and the old one is deleted once it is unused.
final class HostRootfs: @unchecked Sendable {
    private struct Skeleton {
        let name: String
        let sources: FileStamps
    }

    private let directory: String
    private let host: String
    /// Held while a root file system is checked or built.
    private let building = NSLock()
    private var links: EtcLinks?
    private var current: Skeleton?
    private let lock = NSLock()
    /// The generated root directories that each container may be using.
    private var users: [ContainerID: [String]] = [:]

    private static let directories = [
        "dev", "etc", "home", "mnt", "opt", "proc", "root", "run", "srv", "sys", "tmp", "usr",
        "var", "var/tmp",
    ]

    /// The container path of the file that lists what was omitted from `/etc`, and why.
    static let omissionsPath = "/etc/magpie-omitted"

    /// Stores the generated root file systems in `directory`.
    ///
    /// `host` is a prefix for all host paths, used by tests.
    init(directory: String, host: String = "") throws(RunnerError) {
        self.directory = directory
        self.host = host
        try Files.makeDirectory(directory, mode: 0o755)
    }

    /// Returns the path of an up-to-date root file system, which is kept until `container` releases
    /// it.
    ///
    /// - Throws: `RunnerError` if the root file system must be rebuilt and cannot be written.
    func acquire(for container: ContainerID?) throws(RunnerError) -> String {
        building.lock()
        defer { building.unlock() }
        if links?.isCurrent != true {
            links = EtcLinks(host: host)
            current = nil
        }
        let valid = current.flatMap { $0.sources.areCurrent ? $0 : nil }
        let skeleton = if let valid { valid } else { try build(linked: links?.targets ?? []) }
        current = skeleton
        if let container { lock.withLock { users[container] = [skeleton.name] } }
        if valid == nil { removeUnused(except: skeleton.name) }
        return "\(directory)/\(skeleton.name)"
    }

    /// Keeps all generated root file systems for an adopted container, since it may be using any of
    /// them.
    func adopt(_ container: ContainerID) {
        let names = Files.names(in: directory)
        lock.withLock { users[container] = names }
    }

    /// Releases a container's hold on the generated root file systems; outdated ones are removed at
    /// the next rebuild.
    func release(_ container: ContainerID) {
        lock.withLock { users[container] = nil }
    }

    private func removeUnused(except kept: String) {
        let used = lock.withLock { Set(users.values.joined()) }
        for name in Files.names(in: directory) where name != kept && !used.contains(name) {
            Files.remove("\(directory)/\(name)")
        }
    }

    private func build(linked: [String]) throws(RunnerError) -> Skeleton {
        let name = ".\(String(UInt64.random(in: 0...(.max)), radix: 16))"
        let path = "\(directory)/\(name)"
        do {
            try makeDirectories(in: path)
            var copy = EtcCopy(host: host, destination: path)
            try copy.add(listed: EtcAllowlist.paths(on: host), linked: linked)
            // Write an empty `resolv.conf`, since some programs need the file even without a
            // network.
            let omissions = Array(copy.omissions.map { $0 + "\n" }.joined().utf8)
            for (file, content) in [("/etc/resolv.conf", []), (Self.omissionsPath, omissions)] {
                try Files.write(content, to: path + file)
                chmod(path + file, 0o644)
            }
            symlink("../proc/self/mounts", "\(path)/etc/mtab")
            return Skeleton(name: name, sources: copy.sources)
        } catch {
            Files.remove(path)
            throw error
        }
    }

    private func makeDirectories(in path: String) throws(RunnerError) {
        for name in HostRootfs.directories + HostSoftware(host: host).binds {
            try Files.makeDirectory("\(path)/\(name)", mode: 0o755)
        }
        for name in ["tmp", "var/tmp"] where chmod("\(path)/\(name)", 0o1777) != 0 {
            throw Files.failure("set the mode of", "\(path)/\(name)")
        }
        symlink("../run", "\(path)/var/run")
        for name in ["bin", "sbin", "lib", "lib32", "lib64", "libx32"]
        where Files.exists("\(host)/usr/\(name)") {
            guard symlink("usr/\(name)", "\(path)/\(name)") == 0 else {
                throw Files.failure("create", "\(path)/\(name)")
            }
        }
    }
}
