import OperatingSystem
import Foundation
import Glibc
import Model
import NodeIO
import Secrets

/// A node's data directory: made on demand, used by one daemon at a time.
struct DataDirectory: ~Copyable {
    let path: String
    /// Cleans up after a failed first start; `nil` if the directory was not empty.
    let fresh: FreshDirectory?
    private let lock: Descriptor

    /// Opens the directory and locks it against other daemons.
    init(_ path: String) throws {
        guard DataDirectory.socket(in: path).utf8.count < LocalAPI.socketPathSizeBytesMax else {
            throw StartFailure(
                "--data-dir \(path): the path is too long for the socket in it (a socket path "
                    + "has at most \(LocalAPI.socketPathSizeBytesMax - 1) bytes); choose a "
                    + "shorter one")
        }
        let made = try DataDirectory.make(path)
        let lock = try DataDirectory.lock(path)
        self.path = path
        self.lock = lock
        ftruncate(lock.number, 0)
        _ = lock.write("\(getpid())".utf8)
        fresh = FreshDirectory(path, made: made)
    }

    deinit { lock.close() }

    /// How many times the lock is tried, 20 ms apart.
    private static let lockTriesMax = 25

    /// Takes the directory's lock, retrying because a killed daemon's child may hold it until
    /// `exec`.
    private static func lock(_ path: String) throws -> Descriptor {
        for attempt in 1...lockTriesMax {
            let descriptor = Descriptor(path: "\(path)/lock", O_RDWR | O_CREAT)
            guard let descriptor else { throw unusable(path, "could not write to the directory") }
            // A failed start may have unlinked the lock file, so check that its inode is current.
            if flock(descriptor.number, LOCK_EX | LOCK_NB) == 0,
                Files.inode("\(path)/lock") == Files.inode("/proc/self/fd/\(descriptor.number)")
            {
                return descriptor
            }
            if attempt < lockTriesMax { usleep(20_000) }
        }
        let holder = (try? String(contentsOfFile: "\(path)/lock", encoding: .utf8)) ?? ""
        let remedy = DataMarks(directory: path)
            .remedy(for: UserNode(ProcessInfo.processInfo.environment))
        throw StartFailure(
            "--data-dir \(path): in use by another daemon"
                + (holder.isEmpty ? "" : " (process \(holder))")
                + "; \(remedy ?? "stop it first, or choose another directory")")
    }

    /// The file that holds the certificate of the API, and its key.
    static let apiCertificateName = "api-certificate.json"
    /// The file that holds the hashes of the API's tokens.
    static let apiTokensName = "api-tokens.json"

    /// Where the local API listens.
    var socket: String { DataDirectory.socket(in: path) }

    /// Where the local API of a directory's daemon listens.
    static func socket(in path: String) -> String { "\(path)/api.sock" }

    /// Creates a directory and its parents; returns the new ones, outermost first.
    private static func make(_ path: String) throws -> [String] {
        if Files.exists(path) {
            guard Files.isDirectory(path) else {
                throw StartFailure(
                    "--data-dir \(path): not a directory; choose another path, or move the file "
                        + "away"
                )
            }
            try refuseForeignFiles(path)
            return []
        }
        var made: [String] = []
        var directory = path.hasPrefix("/") ? "" : "."
        for part in path.split(separator: "/") {
            directory += "/\(part)"
            if mkdir(directory, 0o700) == 0 {
                made.append(directory)
            } else if errno != EEXIST {
                throw unusable(path, "could not create the directory")
            }
        }
        return made
    }

    static func unusable(_ path: String, _ what: String) -> StartFailure {
        let code = errno
        let remedy =
            switch code {
            case EACCES, EPERM: "run as its owner, or choose another directory with --data-dir"
            case ENOSPC, EDQUOT: "free up space, or choose a directory on another disk"
            case EROFS: "the file system is read-only; choose another directory with --data-dir"
            default: "choose another directory with --data-dir"
            }
        return StartFailure("--data-dir \(path): \(what) (\(errorText(code))); \(remedy)")
    }

    /// Rejects a directory that has no database and holds unrelated files.
    private static func refuseForeignFiles(_ path: String) throws {
        let names = Files.names(in: path)
        guard !names.contains("state.sqlite"), let foreign = names.filter({ !isOurs($0) }).min()
        else { return }
        throw StartFailure(
            "--data-dir \(path): contains unrelated files (such as \(foreign)); a new node "
                + "needs an empty directory")
    }

