import Glibc
import Model
import NIOCore
import NodeIO

/// Parses addresses: host names, IPv4, or IPv6 in brackets.
extension DaemonSettings {
    /// Parses HOST:PORT; a name resolves to its first address.
    static func address(_ text: String, option: String) throws -> PeerAddress {
        let (host, port) = try hostAndPort(text, option: option)
        guard let port else { throw StartFailure("\(option) \(text): expected HOST:PORT") }
        guard let first = addresses(of: host).first else {
            throw StartFailure(
                "\(option) \(text): could not resolve \(host); check the spelling, or use an IP "
                    + "address")
        }
        return PeerAddress(ip: first, port: port)
    }

    /// Resolves the seeds to all of their addresses, in order.
    ///
    /// - Throws: `StartFailure` if a seed is malformed, or if none resolves.
    static func seeds(_ texts: [String]) throws -> [PeerAddress] {
        var found: [PeerAddress] = []
        for text in texts {
            let (host, port) = try hostAndPort(text, option: "join")
            for ip in addresses(of: host) {
                let seed = PeerAddress(ip: ip, port: port ?? portUsual)
                if !found.contains(seed) { found.append(seed) }
            }
        }
        guard !found.isEmpty else {
            throw StartFailure(
                "join \(texts.joined(separator: " ")): could not resolve any seed; check the "
                    + "spelling, or use IP addresses")
        }
        return found
    }

    static func hostAndPort(
        _ text: String, option: String
    ) throws -> (host: String, port: UInt16?) {
        let malformed = StartFailure("\(option) \(text): expected HOST:PORT")
        var host = text[...]
        var port: UInt16?
        let isBareAddress = text.filter { $0 == ":" }.count > 1 && !text.hasPrefix("[")
        guard !isBareAddress else {
            throw StartFailure("\(option) \(text): expected [ADDRESS]:PORT for IPv6")
        }
        if let colon = text.lastIndex(of: ":"), !text.hasSuffix("]") {
            guard let number = UInt16(text[text.index(after: colon)...]) else { throw malformed }
            port = number
            host = text[..<colon]
        }
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        guard !host.isEmpty, !host.contains(where: \.isWhitespace) else { throw malformed }
        return (String(host), port)
    }

    /// Resolves a host to its IPv4 addresses, or to IPv6 if it has none.
    private static func addresses(of host: String) -> [[UInt8]] {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(host, nil, &hints, &list) == 0 else { return [] }
        defer { freeaddrinfo(list) }
        var found: [[UInt8]] = []
        var next = list
        while let entry = next?.pointee {
            next = entry.ai_next
            if let address = entry.ai_addr, let ip = ip(in: address) { found.append(ip) }
        }
        let old = found.filter { $0.count == 4 }
        return old.isEmpty ? found : old
    }

    /// The IP address in a socket address; `nil` for one of another family.
    private static func ip(in address: UnsafeRawPointer) -> [UInt8]? {
        switch Int32(address.load(as: sa_family_t.self)) {
        case AF_INET: withUnsafeBytes(of: address.load(as: sockaddr_in.self).sin_addr, Array.init)
        case AF_INET6:
            withUnsafeBytes(of: address.load(as: sockaddr_in6.self).sin6_addr, Array.init)
        default: nil
        }
    }
}

extension DaemonSettings {
    /// The source address for packets to a peer; nothing is sent.
    ///
    /// Returns an IPv6 address only if `isIPv6` is set.
    static func ownAddress(towards peer: PeerAddress?, isIPv6: Bool) -> [UInt8] {
        // Routing to a documentation-range address reveals the outgoing interface.
        let outside: [[UInt8]] = [
            [192, 0, 2, 1], [0x20, 0x01, 0x0D, 0xB8] + Array(repeating: 0, count: 11) + [1],
        ]
        let targets = [peer?.ip].compactMap { $0 } + outside
        for target in targets where target.count == 4 || isIPv6 {
            if let own = source(towards: target) { return own }
        }
        return [127, 0, 0, 1]
    }

    /// Whether this machine currently has the address.
    static func isOwn(_ ip: [UInt8]) -> Bool {
        withSocket(for: ip, port: 0) { Glibc.bind($0, $1, $2) == 0 } ?? false
    }

    /// The source address for packets to `ip`; `nil` without a route.
    static func source(towards ip: [UInt8]) -> [UInt8]? {
        // Any nonzero port works: nothing is sent.
        withSocket(for: ip, port: 9) { descriptor, target, sizeBytes in
            guard connect(descriptor, target, sizeBytes) == 0 else { return nil }
            var (own, sizeBytes) = (sockaddr_storage(), sizeBytes)
            return withUnsafeMutablePointer(to: &own) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    getsockname(descriptor, $0, &sizeBytes) == 0 ? Self.ip(in: $0) : nil
                }
            }
        }
    }

    /// Calls `body` with a new UDP socket and the socket address for `ip` and `port`.
    private static func withSocket<Value>(
        for ip: [UInt8], port: Int, _ body: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Value?
    ) -> Value? {
        let host = PeerAddress(ip: ip, port: 0).host
        guard let address = try? SocketAddress(ipAddress: host, port: port) else { return nil }
        return address.withSockAddr { pointer, sizeBytes in
            let descriptor = socket(Int32(pointer.pointee.sa_family), Int32(SOCK_DGRAM.rawValue), 0)
            guard descriptor >= 0 else { return nil }
            defer { close(descriptor) }
            return body(descriptor, pointer, socklen_t(sizeBytes))
        }
    }
}
