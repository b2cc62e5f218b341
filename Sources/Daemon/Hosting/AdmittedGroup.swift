import Glibc
import NodeIO
import OperatingSystem

/// The group of a node's `--user-group`, which is known by its GID, as the daemon knows it.
///
/// Its name proves nothing: a directory service may spell it otherwise, and groups may share a GID.
struct AdmittedGroup {
    /// The group as the option names it.
    let name: String
    let id: UInt32

    /// Looks the group up, as a daemon does when it starts.
    init(_ name: String) throws {
        guard let id = UserDatabase.group(named: name) ?? UInt32(name) else {
            throw StartFailure(
                "it cannot look up the group '\(name)'; check the host's directory service, or "
                    + "create the group")
        }
        (self.name, self.id) = (name, id)
    }

    /// The group that a running daemon has given its socket to; it has not looked it up since.
    init?(_ name: String, ofSocket path: String) {
        guard let group = Files.group(ofEntry: path) else { return nil }
        (self.name, id) = (name, group)
    }

    /// The entries of `/etc/group` with this GID; `gpasswd` can change no others.
    var localEntries: [(name: String, members: [String])] {
        Self.entries(in: "/etc/group").filter { UInt32($0[2]) == id }.map {
            ($0[0], $0[3].split(separator: ",").map(String.init))
        }
    }

    /// Whether a user gets the group at login.
    func has(_ user: String) -> Bool { UserDatabase.login(of: user)?.groups.contains(id) == true }

    /// Whether `/etc/passwd` has the account; `usermod` can change no others.
    static func isLocal(account name: String) -> Bool {
        entries(in: "/etc/passwd").contains { $0[0] == name }
    }

    /// Names the sources of `passwd` or `group` other than the host's own files.
    static func directory(of database: String) -> String {
        let lines = (Files.text("/etc/nsswitch.conf") ?? "").split(separator: "\n")
        let line = lines.first { $0.hasPrefix("\(database):") }?.prefix { $0 != "#" } ?? ""
        let sources = line.split { $0.isWhitespace || $0 == ":" }.dropFirst().filter {
            !["files", "compat", "systemd"].contains($0) && !$0.contains("=")
        }
        return "the directory service"
            + (sources.isEmpty ? "" : " (\(sources.joined(separator: ", ")))")
    }

    private static func entries(in path: String) -> [[String]] {
        (Files.text(path) ?? "").split(separator: "\n")
            .map { $0.split(separator: ":", omittingEmptySubsequences: false).map(String.init) }
            .filter { $0.count >= 4 }
    }
}
