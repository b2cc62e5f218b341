import ControlAPI
import Foundation
import Glibc
import Model
import Secrets

/// Finds the socket of the daemon on this machine.
enum LocalSocket {
    /// The socket of the user's own daemon, or else the socket shared with a Unix group.
    static func find(
        _ environment: [String: String], user: uid_t = geteuid(),
        shared: String = APIPaths.userSocket, service: ServiceFile = ServiceFile()
    ) -> String {
        if let directory = environment["MAGPIE_DATA_DIR"], !directory.isEmpty {
            return "\(directory)/api.sock"
        }
        if access(TaskClient.socketFolder, F_OK) == 0 { return TaskClient.socket }
        if user == 0 { return "\(service.runningDirectory())/api.sock" }
        let shared = service.path(for: "user-socket") ?? shared
        let own = "\(UserNode(environment).dataDirectory)/api.sock"
        return access(own, F_OK) != 0 && access(shared, F_OK) == 0 ? shared : own
    }

    /// Advice for a client inside a task that cannot reach `node`; `nil` outside a task, or if
    /// `node` is the task's own socket.
    static func remedyInTask(for node: String) -> String? {
        guard getenv("MAGPIE_TASK_ID") != nil, node != "unix:\(TaskClient.socket)" else {
            return nil
        }
        guard access(TaskClient.socketFolder, F_OK) != 0 else {
            return "This task has a socket of its own; omit --node, MAGPIE_NODE and MAGPIE_DATA_DIR"
        }
        return "A task can use the cluster only if it was submitted with --with-client"
    }

    /// Advice for a user who is denied access to the socket of `node`, given as `unix:PATH`.
    static func remedy(forDenied node: String) -> String {
        let path = String(node.dropFirst("unix:".count))
        guard let file = try? FileManager.default.attributesOfItem(atPath: path),
            (file[.posixPermissions] as? Int ?? 0) & 0o020 != 0,
            let group = file[.groupOwnerAccountName] ?? file[.groupOwnerAccountID]
        else {
            return "Run the client as the same user as the daemon, or ask for a daemon with "
                + "--user-group"
        }
        return "Only members of the group \(group) may use it; ask an "
            + "administrator to run 'client cluster add-user \(NSUserName())', or 'sudo gpasswd -a "
            + "\(NSUserName()) \(group)' there, then log in again"
    }
}
