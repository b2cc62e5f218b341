import Cluster
import Gossip
import Logging
import Model
import NodeIO

/// Where a starting node listens, and which address it advertises.
struct StartAddress: Sendable {
    /// The address to listen on; without `--bind` it takes IPv6 too if the node needs that.
    let bind: PeerAddress
    let routes: HostRoutes
    private let given: PeerAddress
    private let seeds: [PeerAddress]
    /// The node's own choice; `nil` if the operator has set the address.
    private var own: OwnAddress?

    /// The polling interval while the node waits for its address.
    private static let lookInterval: Duration = .milliseconds(250)
    /// The most addresses that a printed `daemon join` names.
    private static let printedMax = 3

    /// Chooses the addresses; a member waits a little for the one that its peers know.
    ///
    /// `known` is `nil` if the stored rows cannot be read, which the core reports.
    ///
    /// - Throws: `StartFailure` if a new node would advertise loopback to other machines.
    init(_ settings: DaemonSettings, _ known: KnownAddresses?, seeds: [PeerAddress], _ log: Logger)
        async throws
    {
        let peers = seeds + (known?.others ?? [])
        bind = Self.bind(settings, for: peers + [known?.own, settings.advertise].compactMap { $0 })
        routes = HostRoutes(allowsIPv6: bind.ip.count == 16)
        (given, self.seeds) = (settings.advertise ?? bind, seeds)
        guard given.isWildcard else {
            if known?.own == nil { try checkLoopback(settings.advertise == nil) }
            return
        }
        guard let former = known?.own, former.ip.count == 4 || routes.allowsIPv6 else {
            let way = peers.lazy.compactMap { [routes] in routes.source(towards: $0.ip) }.first
            own = OwnAddress(current: way ?? routes.defaultAddress)
            return
        }
        var own = OwnAddress(current: former.ip, usual: known?.usualIP)
        if own.isAwaited(by: peers, on: routes) {
            log.info(
                "this machine does not have the node's address (\(former.host)) yet; waiting for it"
            )
        }
        for _ in 0..<Int(OwnAddress.patience / Self.lookInterval)
        where own.isAwaited(by: peers, on: routes) {
            try await Task.sleep(for: Self.lookInterval)
        }
        own.start(among: peers, on: routes)
        self.own = own
        if own.current != former.ip { Self.logMove(to: own.current, usual: own.usual, log) }
    }

    /// Sets the addresses in the node's configuration; `port` is the one that the node has bound.
    func apply(to configuration: inout NodeConfiguration, port: UInt16) {
        configuration.advertise = PeerAddress(
            ip: own?.current ?? given.ip, port: given.port == 0 ? port : given.port)
        configuration.usualIP = own?.usual
        if own == nil, given.isLoopback { configuration.localIPs = routes.addresses.map(\.ip) }
    }

    /// The watch that follows this address while the node runs.
    func watch(_ advertised: PeerAddress, isGiven: Bool) -> NetworkWatch {
        NetworkWatch(advertised, own: own, wasOwn: !isGiven, seeds: seeds)
    }

    /// The addresses at which a machine can join; empty if the node admits no other machine.
    func joinAddresses(_ advertised: PeerAddress) -> [PeerAddress] {
        guard advertised.isLoopback, bind.isWildcard, case let real = routes.addresses,
            !real.isEmpty
        else { return [advertised] }
        return own == nil
            ? []
            : real.prefix(Self.printedMax).map { PeerAddress(ip: $0.ip, port: advertised.port) }
    }

    /// Logs that the node has taken another address.
    static func logMove(to ip: [UInt8], usual: [UInt8]?, _ logger: Logger) {
        let host = PeerAddress(ip: ip, port: 0).host
        guard let usual else { return logger.info("advertising \(host) as this node's address") }
        logger.warning(
            """
            this machine no longer has the node's address \(PeerAddress(ip: usual, port: 0).host); \
            advertising \(host) until it is back. If that is wrong, set --advertise
            """)
    }

    private static func bind(_ settings: DaemonSettings, for addresses: [PeerAddress])
        -> PeerAddress
    {
        let (routes, any) = (HostRoutes(), [UInt8](repeating: 0, count: 16))
        guard settings.hasDefaultBind, routes.canBind(any) else { return settings.bind }
        let lacksIPv4 = HostRoutes(allowsIPv6: false).defaultAddress.first == 127
        let needsIPv6 =
            addresses.contains { $0.ip.count == 16 }
            || lacksIPv4 && routes.addresses.contains { $0.ip.count == 16 }
        return needsIPv6 ? PeerAddress(ip: any, port: settings.bind.port) : settings.bind
    }

    private func checkLoopback(_ isFromBind: Bool) throws {
        guard given.isLoopback, !seeds.isEmpty, seeds.allSatisfy(HostRoutes().isRemote) else {
            return
        }
        let option = isFromBind ? "--bind" : "--advertise"
        let real = HostRoutes().addresses.map { "\(PeerAddress(ip: $0.ip, port: given.port))" }
        throw StartFailure(
            "\(option) \(given): the seed is on another machine, which cannot reach a loopback "
                + "address; leave out \(option)"
                + (real.isEmpty ? "" : ", or use \(real.joined(separator: " or "))"))
    }
}
