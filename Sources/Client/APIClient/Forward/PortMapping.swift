package import ControlAPI
import NIOCore

/// A local port, and the port in a task to which it leads.
package struct PortMapping: Hashable, Sendable {
    /// The IP address that the user has named, which opens the port to all who reach it.
    private(set) var address: String?
    /// The local port; 0 picks any free port.
    var local: UInt16
    /// The port in the task.
    package var remote: UInt16

    /// Where a browser finds the port.
    package var url: String { "http://\(text(on: address ?? Self.loopback))" }

    /// The maximum number of ports that one client forwards.
    static let countMax = 64
    /// Where a port listens unless the user names an address.
    static let loopback = "127.0.0.1"

    /// Reads `[[ADDRESS:]LOCAL:]PORT`, also with docker's `/tcp`.
    init(_ text: String) throws(InvalidInput) {
        let shown = text.isEmpty ? "''" : text
        guard !text.hasSuffix("/udp") else { throw InvalidInput("\(shown): only TCP is forwarded") }
        var parts = text.dropLast(text.hasSuffix("/tcp") ? 4 : 0)
            .split(separator: ":", omittingEmptySubsequences: false)
        if parts.count > 2 {
            var host = parts.dropLast(2).joined(separator: ":")
            if host.hasPrefix("["), host.hasSuffix("]") { host = "\(host.dropFirst().dropLast())" }
            if host == "localhost" { host = Self.loopback }
            guard (try? SocketAddress(ipAddress: host, port: 0)) != nil else {
                throw InvalidInput(
                    "\(shown): expected an IP address before the ports, as in 0.0.0.0:8888:8888 or "
                        + "[::1]:8888:8888")
            }
            address = host
            parts = Array(parts.suffix(2))
        }
        let ports = parts.compactMap { $0.allSatisfy(\.isNumber) ? UInt16($0) : nil }
        guard ports.count == parts.count, let local = ports.first,
            let remote = ports.last, remote > 0
        else {
            throw InvalidInput(
                "\(shown): expected [LOCAL:]PORT with ports from 1 to 65535, such as 8888 or "
                    + "18888:8888")
        }
        (self.local, self.remote) = (local, remote)
    }

    /// The local port on an IP address, as a URL has it.
    func text(on host: String) -> String {
        host.contains(":") ? "[\(host)]:\(local)" : "\(host):\(local)"
    }

    /// Reads all ports of a command line.
    package static func list(_ texts: [String]) throws(InvalidInput) -> [PortMapping] {
        guard texts.count <= countMax else {
            throw InvalidInput("too many ports; the limit is \(countMax)")
        }
        var all: [PortMapping] = []
        for text in texts {
            let mapping = try PortMapping(text)
            let isRepeated = all.contains {
                $0.local == mapping.local && $0.address == mapping.address
            }
            guard mapping.local == 0 || !isRepeated else {
                throw InvalidInput("\(text): the local port \(mapping.local) is given twice")
            }
            all.append(mapping)
        }
        return all
    }
}
