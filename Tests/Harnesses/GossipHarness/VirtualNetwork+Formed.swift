import ProtocolInspection
import Model

@testable import Gossip

extension VirtualNetwork {
    /// Starts all machines as members that know each other but have exchanged no packet; real joins
    /// are too slow for hundreds.
    func startFormed() throws {
        let seats = machines.map {
            FormedCluster.Seat(
                key: $0.key, boot: BootID(UInt64(1 + $0.number)),
                address: VirtualNetwork.address($0.number),
                metadata: VirtualNetwork.metadata($0.number))
        }
        let cluster = try FormedCluster(seats, nonce: 9, scheme: scheme, at: now)
        var configuration = GossipConfiguration(profile: profile)
        configuration.mutation = mutation
        for (number, seat) in seats.enumerated() {
            machines[number].membership = try Membership(
                seat, of: cluster, configuration: configuration, seed: random.next(),
                wallTime: wallTime, at: now)
            machines[number].streamKey = seat.key.publicKey
            tell(number, .wallClock(wallTime))
        }
    }

    /// How many entries of all member lists say that a member has failed.
    var failedCount: Int { machines.reduce(0) { $0 + ($1.membership?.table.dead.count ?? 0) } }

    /// How many packets all machines have sent.
    var packetsSent: Int { machines.reduce(0) { $0 + $1.packetsSent } }
}
