import Cluster
import Glibc
import Model
import NIOCore
import Runner

/// This machine's addresses and routes, as a node's sockets can use them; nothing is sent.
struct HostRoutes: MachineNetwork, Sendable {
    /// Whether the node's sockets accept IPv6.
    var allowsIPv6 = true

    /// The bridges of container and VM managers, whose addresses other machines have too.
    private static let localBridges = ["docker", "br-", "virbr", "lxcbr", "lxdbr", "podman", "cni"]
    /// `IPV6_ADDR_PREFERENCES` and `IPV6_PREFER_SRC_PUBLIC`, which Glibc's module lacks.
    private static let sourcePreference: (option: Int32, value: Int32) = (72, 2)

    var addresses: [(ip: [UInt8], device: String)] {
        let all = NetworkInterface.all.filter { interface in
            interface.isUp && !interface.ip.isEmpty && isUsable(interface.ip)
                && !PeerAddress(ip: interface.ip, port: 0).isLoopback
                && !Self.localBridges.contains(where: interface.name.hasPrefix)
        }
        return [4, 16].flatMap { size in all.filter { $0.ip.count == size } }.map {
            ($0.ip, $0.name)
        }
    }

    var firewall: Firewall? { .own }

    /// With `ip_nonlocal_bind`, any address can be bound; an IPv6 address is listed before it can be.
    func isOwn(_ ip: [UInt8]) -> Bool { canBind(ip) && NetworkInterface.holding(ip) != nil }

    func canBind(_ ip: [UInt8]) -> Bool {
        withSocket(for: ip, port: 0) { Glibc.bind($0, $1, $2) == 0 } ?? false
    }

    func source(towards ip: [UInt8]) -> [UInt8]? {
        // Any nonzero port works.
        let found: [UInt8]? = withSocket(for: ip, port: 9) { descriptor, target, sizeBytes in
            // A temporary IPv6 address would be gone in a day.
            var value = Self.sourcePreference.value
            setsockopt(descriptor, Int32(IPPROTO_IPV6), Self.sourcePreference.option, &value, 4)
            guard connect(descriptor, target, sizeBytes) == 0 else { return nil }
            var (own, sizeBytes) = (sockaddr_storage(), sizeBytes)
            return withUnsafeMutablePointer(to: &own) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    getsockname(descriptor, $0, &sizeBytes) == 0 ? DaemonSettings.ip(in: $0) : nil
                }
            }
        }
        return found.flatMap { isUsable($0) ? $0 : nil }
    }

    /// Whether a node can advertise an address; a link-local one of IPv6 needs an interface too.
    private func isUsable(_ ip: [UInt8]) -> Bool {
        ip.contains { $0 != 0 }
            && (ip.count == 4 || allowsIPv6 && !(ip[0] == 0xFE && ip[1] & 0xC0 == 0x80))
    }

    /// Calls `body` with a new UDP socket and the socket address for `ip` and `port`.
    private func withSocket<Value>(
        for ip: [UInt8], port: Int, _ body: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Value?
    ) -> Value? {
        let host = PeerAddress(ip: ip, port: 0).host
        guard ip.count == 4 || allowsIPv6,
            let address = try? SocketAddress(ipAddress: host, port: port)
        else { return nil }
        return address.withSockAddr { pointer, sizeBytes in
            let kind = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue)
            let descriptor = socket(Int32(pointer.pointee.sa_family), kind, 0)
            guard descriptor >= 0 else { return nil }
            defer { close(descriptor) }
            return body(descriptor, pointer, socklen_t(sizeBytes))
        }
    }
}
