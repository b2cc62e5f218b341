import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// When many nodes join at once, the joiners learn of each other from their sponsors instead of by
/// gossip.
@Suite struct RecentJoinerTests {
    /// Makes the remaining machines join at about the same time, each through one of the first
    /// `sponsors` machines.
    ///
    /// - Returns: The time from the last join request until all member lists are complete.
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
    func `nodes that join at once all know each other a moment later`(sponsors: Int) throws {
        var times: [Duration] = []
        for seed in 1...10 {
            let network = VirtualNetwork(seed: UInt64(seed), count: 40)
            times.append(try joinAtOnce(network, sponsors: sponsors))
            // Gossiping about each joiner would take four times as many packets.
            #expect((network.recorded?.count ?? 0) <= 40 * 30, "seed \(seed)")
        }
        times.sort()
        #expect(times[5] <= .milliseconds(500))
        // The slowest run may take longer: sponsors learn of each other's joiners by gossip, and a
        // sponsor that misses a join gives its own joiners an incomplete member list.
        #expect(times[9] <= .seconds(5))
    }

    @Test(.slow) func `joiners beyond the sponsors' limit rely on gossip`() throws {
        let network = VirtualNetwork(
            seed: 1, count: 3 + 2 * GossipConfiguration.recentJoinersMax)
        #expect(try joinAtOnce(network, sponsors: 3) <= .seconds(10))
    }

    @Test func `a joiner may sponsor the next at once`() throws {
        let network = VirtualNetwork(seed: 2, count: 20)
        try network.bootstrap()
        for number in 1..<20 {
            try network.join(number, by: network.token(from: number - 1), seeds: [number - 1])
            network.run(for: .seconds(1), until: { network.machines[number].notes.joinedAt != nil })
        }
        let time = network.run(for: .seconds(60), until: { network.allSee(0..<20) })
        #expect(time <= .seconds(5))
    }

    @Test(.slow) func `joiners find each other when their sponsor dies at once`() throws {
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

    // MARK: A sponsor's state

    private func node(_ number: Int) -> NodeID {
        VirtualNetwork(seed: 1, count: number + 1).id(number)
    }

    private func leaveMessage(_ incarnation: Int) -> Rumour {
        .leave(LeaveStatement(subject: node(0), incarnation: UInt64(incarnation)))
    }

    @Test func `a joiner is sent the news since its join, once`() {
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

    @Test func `more news delays sending, up to the first rumour's deadline`() {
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

    @Test func `one joiner beyond the sponsors' limit switches all to ordinary gossip`() {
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

    @Test func `the news kept for joiners is bounded`() {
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
