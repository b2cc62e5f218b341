import Gossip
import Logging
import Model
import NodeIO

/// The address that a restarted node advertises if it has a wildcard bind and no `--advertise`.
///
/// The node prefers its previous address, which peers know. A fresh choice could be wrong: the
/// default route may lead to another network, or the machine may get its addresses after the daemon
/// starts.
enum RestartAddress: Equatable {
    /// The machine still has the address that peers know.
    case same([UInt8])
    /// The known address is gone; this new one has a route to the peers.
    case moved([UInt8])
    /// No route to the peers; keep the known address for when the network is back.
    case cutOff([UInt8])
    /// No route to the peers, and no usable former address.
    case none
    /// No peers are on other machines, so the address is chosen as at the node's first start.
    case free

    /// How long a node waits for its former address to appear.
    static let wait: Duration = .seconds(10)
    /// The polling interval while waiting for the address.
    private static let lookInterval: Duration = .milliseconds(250)

    /// Chooses a restarted node's address from the machine's current addresses and routes.
    ///
    /// - Parameters:
    ///   - known: The addresses stored on disk.
    ///   - isIPv6: Whether the node's sockets accept IPv6.
    ///   - isOwn: Whether the machine has an address.
    ///   - source: The source address for packets to a destination.
    init(
        _ known: KnownAddresses, isIPv6: Bool, isOwn: ([UInt8]) -> Bool,
        source: ([UInt8]) -> [UInt8]?
    ) {
        func isUsable(_ address: PeerAddress) -> Bool {
            !address.isLoopback && (address.ip.count == 4 || isIPv6)
        }
        let former = known.own.flatMap { isUsable($0) ? $0.ip : nil }
        let others = known.others.filter(isUsable)
        if let former, isOwn(former) {
            self = .same(former)
        } else if others.isEmpty {
            self = .free
        } else if let way = others.compactMap({ source($0.ip) }).first(where: { way in
            !PeerAddress(ip: way, port: 0).isLoopback
        }) {
            self = .moved(way)
        } else {
            self = former.map { .cutOff($0) } ?? .none
        }
    }

    /// The address to advertise; `nil` if it can be chosen as at a first start.
    ///
    /// - Throws: `StartFailure` if peers could not reach any address.
    static func ip(_ known: KnownAddresses, isIPv6: Bool, logger: Logger) async throws -> [UInt8]? {
        func look() -> RestartAddress {
            RestartAddress(
                known, isIPv6: isIPv6, isOwn: DaemonSettings.isOwn, source: DaemonSettings.source)
        }
        var found = look()
        let former = known.own?.host ?? "none"
        if found.mayGetBetter {
            logger.info(
                "this machine does not have the node's address (\(former)) yet; waiting for it")
        }
        for _ in 0..<Int(wait / lookInterval) where found.mayGetBetter {
            try await Task.sleep(for: lookInterval)
            found = look()
        }
        switch found {
        case .same(let ip): return ip
        case .free: return nil
        case .moved(let ip):
            logger.warning(
                """
                this machine no longer has the node's address \(former); advertising \
                \(PeerAddress(ip: ip, port: 0).host) instead. If that is wrong, set --advertise
                """)
            return ip
        case .cutOff(let ip):
            logger.warning(
                """
                this machine has no route to the other members; still advertising \(former). If the \
                machine gets a different address, restart the daemon
                """)
            return ip
        case .none:
            throw StartFailure(
                "this machine has no address that other members can reach; check its network, or "
                    + "set --advertise HOST:PORT, and restart the daemon")
        }
    }

    private var mayGetBetter: Bool {
        switch self {
        case .moved, .cutOff, .none: true
        case .same, .free: false
        }
    }
}

extension PeerAddress {
    var isLoopback: Bool {
        ip.count == 4 ? ip.first == 127 : ip == Array(repeating: 0, count: 15) + [1]
    }
}
