import Runner
import CShims
import ControlAPI
import Foundation
import Glibc
import NodeIO

/// The local socket on which the members of one Unix group have the role `user`.
///
/// It lies outside the data directory, which only the daemon's user may enter.
struct UserSocket: Sendable {
    let path: String
    /// The group as the operator named it.
    let groupName: String
    let group: UInt32
    /// The users who may also manage the nodes and run the queue.
    var nodeAdmins: [String] = []

    /// Reads `--user-group` and `--user-socket`; `nil` without a group.
    init?(group name: String?, path wanted: String?, takesTasks: Bool) throws {
        guard let name else {
            guard wanted == nil else {
                throw StartFailure("--user-socket: needs a group; add --user-group GROUP")
            }
            return nil
        }
        guard let group = UserDatabase.group(named: name) ?? UInt32(name), group != .max else {
            throw StartFailure(
                "--user-group \(name): no such group; create it with 'groupadd', or give a "
                    + "numeric group ID")
        }
        guard !takesTasks || geteuid() == 0 && RootlessUser.current == nil else {
            throw StartFailure(
                "--user-group \(name): a rootless node cannot tell other users apart; run the "
                    + "daemon as root, or with --no-tasks")
        }
        path = wanted ?? APIPaths.userSocket
        guard path.isAbsolutePath, path.utf8.count < LocalAPI.socketPathSizeBytesMax else {
            throw StartFailure(
                "--user-socket \(path): expected an absolute path of less than "
                    + "\(LocalAPI.socketPathSizeBytesMax) bytes")
        }
        (groupName, self.group) = (name, group)
    }

    /// Removes the socket of a daemon that was killed, and refuses a path that is in use.
    func clear() throws {
        guard let file = try? FileManager.default.attributesOfItem(atPath: path) else { return }
        guard file[.type] as? FileAttributeType == .typeSocket else {
            throw failure("the path exists and is not a socket")
        }
        let probe = magpie_connect(path, 1)
        guard probe < 0, errno == ECONNREFUSED else {
            if probe >= 0 { close(probe) }
            throw failure("another daemon listens there")
        }
        unlink(path)
    }

    /// Lets the group connect; until then the daemon's umask keeps everyone else out.
    func openToGroup() throws {
        guard lchown(path, .max, group) != 0 || chmod(path, 0o660) != 0 else { return }
        throw StartFailure(
            "--user-group \(groupName): could not give the socket \(path) to the group "
                + "(\(errorText())); run the daemon as root, or as a member")
    }

    /// Identifies a connection's caller, and checks that the caller is in the socket's Unix group.
    ///
    /// The socket's file mode is not enough, since root bypasses it.
    func caller(_ peer: PeerCredentials, _ names: UserNames) async throws -> Caller {
        let name = try await names.name(ofUser: peer.user)
        guard peer.isMember(of: group) else {
            throw AccessDenied.forbidden(
                "\(name) is not in the group \(groupName), whose members may use this socket; "
                    + "join it and log in again, or use the socket in the data directory")
        }
        return Caller(
            name: name, role: .user, peer: peer.account, isNodeAdmin: nodeAdmins.contains(name))
    }

    private func failure(_ cause: String) -> StartFailure {
        StartFailure(
            "user socket \(path): \(cause); choose another path with --user-socket, or remove "
                + "--user-group")
    }
}
