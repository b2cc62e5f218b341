package import Model
package import NIOCore

extension PeerAddress {
    /// Converts a socket address; `nil` if it is not an IP address.
    package init?(_ socket: SocketAddress) {
        guard let port = socket.port else { return nil }
        let ip: [UInt8]
        switch socket {
        // Skip the family and port, and in IPv6 also the flow label.
        case .v4(let address): ip = withUnsafeBytes(of: address.address) { Array($0[4..<8]) }
        case .v6(let address): ip = withUnsafeBytes(of: address.address) { Array($0[8..<24]) }
        case .unixDomainSocket: return nil
        }
        self.init(ip: PeerAddress.unmapped(ip), port: UInt16(port))
    }

    /// The rate-limiting key: the IPv4 address or IPv6 /64 (one owner's range), without a port.
    ///
    /// Source: RFC 6177, section 2 (sites get /64 at least).
    package var source: PeerAddress {
        guard ip.count == 16 else { return PeerAddress(ip: ip, port: 0) }
        return PeerAddress(ip: Array(ip.prefix(8)) + Array(repeating: 0, count: 8), port: 0)
    }

    /// The prefix of an IPv4-mapped IPv6 address, as dual-stack sockets use it.
    ///
    /// Source: RFC 4291, section 2.5.5.2.
    private static let mappedPrefix: [UInt8] = Array(repeating: 0, count: 10) + [0xFF, 0xFF]

    /// The address for an IPv6 socket; an IPv4 address is mapped.
    var mapped: PeerAddress {
        ip.count == 16 ? self : PeerAddress(ip: PeerAddress.mappedPrefix + ip, port: port)
    }

    private static func unmapped(_ ip: [UInt8]) -> [UInt8] {
        ip.count == 16 && ip.starts(with: mappedPrefix) ? Array(ip.suffix(4)) : ip
    }
}

extension SocketAddress {
    init(_ peer: PeerAddress) throws {
        try self.init(ipAddress: peer.host, port: Int(peer.port))
    }
}