    static func isOurs(_ name: String) -> Bool {
        let own: Set<String> = [
            "lock", "node.key", "node.key.new", "node.key.next", "node.key.next.new",
            "api.sock", apiCertificateName, "\(apiCertificateName).new", apiTokensName,
            "\(apiTokensName).new", UserNames.fileName, "\(UserNames.fileName).new",
            "blobs", "host-rootfs", "images", "layers", "logs", "run", "log-copies", "lost+found",
            "empty-logs", "unstored", "unpacked", "home-caches", StartRecord.fileName,
            "\(StartRecord.fileName).new",
            // Files that earlier builds left in the directory.
            "machine-boot", "machine-boot.new",
        ]
        return own.contains(name) || name.hasPrefix("state.sqlite")
            || DataMarks.names.contains(name)
    }

    /// Rejects a directory whose disk is too full for a new node.
    func checkRoom() throws {
        guard let left = DiskSpace(of: path)?.sizeBytes else { return }
        guard left >= DiskSpace.sizeBytesMin else {
            throw StartFailure(
                "--data-dir \(path): the disk is full (\(left >> 20) MiB free, a node needs at "
                    + "least \(DiskSpace.sizeBytesMin >> 20) MiB); free up space, or choose a "
                    + "directory on another disk")
        }
    }

    /// Rejects a truncated, empty database, which SQLite would treat as new.
    func checkState(at file: String) throws {
        guard !keys.areMissing, Files.size(file) == 0 else { return }
        throw StartFailure(
            "\(file): the file is empty, so this node has lost its tasks and its membership; "
                + DurableDamage.remedy)
    }

    // MARK: Small files

    /// The node's secret keys.
    var keys: KeyFiles { KeyFiles(path: path) }

    /// A hash of the kernel's boot ID.
    static func machineBoot() throws -> MachineBoot {
        let kernel = "/proc/sys/kernel/random/boot_id"
        return MachineBoot(mark(of: try String(contentsOfFile: kernel, encoding: .utf8)))
    }

    /// A hash of the machine ID, hardware UUID and directory inode, to detect copies.
    ///
    /// A copied directory has another inode, and a cloned disk another UUID.
    var machineID: MachineID {
        var text = "\(Files.inode(path))"
        for file in ["/etc/machine-id", "/sys/class/dmi/id/product_uuid"] {
            text += "\n" + ((try? String(contentsOfFile: file, encoding: .utf8)) ?? "")
        }
        return MachineID(DataDirectory.mark(of: text))
    }

    /// A nonzero FNV-1a hash; it guards against accidents, not attackers.
    private static func mark(of text: String) -> UInt64 { max(text.utf8.fnv1a(), 1) }

    /// Reads a small file, if there is one.
    ///
    /// - Parameters:
    ///   - file: Its path.
    ///   - remedy: The advice to give if the file is unreadable.
    /// - Returns: The content; `nil` if the file does not exist.
    /// - Throws: `StartFailure` if it is unreadable; it must then not be overwritten.
    static func read(_ file: String, remedy: String) throws -> Data? {
        if let bytes = Descriptor(path: file)?.read(limit: .max) { return Data(bytes) }
        guard errno == ENOENT else { throw unreadable(file, remedy) }
        return nil
    }

    private static func unreadable(_ file: String, _ remedy: String) -> StartFailure {
        let code = errno
        let isForeign = code == EACCES || code == EPERM
        let help = isForeign ? "make the daemon's user its owner (chown)" : remedy
        return StartFailure("\(file): could not read the file (\(errorText(code))); \(help)")
    }

    /// Writes a small owner-only file atomically, and fsyncs it.
    ///
    /// - Parameters:
    ///   - bytes: The new content.
    ///   - file: Its path.
    /// - Throws: `StartFailure`; the file then has either its old or its new content.
    static func write(_ bytes: [UInt8], to file: String) throws {
        let folder = URL(fileURLWithPath: file).deletingLastPathComponent().path
        let temporary = file + ".new"
        guard let draft = Descriptor(path: temporary, O_WRONLY | O_CREAT | O_TRUNC),
            draft.write(bytes), fsync(draft.number) == 0, rename(temporary, file) == 0,
            DurableStore.isSynced(folder)
        else { throw DataDirectory.unusable(file, "could not write the file") }
    }

}
