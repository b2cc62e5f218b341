import OperatingSystem
import Foundation
import NodeIO
import Secrets

/// Where `client cluster up` keeps its files on this host.
struct HostLayout {
    let isRoot = geteuid() == 0
    let host = HostIdentity()
    let user = UserNode(ProcessInfo.processInfo.environment)

    /// The folder that holds `builds`, `current` and `hosts`; hosts with a shared home share it.
    var programs: String { isRoot ? "/opt/magpie" : user.programs }
    /// The folder for this host's own files.
    var own: String { "\(programs)/hosts/\(isRoot ? "local" : host.name)" }
    /// A link to the build that this host's node runs.
    var build: String { "\(own)/build" }
    var optionsFile: String { isRoot ? ServiceFile.path : user.optionsFile }
    /// The daemon's log file when not run by systemd.
    var log: String { "\(own)/daemon.log" }
    /// The command that runs the node.
    var serve: [String] { ["\(build)/daemon", "host", "serve"] }

    /// A change that setup made to the host's system; deleting the node undoes it.
    enum Addition: String {
        case group, linger
    }

    func note(_ addition: Addition) throws { try Self.write("", to: "\(own)/made-\(addition)") }

    func hasMade(_ addition: Addition) -> Bool { Files.exists("\(own)/made-\(addition)") }

    /// Atomically replaces a file, creating its folder.
    static func write(_ text: String, to path: String, mode: mode_t = 0o600) throws {
        try Files.makeDirectory((path as NSString).deletingLastPathComponent, mode: 0o755)
        do {
            try DataDirectory.write(Array(text.utf8), to: path)
        } catch {
            throw failure(to: "write \(path)")
        }
        chmod(path, mode)
    }

    /// The failure of the last system call.
    static func failure(to action: String) -> StartFailure {
        StartFailure("could not \(action): \(errorText())")
    }
}
