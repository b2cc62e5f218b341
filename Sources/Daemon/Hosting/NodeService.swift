import Foundation
import Runner

/// What runs a host's daemon, and starts it again after a reboot.
protocol NodeService {
    /// What will start the node after a reboot; `nil` if nothing will.
    var starter: String? { get }
    /// Whether what `start` has started still runs.
    var isAlive: Bool { get }
    /// The end of the daemon's log.
    var lastWords: String { get }

    /// Whether it runs this daemon, and `enable` has nothing left to do.
    func isInCharge(of process: DaemonProcess) -> Bool
    /// Prepares `start`, and says what it has replaced.
    func install() throws -> [String]
    mutating func start() throws
    /// Stops what `start` has started; tasks run on.
    mutating func stop() throws
    /// Has the node return after a reboot, if the host allows.
    func enable() throws
    func disable() throws
    func remove()
}

extension HostLayout {
    var hasSystemd: Bool { Files.isDirectory("/run/systemd/system") }

    /// Whether the user's systemd runs from boot to shutdown.
    private var lingers: Bool { Files.exists("/var/lib/systemd/linger/\(NSUserName())") }

    /// The best service that the host offers now.
    var service: any NodeService {
        hasSystemd
            && (isRoot
                || lingers && HostTool.succeeds(["systemctl", "--user", "show-environment"]))
            ? SystemdService(layout: self) : DetachedService(layout: self)
    }

    /// Turns lingering on where the host lets users do that, and says so.
    func linger() throws -> [String] {
        guard hasSystemd, !isRoot, !lingers,
            HostTool.succeeds(["loginctl", "--no-ask-password", "enable-linger"])
        else { return [] }
        try note(.linger)
        return ["enabled lingering, so that the node outlives logouts"]
    }
}
