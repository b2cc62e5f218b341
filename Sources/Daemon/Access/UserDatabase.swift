import Cluster
import OperatingSystem
import Glibc
import Model
import NIOPosix
import Runner

/// Looks up this machine's users and groups, which may come from a slow directory service.
enum UserDatabase {
    typealias Login = (user: UInt32, group: UInt32, groups: [UInt32])

    /// The results with which NSS says that there is no such entry; see getpwnam(3).
    ///
    /// A directory service that is down may give them too.
    private static let absences = [0, ENOENT, ESRCH, EBADF, EPERM]

    /// Looks up a user's name, which may block; `nil` if the UID seems to have none.
    static func name(ofUser user: UInt32) throws -> String? {
        try entry(of: "UID \(user)", { getpwuid_r(user, $0, $1, $2, $3) }) {
            String(cString: $0.pw_name)
        }
    }

    /// The account of a user's tasks; `nil` if there is no user of that name.
    static func account(named name: String) async throws -> UnixAccount? {
        try await NIOThreadPool.singleton.runIfActive {
            try findLogin(of: name).map {
                UnixAccount(user: $0.user, group: $0.group, otherGroups: $0.groups)
            }
        }
    }

    /// Looks up the IDs that a user gets at login, which may block.
    ///
    /// `groups` has every group, the primary one too; a `UnixAccount` keeps only the lowest.
    static func login(of name: String) -> Login? { try? findLogin(of: name) }

    private static func findLogin(of name: String) throws -> Login? {
        let ids = try entry(of: "the user \(name)", { getpwnam_r(name, $0, $1, $2, $3) }) {
            (user: $0.pw_uid, group: $0.pw_gid)
        }
        guard let ids else { return nil }
        var groups = [gid_t](repeating: 0, count: PeerCredentials.groupsMax)
        var count = Int32(groups.count)
        // If the groups do not fit, the buffer is full of the first ones.
        _ = getgrouplist(name, ids.group, &groups, &count)
        return (ids.user, ids.group, Array(groups.prefix(Int(count))))
    }

    /// Who else has a user's UID on this machine, if anyone.
    ///
    /// The user's own account counts only while it is in `group`, so `remove-user` ends the finding.
    static func mismatch(of user: NamedUser, admitting group: UInt32?) async throws -> UserMismatch?
    {
        guard var mismatch = try await NIOThreadPool.singleton.runIfActive({ user.mismatchHere })
        else { return nil }
        let groups = try await NIOThreadPool.singleton.runIfActive { login(of: user.name)?.groups }
        mismatch.hasAccount = group.map { groups?.contains($0) == true } ?? false
        return mismatch
    }

    /// Looks up the ID of a group, which may block; `nil` if there is none of that name.
    static func group(named name: String) -> UInt32? {
        NameService.entry(Glibc.group(), { getgrnam_r(name, $0, $1, $2, $3) }) { $0.gr_gid }
    }

    /// Looks up a passwd entry, and refuses the request if NSS reports an error.
    private static func entry<Value>(
        of subject: String,
        _ find: (
            UnsafeMutablePointer<passwd>, UnsafeMutablePointer<CChar>, Int,
            UnsafeMutablePointer<UnsafeMutablePointer<passwd>?>
        ) -> Int32, read: (passwd) -> Value
    ) throws -> Value? {
        var status: Int32 = 0
        let found = NameService.entry(
            passwd(),
            {
                status = find($0, $1, $2, $3)
                return status
            }, read: read)
        guard found == nil, !absences.contains(status) else { return found }
        throw Refusal(
            .unavailable,
            "this node could not look up \(subject) (\(errorText(status))); try again, or check "
                + "its directory service with 'getent passwd'")
    }
}
