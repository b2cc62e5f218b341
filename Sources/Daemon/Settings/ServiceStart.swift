import OperatingSystem
import NodeIO
import Secrets

/// Startup checks for the node that the systemd unit runs.
///
/// Units before 0.3.0 ignored the data directory set in their environment file. After an upgrade,
/// the node may thus be in the default directory while the file names another.
struct ServiceStart {
    private let directory: String
    private let file: ServiceFile
    private let environment: [String: String]

    private static let usual = ServiceFile.usualDirectory

    /// Whether Magpie's systemd unit started this process, judging by its `StateDirectory=magpie`.
    static func isUnit(_ environment: [String: String]) -> Bool {
        environment["STATE_DIRECTORY"]?.split(separator: ":").contains(usual[...]) == true
    }

    /// Prepares the checks; `nil` unless the systemd unit runs this daemon, or `directory` is the
    /// unit's data directory.
    init?(directory: String, environment: [String: String]) {
        file = ServiceFile()
        guard Self.isUnit(environment) || directory == file.dataDirectory else { return nil }
        self.directory = directory
        self.environment = environment
    }

    /// Refuses to bootstrap a cluster if the default data directory already holds a node.
    func checkDirectory(isJoining: Bool) throws {
        guard !isJoining, leavesNodeBehind, !Self.hasNode(directory) else { return }
        throw StartFailure(
            "the data directory \(directory.debugDescription) holds no node, but \(Self.usual) "
                + "does, and starting would create a new, empty cluster. To keep that node, remove "
                + "MAGPIE_DATA_DIR from \(ServiceFile.path) (or data-dir from the configuration "
                + "file), or drain and stop the node and move its directory. For a new cluster, "
                + "rename \(Self.usual)")
    }

    /// Warnings about an unused node directory and ignored variables.
    var warnings: [String] {
        var warnings: [String] = []
        if leavesNodeBehind {
            warnings.append(
                "using the data directory \(directory.debugDescription); \(Self.usual) holds another "
                    + "node, which the service of releases before 0.3.0 ran; if that is the right "
                    + "one, remove MAGPIE_DATA_DIR from \(ServiceFile.path), and otherwise rename "
                    + Self.usual)
        }
        guard Self.isUnit(environment) else { return warnings }
        for (name, value) in file.variables.sorted(by: { $0.key < $1.key })
        where name.hasPrefix("MAGPIE_") && !value.isEmpty {
            let place = "\(ServiceFile.path): \(name.debugDescription)"
            if name != "MAGPIE_CONFIG", DaemonSettings.environment([name: value]).isEmpty {
                warnings.append("\(place) is no option of the daemon; see 'daemon start --help'")
            } else if environment[name] == nil {
                warnings.append("\(place) was not passed on by systemd; write it without 'export'")
            }
        }
        return warnings
    }

    private var leavesNodeBehind: Bool {
        // Compare inodes: a link or a bind mount may make the two directories the same.
        Self.hasNode(Self.usual)
            && Files.inode("\(directory)/state.sqlite")
                != Files.inode("\(Self.usual)/state.sqlite")
    }

    private static func hasNode(_ directory: String) -> Bool {
        Files.exists("\(directory)/state.sqlite")
    }
}
