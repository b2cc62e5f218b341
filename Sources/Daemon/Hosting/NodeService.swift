import Foundation
import Runner

/// The service manager that runs a host's daemon, also after a reboot.
protocol NodeService {
    /// What will start the node after a reboot; `nil` if nothing will.
    var starter: String? { get }
    /// Whether the daemon launched by `start` still runs.
    var isAlive: Bool { get }
    /// The end of the daemon's log.
    var lastLogLine: String { get }

    /// Whether this service runs the process and is already enabled.
    func isInCharge(of process: DaemonProcess) -> Bool
    /// Installs the service, and returns notes on replaced files.
    func install() throws -> [String]
    mutating func start() throws
    /// Stops the daemon; tasks keep running.
    mutating func stop() throws
    /// Enables starting at boot, if the host allows.
    func enable() throws
    func disable() throws
    func remove()
}

extension HostLayout {
    var hasSystemd: Bool { Files.isDirectory("/run/systemd/system") }

    /// Whether the user's systemd runs from boot to shutdown.
    private var lingers: Bool { Files.exists("/var/lib/systemd/linger/\(NSUserName())") }

    /// The service manager to use: systemd if available to this user, otherwise a detached process.
    var service: any NodeService {
        hasSystemd
            && (isRoot
                || lingers && HostTool.succeeds(["systemctl", "--user", "show-environment"]))
            ? SystemdService(layout: self) : DetachedService(layout: self)
    }

    /// Enables systemd lingering if permitted, and returns a message for the user.
    func linger() throws -> [String] {
        guard hasSystemd, !isRoot, !lingers,
            HostTool.succeeds(["loginctl", "--no-ask-password", "enable-linger"])
        else { return [] }
        try note(.linger)
        return ["enabled lingering, so that the node outlives logouts"]
    }
}
