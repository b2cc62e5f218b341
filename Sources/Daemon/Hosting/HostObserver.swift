import ControlAPI
import Glibc
import NodeIO
import Secrets

/// Reports on a node that runs as root by querying its user socket, for users without sudo.
struct HostObserver {
    let user: String

    func report() async throws -> HostReport {
        let file = ServiceFile()
        let socket = file.path(for: "user-socket") ?? APIPaths.userSocket
        guard let group = file.variables[StoredOptions.variable(for: "user-group")] else {
            throw StartFailure(
                "its node admits no users; use sudo, with --sudo-password-stdin if that needs a password"
            )
        }
        guard access(socket, W_OK) == 0 || errno == ENOENT else {
            throw StartFailure(
                "\(user) is not in the group \(group); ask an admin to run: client cluster add-user \(user)"
            )
        }
        var report = HostReport()
        await LocalNode(directory: file.dataDirectory, socket: socket).describeCluster(in: &report)
        // Leave the cluster's ID empty: the API hides it from users.
        (report.cluster, report.build, report.isRunning) = (
            "", DataMarks.ownBuild, report.health != nil
        )
        report.nodeID =
            report.members.first { $0.name == report.health?.node && $0.state == .alive }?.id
        if report.node?.limits == true { report.enforced = ["cpu", "memory", "pids"] }
        if HostTool.succeeds(["systemctl", "is-enabled", "magpie.service"]) {
            report.service = "systemd"
        }
        return report
    }
}
