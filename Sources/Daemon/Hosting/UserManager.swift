import ControlAPI
import Foundation
import OperatingSystem
import Runner

/// The `user@.service` unit that a rootless node runs under; only root can change it.
///
/// Source: user@.service(5), and systemd.unit(5) on drop-ins.
struct UserManager {
    private let unit: String
    private let properties: [String: String]
    private let home: HomeKind

    /// How the home folder is mounted.
    enum HomeKind {
        case local, remote, automounted
    }

    /// Seconds per time unit of `systemctl show`.
    private static let timeUnits: [Substring: Double] = [
        "us": 1e-6, "ms": 1e-3, "s": 1, "min": 60,
    ]

    /// Parses the output of `systemctl show` for the unit.
    init(unit: String, shown: String, home: HomeKind) {
        (self.unit, self.home) = (unit, home)
        let lines = shown.split(separator: "\n").map(String.init)
        properties = Dictionary(lines.compactMap(\.keyAndValue)) { $1 }
    }

    /// The current user's unit; `nil` for root, or without systemd.
    static var own: UserManager? {
        let (layout, unit) = (HostLayout(), "user@\(geteuid()).service")
        guard layout.hasSystemd, !layout.isRoot,
            let shown = try? HostTool.run(
                ["systemctl", "show", "--property=LoadState,TimeoutStopUSec,After", unit])
        else { return nil }
        let home = Files.realPath(NSHomeDirectory())
        let isAutomounted = MountTable().mounts(above: home).contains { $0.type == "autofs" }
        return UserManager(
            unit: unit, shown: shown,
            home: isAutomounted ? .automounted : MountTable.isRemote(home) ? .remote : .local)
    }

    /// Warnings, with fixes, if the unit's stop timeout is too short, or if the user's home folder
    /// is mounted too late at boot.
    var findings: [Doctor.Finding] {
        properties["LoadState"] == "loaded" ? [shutdown, boot].compactMap { $0 } : []
    }

    private var shutdown: Doctor.Finding? {
        let needed = MachineShutdown.timeMax
        guard let time = properties["TimeoutStopUSec"], let seconds = Self.seconds(time),
            .seconds(seconds) < needed
        else { return nil }
        return Doctor.Finding(
            subject: "shutdowns", level: .warning,
            message: "systemd kills the node and its tasks after \(time), which can cut their last "
                + "save short; \(dropIn("stop", ["[Service]", "TimeoutStopSec=120"]))")
    }

    private var boot: Doctor.Finding? {
        // `systemd-user-sessions` waits for network mounts, but not for autofs.
        let enough: [Substring] =
            home == .automounted
            ? ["autofs.service"] : ["remote-fs.target", "systemd-user-sessions.service"]
        let earlier = properties["After"]?.split(separator: " ") ?? []
        guard home != .local, !earlier.contains(where: enough.contains) else { return nil }
        let lines = [
            "[Unit]", "Wants=network-online.target",
            "After=network-online.target remote-fs.target autofs.service",
        ]
        return Doctor.Finding(
            subject: "reboots", level: .warning,
            message: "systemd may look for the node's unit before the home folder is mounted, and "
                + "the node then stays down; \(dropIn("home", lines))")
    }

    /// Advice on adding a systemd drop-in file, named to sort after Ubuntu's `timeout.conf`.
    private func dropIn(_ name: String, _ lines: [String]) -> String {
        let (folder, text) = ("/etc/systemd/system/\(unit).d", lines.map { $0 + #"\n"# }.joined())
        return "have an admin run: sudo mkdir -p \(folder) && printf '\(text)' "
            + "| sudo tee \(folder)/zz-magpie-\(name).conf && sudo systemctl daemon-reload"
    }

    /// Reads a time such as `1min 30s`; `nil` for an hour or more, and for `infinity`.
    private static func seconds(_ text: String) -> Double? {
        var sum = 0.0
        for part in text.split(separator: " ") {
            let number = part.prefix { !$0.isLetter }
            guard let count = Double(number), let unit = timeUnits[part[number.endIndex...]] else {
                return nil
            }
            sum += count * unit
        }
        return sum
    }
}
