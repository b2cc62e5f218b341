import Glibc

/// The user of a rootless node: root inside a user namespace, unprivileged outside it.
///
/// The daemon and everything that it starts run in that namespace, where they have the capabilities
/// needed to create containers. A restarted daemon joins the namespace of its existing containers.
package struct RootlessUser: Hashable, Sendable {
    /// The user IDs available to tasks; the node's own user maps to 0.
    package let users: UserMap
    /// The group IDs available to tasks.
    package let groups: UserMap

    /// The environment variable that keeps the host UID across the re-exec into a user namespace.
    package static let variable = "MAGPIE_ORDINARY_USER"

    /// This process's rootless user; `nil` for real root, or before entering the namespace.
    package static let current: RootlessUser? = {
        guard geteuid() == 0, let text = getenv(variable), let id = UInt64(String(cString: text))
        else { return nil }
        let users = UserMap(text: Files.text("/proc/self/uid_map") ?? "")
        // Real root is never rootless, even if `MAGPIE_ORDINARY_USER` is set.
        guard id != 0, let root = users.ranges.first, root.inside == 0, root.outside == id else {
            return nil
        }
        return RootlessUser(
            users: users, groups: UserMap(text: Files.text("/proc/self/gid_map") ?? ""))
    }()

    /// The daemon's user ID outside its namespace.
    package var hostUser: UInt32 { UInt32(clamping: users.ranges.first?.outside ?? 0) }

    /// Whether tasks can have other users than root.
    package var hasOtherUsers: Bool { users.count > 1 && groups.count > 1 }

    /// A fingerprint of the UID and GID maps; if it changes, files must be unpacked again.
    package var mark: String { "\(users.words), \(groups.words)" }
}
