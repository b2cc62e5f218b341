import Glibc

/// The user of a rootless node: root inside a user namespace, unprivileged outside it.
///
/// The daemon and everything that it starts run in that namespace, where they have the capabilities
/// needed to create containers. A restarted daemon joins the namespace of its existing containers.
package struct RootlessUser: Hashable, Sendable {
    /// The users that the node has for its tasks; the node's own is 0.
    package let users: UserMap
    /// The groups.
    package let groups: UserMap

    /// Tells the daemon, started anew inside, who it is outside.
    package static let variable = "MAGPIE_ORDINARY_USER"

    /// Who this process is; `nil` for one that is root, or that has not entered its namespace.
    package static let current: RootlessUser? = {
        guard geteuid() == 0, let text = getenv(variable), let id = UInt64(String(cString: text))
        else { return nil }
        let users = UserMap(text: Files.text("/proc/self/uid_map") ?? "")
        // Root of the whole machine stays that, whatever a variable says.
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

    /// What files of others are marked with: who comes with other users has them anew.
    package var mark: String { "\(users.words), \(groups.words)" }
}
