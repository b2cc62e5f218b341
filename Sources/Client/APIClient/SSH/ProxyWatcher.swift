import OperatingSystem

/// Kills ssh's child processes if the login does not finish, even if the client is killed.
///
/// ssh does not kill them itself. An orphaned ssh to a jump host would stay at its prompt, and send
/// whatever the user types next as the password.
final class ProxyWatcher {
    private let ssh: Child
    private var shell: (child: Child, input: Descriptor)?
    private var watched: [Substring] = []

    /// The script that kills ssh's child processes; it sends SIGALRM, so that a child that is
    /// itself an ssh restores the terminal.
    private static let script =
        #"while read -r line; do ids=$line; done; [ -z "$ids" ] || kill -ALRM $ids"#
    private static let processCountMax = 64

    init(of ssh: Child) { self.ssh = ssh }

    func look() {
        var (found, index) = (Self.children(of: "\(ssh.id)"), 0)
        while index < found.count, found.count < Self.processCountMax {
            found += Self.children(of: found[index])
            index += 1
        }
        guard found != watched, !ssh.hasEnded() else { return }
        if shell == nil {
            var program = Invocation(helper: "/bin/sh", ["-c", Self.script])
            guard let input = try? program.pipe(\.input), let child = try? program.start() else {
                return
            }
            shell = (child, input)
        }
        watched = found
        _ = shell?.input.write("\(found.joined(separator: " "))\n".utf8)
    }

    /// Stops watching, and kills the watched processes unless the login succeeded.
    func finish(isLoggedIn: Bool) {
        guard let shell = shell.take() else { return }
        if isLoggedIn { _ = shell.input.write("\n".utf8) }
        shell.input.close()
        shell.child.wait()
    }

    private static func children(of id: Substring) -> [Substring] {
        Files.text("/proc/\(id)/task/\(id)/children")?.split(separator: " ") ?? []
    }
}
