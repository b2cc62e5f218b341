/// The entries of an upload that its user may not mean others to read.
package struct PrivateFiles: Sendable {
    /// The first paths of a kind, and how many there are in all.
    package struct Sample: Sendable {
        /// The first paths, in the order of the walk.
        package private(set) var paths: [TreePath] = []
        /// How many there are in all.
        package private(set) var count = 0

        private static let countMax = 8

        fileprivate mutating func add(_ path: TreePath) {
            if count < Self.countMax { paths.append(path) }
            count += 1
        }
    }

    /// The files whose names are usual for passwords and keys, whatever their mode.
    package private(set) var likelySecrets = Sample()
    /// The other entries that only their owner may read; a folder stands for its content.
    package private(set) var ownerOnly = Sample()
    /// Whether only the owner may read anything, as with a umask of 077.
    package private(set) var areAllOwnerOnly = true
    private var lastOwnerOnly: TreePath?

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

    /// Takes the next entry of a walk.
    mutating func add(_ path: TreePath, _ status: FileStatus) {
        let isSecret = status.kind == .file && Self.isSecret(path.name)
        if isSecret { likelySecrets.add(path) }
        guard lastOwnerOnly?.contains(path) != true, status.kind != .link else { return }
        if status.mode & 0o044 != 0 {
            areAllOwnerOnly = false
        } else if !isSecret {
            ownerOnly.add(path)
            lastOwnerOnly = path
        }
    }
}
