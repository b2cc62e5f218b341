import Glibc
import Model

/// One address of one of the node's network interfaces.
package struct NetworkInterface {
    /// The interface's name, such as `eth0`.
    package let name: String
    /// The address.
    package let ip: [UInt8]
    let mask: [UInt8]
    /// Whether the interface is switched on; one that is off keeps its IPv4 addresses.
    package var isUp = true

    /// Every address of the machine.
    package static var all: [NetworkInterface] {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0, let first = list else { return [] }
        defer { freeifaddrs(first) }
        return sequence(first: first.pointee) { $0.ifa_next?.pointee }.map {
            NetworkInterface(
                name: String(cString: $0.ifa_name), ip: bytes(of: $0.ifa_addr),
                mask: bytes(of: $0.ifa_netmask), isUp: $0.ifa_flags & UInt32(IFF_UP) != 0)
        }
    }

    /// The interface that is up and has this address; `nil` if there is none, as behind NAT.
    package static func holding(_ ip: [UInt8]) -> NetworkInterface? {
        let all = all.filter(\.isUp)
        // The loopback interface has every address of its subnet.
        return all.first { $0.ip == ip } ?? all.first { $0.name == "lo" && $0.isInSubnet(ip) }
    }

    /// The subnet in CIDR notation, such as `10.1.0.0/16`.
    var subnet: String {
        let length = mask.reduce(0) { $0 + $1.nonzeroBitCount }
        return "\(PeerAddress(ip: masked(ip), port: 0).host)/\(length)"
    }

    func isInSubnet(_ other: [UInt8]) -> Bool {
        other.count == mask.count && masked(other) == masked(ip)
    }

    private func masked(_ ip: [UInt8]) -> [UInt8] { zip(ip, mask).map { $0 & $1 } }

    private static func bytes(of address: UnsafeMutablePointer<sockaddr>?) -> [UInt8] {
        guard let address else { return [] }
        let raw = UnsafeRawPointer(address)
        return switch Int32(address.pointee.sa_family) {
        case AF_INET: withUnsafeBytes(of: raw.load(as: sockaddr_in.self).sin_addr) { Array($0) }
        case AF_INET6: withUnsafeBytes(of: raw.load(as: sockaddr_in6.self).sin6_addr) { Array($0) }
        default: []
        }
    }
}
