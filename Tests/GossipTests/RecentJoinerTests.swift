import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Many that join at once: their hosts tell them of each other, and nobody gossips about them to them.
@Suite struct RecentJoinerTests {
    /// Lets machines join at once, each by one of the first `sponsors`.
    ///
    /// - Returns: How long after the last request all lists are full.
    private func joinAtOnce(
        _ network: VirtualNetwork, sponsors: Int, within spread: Duration = .milliseconds(100)
    ) throws -> Duration {
        try network.bootstrap()
        for number in 1..<sponsors {
            try network.join(number, by: network.token())
            network.run(for: .milliseconds(20))
        }
        network.run(for: .seconds(10))
        network.recorded = []
        let begin = network.now
        let joiners = (sponsors..<network.machines.count)
            .map { (number: $0, at: begin + network.random.duration(upTo: spread)) }
            .sorted { $0.at < $1.at }
        for joiner in joiners {
            network.run(for: joiner.at - network.now)
            let sponsor = Int(network.random.next() % UInt64(sponsors))
            try network.join(joiner.number, by: network.token(from: sponsor), seeds: [sponsor])
        }
        return network.run(
            for: .seconds(60), until: { network.allSee(network.machines.indices) })
    }

    @Test(.slow, arguments: [1, 3, 10])
    func `many that join at once all know each other a moment later`(sponsors: Int) throws {
        var times: [Duration] = []
        for seed in 1...10 {
            let network = VirtualNetwork(seed: UInt64(seed), count: 40)
            times.append(try joinAtOnce(network, sponsors: sponsors))
            // An epidemic about each newcomer takes four times as many.
            #expect((network.recorded?.count ?? 0) <= 40 * 30, "seed \(seed)")
        }
        times.sort()
        #expect(times[5] <= .milliseconds(500))
        // Hosts gossip among each other, and what a host misses its guests do, too.
        #expect(times[9] <= .seconds(5))
    }

    @Test(.slow) func `more than hosts look after are told by everybody`() throws {
        let network = VirtualNetwork(
            seed: 1, count: 3 + 2 * GossipConfiguration.recentJoinersMax)
        #expect(try joinAtOnce(network, sponsors: 3) <= .seconds(10))
    }

    @Test func `a newcomer may let in the next at once`() throws {
        let network = VirtualNetwork(seed: 2, count: 20)
        try network.bootstrap()
        for number in 1..<20 {
            try network.join(number, by: network.token(from: number - 1), seeds: [number - 1])
            network.run(for: .seconds(1), until: { network.machines[number].notes.joinedAt != nil })
        }
        let time = network.run(for: .seconds(60), until: { network.allSee(0..<20) })
        #expect(time <= .seconds(5))
    }

    @Test(.slow) func `newcomers find each other when their host ends at once`() throws {
        for seed in 1...10 {
            let network = VirtualNetwork(seed: UInt64(seed), count: 20)
            try network.bootstrap()
            let token = try network.token()
            for number in 1..<20 { try network.join(number, by: token) }
            network.run(
                for: .seconds(1),
                until: { network.machines.dropFirst().allSatisfy { $0.notes.joinedAt != nil } })
            network.kill(0)
            let time = network.run(for: .seconds(60), until: { network.allSee(1..<20) })
            #expect(time <= .seconds(20), "seed \(seed)")
        }
    }

    // MARK: What a host keeps

    private func node(_ number: Int) -> NodeID {
        VirtualNetwork(seed: 1, count: number + 1).id(number)
    }

    private func leaveMessage(_ incarnation: Int) -> Rumour {
        .leave(LeaveStatement(subject: node(0), incarnation: UInt64(incarnation)))
    }

    @Test func `a guest is told what is news since it came, and once`() {
        var joiners = RecentJoiners()
        let (now, end) = (Instant.zero + .seconds(1), Instant.zero + .seconds(9))
        joiners.keep(leaveMessage(0), tellAt: now, atLatest: now)
        #expect(joiners.due == nil, "there is nobody to tell it to")
        joiners.welcome(node(1), until: end, at: now)
        joiners.keep(leaveMessage(1), tellAt: now, atLatest: now)
        joiners.welcome(node(2), until: end, at: now)
        joiners.keep(leaveMessage(2), tellAt: end, atLatest: end)
        #expect(joiners.due == now, "later news does not put off what waits")
        let told = joiners.takeNews(at: now)
        #expect(told.first { $0.joiner == node(1) }?.news.count == 2)
        #expect(told.first { $0.joiner == node(2) }?.news.count == 1)
        #expect(joiners.due == nil && joiners.takeNews(at: now).isEmpty)
        joiners.keep(leaveMessage(3), tellAt: end, atLatest: end)
        #expect(joiners.takeNews(at: end).count == 2, "what came in its time it is told")
        joiners.keep(leaveMessage(4), tellAt: end, atLatest: end)
        #expect(joiners.due == nil && !joiners.hasSponsor(node(1), at: end))
    }

    @Test func `news that keeps coming puts off the telling, up to the first one's latest time`() {
        var joiners = RecentJoiners()
        let now = Instant.zero + .seconds(1)
        joiners.welcome(node(1), until: now + .seconds(9), at: now)
        for (number, due) in [25, 45, 65, 75, 75].enumerated() {
            let heard = now + .milliseconds(20) * number
            joiners.keep(
                leaveMessage(number), tellAt: heard + .milliseconds(25),
                atLatest: heard + .milliseconds(75))
            #expect(joiners.due == now + .milliseconds(due))
        }
    }

    @Test func `hosts look after so many newcomers, and with one more all are told by everybody`() {
        var joiners = RecentJoiners()
        let (now, end) = (Instant.zero + .seconds(1), Instant.zero + .seconds(9))
        let network = VirtualNetwork(seed: 1, count: GossipConfiguration.recentJoinersMax + 1)
        for number in 0..<GossipConfiguration.recentJoinersMax {
            joiners.came(network.id(number), until: end, at: now)
        }
        #expect(joiners.hasSponsor(network.id(0), at: now))
        joiners.came(network.id(0), until: end, at: now)
        #expect(joiners.hasSponsor(network.id(0), at: now), "who comes twice takes one place")
        joiners.welcome(network.id(GossipConfiguration.recentJoinersMax), until: end, at: now)
        joiners.keep(leaveMessage(1), tellAt: now, atLatest: now)
        #expect(joiners.due == nil, "one too many is no guest")
        #expect(!joiners.hasSponsor(network.id(0), at: now))
        joiners.came(network.id(0), until: end + .seconds(1), at: end)
        #expect(joiners.hasSponsor(network.id(0), at: end), "the others have had their time")
    }

    @Test func `so much news is kept for guests, and not one rumour more`() {
        var joiners = RecentJoiners()
        let (now, end) = (Instant.zero + .seconds(1), Instant.zero + .seconds(9))
        joiners.welcome(node(1), until: end, at: now)
        for number in 0...GossipConfiguration.newsForJoinersMax {
            joiners.keep(leaveMessage(number), tellAt: now, atLatest: now)
        }
        let told = joiners.takeNews(at: now)
        #expect(told.map(\.news.count) == [GossipConfiguration.newsForJoinersMax])
        #expect(told.first?.news.last == leaveMessage(GossipConfiguration.newsForJoinersMax - 1))
    }
}
