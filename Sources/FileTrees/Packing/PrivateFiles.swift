/// The files of an upload that its user may not mean others to read.
package struct PrivateFiles: Sendable {
    /// The first paths of a kind, and how many there are in all.
    package struct Sample: Sendable {
        /// The first paths, in the order of the walk.
        package private(set) var paths: [TreePath] = []
        /// How many there are in all.
        package private(set) var count = 0

        /// The most paths that a message names.
        package static let countMax = 8

        fileprivate mutating func add(_ path: TreePath) {
            if count < Self.countMax { paths.append(path) }
            count += 1
        }
    }

    /// The files whose names are usual for passwords and keys, whatever their mode.
    package private(set) var likelySecrets = Sample()
    /// The other files that not everyone may read, and those that only their owner may.
    private var restricted = Sample(), ownerOnly = Sample()
    private var hasPublicFile = false
    /// The folders above the walk's place, each with the read bits that it and those above it allow.
    private var folders: [(path: TreePath, readers: UInt32)] = []

    private static let group: UInt32 = 0o040, others: UInt32 = 0o004
    private static let secretNames = Set(
        [
            ".netrc", ".git-credentials", ".pgpass", ".pypirc", ".s3cfg", "config.local",
            "credentials", "credentials.json", "kaggle.json", "rclone.conf", "id_rsa", "id_ecdsa",
            "id_ed25519", ".env.local",
        ].map { Array($0.utf8) })

    /// Whether a file's name is usual for passwords and keys.
    package static func isSecret(_ name: [UInt8]) -> Bool {
        secretNames.contains(name) || name.suffix(4).elementsEqual(".env".utf8)
    }

    /// The files, besides `likelySecrets`, that their modes or those of their folders keep from others.
    ///
    /// If `umask` keeps every new file from others, and none is public, its own modes do not count.
    package func closed(despite umask: UInt32) -> Sample {
        if hasPublicFile || umask & Self.others == 0 { return restricted }
        return umask & Self.group == 0 ? ownerOnly : Sample()
    }

    /// Takes the next entry of a walk, which has each folder before its content.
    mutating func add(_ path: TreePath, _ status: FileStatus) {
        guard !path.isRoot, status.kind != .link else { return }
        while folders.last?.path.contains(path) == false { folders.removeLast() }
        let readers = status.mode & (folders.last?.readers ?? Self.group | Self.others)
        if status.kind == .folder {
            // A folder's readers must also be allowed to enter it.
            folders.append((path, readers & (status.mode << 2)))
        } else if Self.isSecret(path.name) {
            likelySecrets.add(path)
        } else if readers & Self.others != 0 {
            hasPublicFile = true
        } else {
            restricted.add(path)
            if readers == 0 { ownerOnly.add(path) }
        }
    }
}
