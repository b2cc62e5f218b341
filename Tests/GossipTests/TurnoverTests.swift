import Foundation
import GossipFixtures
import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Many nodes join and leave, while a few stay.
@Suite struct TurnoverTests {
    /// Each joiner is sent all earlier members, so the run time is quadratic in this count.
    private static let joinCount =
        ProcessInfo.processInfo.environment["MAGPIE_TURNOVER_JOINS"].flatMap { Int($0) } ?? 200
    private let staying = 0..<5

    @Test(.slow) func `nodes join and leave: nobody returns, nobody is dead, and little is kept`()
        throws
    {
        let visitors = staying.count..<staying.count * (1 + Self.joinCount / staying.count)
        let network = try form(count: visitors.upperBound)
        let tokens = try staying.map { try network.token(from: $0, lifetime: .seconds(86_400)) }
        for first in stride(from: visitors.lowerBound, to: visitors.upperBound, by: staying.count) {
            let wave = first..<first + staying.count
            for sponsor in staying {
                try network.join(first + sponsor, by: tokens[sponsor], seeds: [sponsor])
            }
            // Rumours miss a node now and then; a member list exchange repairs that.
            let present = Array(staying) + wave
            let isComplete = {
                present.allSatisfy { one in
                    present.allSatisfy { network.state(of: $0, at: one) == .alive }
                }
            }
            network.run(for: .seconds(1))
            network.run(for: .seconds(10), until: isComplete)
            try #require(isComplete(), "\(wave)")
            for visitor in wave { network.tell(visitor, .leave) }
            network.run(for: .milliseconds(500))
            for visitor in wave {
                try #require(everSeenLiving(by: visitor, in: network) <= 2 * staying.count)
                network.kill(visitor)
                network.machines[visitor].disk = [:]
                network.machines[visitor].notes = VirtualNetwork.Notes()
            }
        }
        network.run(for: .seconds(60))
        for machine in network.machines[staying] {
            let histories = Dictionary(grouping: machine.notes.changes, by: \.member)
            let odd = visitors.filter {
                histories[network.id($0)]?.map(\.state) != [.alive, .left]
            }
            #expect(odd.isEmpty)
            #expect(!machine.notes.changes.contains { $0.state == .dead })
            #expect(machine.membership?.rumourCount == 0)
            // Each node that joined and left costs three stored statements: its admission, its last
            // alive message and its leave message.
            let rows = machine.disk[.membership, default: [:]].values
            #expect(rows.reduce(0) { $0 + $1.count } <= 600 * network.machines.count)
        }
    }

    @Test(.slow) func `after 10,000 joins a joiner sees live members at once, and revives none`()
        throws
    {
        let network = try formAfterTenThousand()
        network.delayMax = .milliseconds(100)
        try network.join(5, by: network.token())
        network.run(for: .seconds(5)) { network.machines[5].notes.joinedAt != nil }
        #expect(staying.allSatisfy { network.state(of: $0, at: 5) == .alive })
        network.run(for: .seconds(10))
        #expect(network.allSee(0...5))
        #expect(network.machines[5].membership?.memberCount == 10_006)
        #expect(everSeenLiving(by: 5, in: network) == staying.count)
        // The joiner does not gossip the records of past members back to the others.
        #expect(network.machines[5].bytesSent < 20_000)
    }

    @Test(.slow) func `after 10,000 joins an idle cluster sends no more than before`() throws {
        let network = try formAfterTenThousand()
        let before = network.machines[1].bytesSent
        network.run(for: .seconds(900))
        #expect(network.machines[1].bytesSent - before < 900 * 500)
    }

    @Test(.slow)
    func `after 10,000 joins most nodes restart, and the one that does not is found dead`()
        throws
    {
        let network = try formAfterTenThousand()
        for number in 1...4 { network.kill(number) }
        for number in 1...3 { try network.start(number) }
        network.run(for: .seconds(8))
        #expect(network.allSee(0...3))
        #expect((0...3).allSatisfy { network.state(of: 4, at: $0) == .dead })
        #expect(network.deaths(of: 0...3, seenBy: staying, since: .zero) == 0)
    }

    @Test(.slow)
    func `a departed sponsor comes first in a member list while its joiner is alive`()
        throws
    {
        let network = try formAfterTenThousand()
        try network.join(5, by: network.token(from: 4), seeds: [4])
        network.run(for: .seconds(5))
        network.tell(4, .leave)
        network.run(for: .seconds(5))
        network.kill(4)
        try network.join(6, by: network.token())
        network.run(for: .seconds(5)) { network.machines[6].notes.joinedAt != nil }
        #expect(network.state(of: 4, at: 6) == .left)
        #expect(network.state(of: 5, at: 6) == .alive)
    }

    @Test func `a forged leave message beside a genuine alive message removes nobody`() throws {
        let network = try form(count: staying.count)
        let thief = try #require(network.machines[4].membership)
        network.kill(4)
        try network.start(3)
        let aliveMessage = try #require(network.machines[3].membership?.own)
        var leaveMessage = LeaveStatement(
            subject: aliveMessage.subject, incarnation: aliveMessage.incarnation)
        leaveMessage.signature = thief.identity.key.sign(
            leaveMessage.statement(in: try #require(thief.clusterID)))
        network.speak(
            as: 4, boot: thief.boot, to: 0, .rumours([.alive(aliveMessage), .leave(leaveMessage)]))
        #expect(network.machines[0].membership?.table[aliveMessage.subject]?.alive == aliveMessage)
        #expect(network.state(of: 3, at: 0) == .alive)
        #expect(network.machines[0].notes.dropped["forged statement"] == 1)
    }

    private func everSeenLiving(by observer: Int, in network: VirtualNetwork) -> Int {
        Set(network.machines[observer].notes.changes.filter { $0.state != .left }.map(\.member))
            .count
    }

    private func form(count: Int) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: 1, count: count)
        try network.bootstrap()
        for number in staying.dropFirst() { try network.join(number, by: network.token()) }
        network.run(for: .seconds(10))
        return network
    }

    /// Forms a cluster whose disks hold the rows of 10,000 nodes that joined and left.
    private func formAfterTenThousand() throws -> VirtualNetwork {
        let network = try form(count: staying.count + 2)
        let token = try network.token()
        let rows = (0..<10_000).flatMap { number in
            PastVisitor.rows(
                number, by: token, sponsor: network.machines[0].key, scheme: network.scheme)
        }
        for number in staying {
            network.store(rows, number)
            try network.start(number)
        }
        network.run(for: .seconds(10))
        return network
    }
}
