package import ControlAPI

/// A local port, and the port in a task to which it leads.
package struct PortMapping: Hashable, Sendable {
    /// The local port; 0 picks any free port.
    var local: UInt16
    /// The port in the task.
    package var remote: UInt16

    /// Where a browser finds the port.
    package var url: String { "http://127.0.0.1:\(local)" }

    /// The maximum number of ports that one client forwards.
    static let countMax = 64

    /// Reads `[LOCAL:]PORT`, and docker's `127.0.0.1:LOCAL:PORT/tcp`.
    init(_ text: String) throws(InvalidInput) {
        let shown = text.isEmpty ? "''" : text
        guard !text.hasSuffix("/udp") else { throw InvalidInput("\(shown): only TCP is forwarded") }
        var parts = text.dropLast(text.hasSuffix("/tcp") ? 4 : 0)
            .split(separator: ":", omittingEmptySubsequences: false)
        if parts.count == 3 {
            guard ["127.0.0.1", "localhost"].contains(parts.removeFirst()) else {
                throw InvalidInput(
                    "\(shown): the client listens on loopback only; give just [LOCAL:]PORT")
            }
        }
        let ports = parts.compactMap { $0.allSatisfy(\.isNumber) ? UInt16($0) : nil }
        guard ports.count == parts.count, ports.count <= 2, let local = ports.first,
            let remote = ports.last, remote > 0
        else {
            throw InvalidInput(
                "\(shown): expected [LOCAL:]PORT with ports from 1 to 65535, such as 8888 or "
                    + "18888:8888")
        }
        (self.local, self.remote) = (local, remote)
    }

    /// Reads all ports of a command line.
    package static func list(_ texts: [String]) throws(InvalidInput) -> [PortMapping] {
        guard texts.count <= countMax else {
            throw InvalidInput("too many ports; the limit is \(countMax)")
        }
        var all: [PortMapping] = []
        for text in texts {
            let mapping = try PortMapping(text)
            guard mapping.local == 0 || !all.contains(where: { $0.local == mapping.local }) else {
                throw InvalidInput("\(text): the local port \(mapping.local) is given twice")
            }
            all.append(mapping)
        }
        return all
    }
}
