import Cluster
import ControlAPI
import Foundation
import Model
import NIOCore
import NIOPosix
import OperatingSystem

/// Finds out whether packets get through to a TCP port.
enum PortProbe {
    case open
    /// The host is reachable, but nothing listens.
    case refused
    case blocked

    /// A port in the ranks' range, for probing firewalls; nothing needs to listen on it.
    static let rankPort = HostReport.rankPort
    /// The connect timeout; long enough for one lost packet.
    private static let timeMax: TimeAmount = .seconds(2)

    static func dial(_ address: PeerAddress) async -> PortProbe {
        do {
            let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .connectTimeout(timeMax)
                .connect(to: SocketAddress(ipAddress: address.host, port: Int(address.port))).get()
            try? await channel.close()
            return .open
        } catch {
            return (error as? IOError)?.errnoCode == ECONNREFUSED ? .refused : .blocked
        }
    }
}

extension Firewall {
    /// This host's firewall, detected without root.
    static var own: Firewall? {
        if Files.text("/etc/ufw/ufw.conf")?.split(separator: "\n").contains("ENABLED=yes") == true {
            return .ufw
        }
        if HostTool.find("firewall-cmd") != nil,
            Files.names(in: "/proc").contains(where: {
                Files.text("/proc/\($0)/comm") == "firewalld"
            })
        {
            return .firewalld
        }
        let rules = Files.text("/etc/nftables.conf") ?? ""
        if rules.contains("table inet filter"), rules.contains("drop") || rules.contains("reject") {
            return .nftables
        }
        return HostTool.find("iptables") == nil ? nil : .iptables
    }
}
