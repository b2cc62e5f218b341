import Glibc

/// The addresses at which a task's listener is looked for, in order.
enum LoopbackAddress: CaseIterable, Sendable {
    /// 127.0.0.1; also reaches a listener on all addresses.
    case ipv4
    /// The IPv6 loopback address, `::1`.
    case ipv6
    /// 127.0.1.1, to which the container's host name resolves.
    case hostname

    var family: Int32 { self == .ipv6 ? AF_INET6 : AF_INET }

    /// The address as 32-bit numbers, most significant first.
    private var words: [UInt32] {
        switch self {
        case .ipv4: [0x7F00_0001]
        case .ipv6: [0, 0, 0, 1]
        case .hostname: [0x7F00_0101]
        }
    }

    /// Calls `connect`; returns 0 or the errno.
    func connect(_ socket: Int32, to port: UInt16) -> Int32 {
        func connect<Address>(_ address: Address) -> Int32 {
            withUnsafePointer(to: address) {
                let size = socklen_t(MemoryLayout<Address>.size)
                let generic = UnsafeRawPointer($0).assumingMemoryBound(to: sockaddr.self)
                return Glibc.connect(socket, generic, size) == 0 ? 0 : errno
            }
        }
        guard self == .ipv6 else {
            var address = sockaddr_in()
            (address.sin_family, address.sin_port) = (sa_family_t(family), port.bigEndian)
            address.sin_addr.s_addr = words[0].bigEndian
            return connect(address)
        }
        var address = sockaddr_in6()
        (address.sin6_family, address.sin6_port) = (sa_family_t(family), port.bigEndian)
        address.sin6_addr = in6addr_loopback
        return connect(address)
    }

    /// The inodes of the sockets in this network namespace that listen on this address and port.
    func listeners(on port: UInt16) -> [Substring] {
        let table = self == .ipv6 ? "tcp6" : "tcp"
        let rows = Files.text("/proc/self/net/\(table)")?.split(separator: "\n") ?? []
        // The kernel prints an address as 32-bit words in the machine's byte order.
        let wanted = [words, words.map { _ in 0 }].map { words in
            words.map { Self.hexadecimal($0.bigEndian) }.joined() + ":" + Self.hexadecimal(port)
        }
        var inodes: [Substring] = []
        for row in rows.dropFirst() {
            let columns = row.split(separator: " ")
            // The kernel lists listeners (state 0A) first, so stop at any other state.
            guard columns.count > 9, columns[3] == "0A" else { break }
            if wanted.contains(String(columns[1])) { inodes.append(columns[9]) }
        }
        return inodes
    }

    private static func hexadecimal(_ number: some FixedWidthInteger) -> String {
        let digits = String(number, radix: 16, uppercase: true)
        return String(repeating: "0", count: number.bitWidth / 4 - digits.count) + digits
    }
}
