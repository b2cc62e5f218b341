import Glibc

/// Finds a free TCP port for the rendezvous of a task's ranks.
struct FreePorts {
    /// The ports to choose from: below Linux's ephemeral range, which outgoing connections use.
    static let range: Range<UInt16> = 20_000..<29_000

    /// The last port assigned; ports rotate, so that none is reassigned before its task binds it.
    private var last = UInt16.random(in: FreePorts.range)

    /// The next port that nobody has bound; `nil` if there is none.
    mutating func next() -> UInt16? {
        for _ in Self.range {
            last = last + 1 < Self.range.upperBound ? last + 1 : Self.range.lowerBound
            if Self.isFree(last) { return last }
        }
        return nil
    }

    private static func isFree(_ port: UInt16) -> Bool {
        let probe = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard probe >= 0 else { return false }
        defer { close(probe) }
        var address = sockaddr_in()
        (address.sin_family, address.sin_port) = (sa_family_t(AF_INET), port.bigEndian)
        return withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(probe, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }
}
