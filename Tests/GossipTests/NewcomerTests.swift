import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Many that join at once: their hosts tell them of each other, and nobody gossips about them to them.
@Suite struct NewcomerTests {
    /// Lets machines join at once, each by one of the first `hosts`.
    ///
    /// - Returns: How long after the last request all lists are full.
    private func joinAtOnce(
        _ network: VirtualNetwork, hosts: Int, within spread: Duration = .milliseconds(100)
    ) throws -> Duration {
        try network.found()
        for number in 1..<hosts {
            try network.join(number, by: network.token())
            network.run(for: .milliseconds(20))
        }
        network.run(for: .seconds(10))
        network.recorded = []
        let begin = network.now
        let newcomers = (hosts..<network.machines.count)
            .map { (number: $0, at: begin + network.random.duration(upTo: spread)) }
            .sorted { $0.at < $1.at }
        for newcomer in newcomers {
            network.run(for: newcomer.at - network.now)
            let host = Int(network.random.next() % UInt64(hosts))
            try network.join(newcomer.number, by: network.token(from: host), seeds: [host])
        }
        return network.run(
            for: .seconds(60), until: { network.allSee(network.machines.indices) })
    }

    @Test(.slow, arguments: [1, 3, 10])
    func `many that join at once all know each other a moment later`(hosts: Int) throws {
        var times: [Duration] = []
        for seed in 1...10 {
            let network = VirtualNetwork(seed: UInt64(seed), count: 40)
            times.append(try joinAtOnce(network, hosts: hosts))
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
            seed: 1, count: 3 + 2 * GossipConfiguration.newcomersMax)
        #expect(try joinAtOnce(network, hosts: 3) <= .seconds(10))
    }

    @Test func `a newcomer may let in the next at once`() throws {
        let network = VirtualNetwork(seed: 2, count: 20)
        try network.found()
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
            try network.found()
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

    private func goodbye(_ incarnation: Int) -> Rumour {
        .leave(LeaveStatement(subject: node(0), incarnation: UInt64(incarnation)))
    }

    @Test func `a guest is told what is news since it came, and once`() {
        var newcomers = Newcomers()
        let (now, end) = (Instant.zero + .seconds(1), Instant.zero + .seconds(9))
        newcomers.keep(goodbye(0), tellAt: now, atLatest: now)
        #expect(newcomers.due == nil, "there is nobody to tell it to")
        newcomers.welcome(node(1), until: end, at: now)
        newcomers.keep(goodbye(1), tellAt: now, atLatest: now)
        newcomers.welcome(node(2), until: end, at: now)
        newcomers.keep(goodbye(2), tellAt: end, atLatest: end)
        #expect(newcomers.due == now, "later news does not put off what waits")
        let told = newcomers.takeNews(at: now)
        #expect(told.first { $0.guest == node(1) }?.news.count == 2)
        #expect(told.first { $0.guest == node(2) }?.news.count == 1)
        #expect(newcomers.due == nil && newcomers.takeNews(at: now).isEmpty)
        newcomers.keep(goodbye(3), tellAt: end, atLatest: end)
        #expect(newcomers.takeNews(at: end).count == 2, "what came in its time it is told")
        newcomers.keep(goodbye(4), tellAt: end, atLatest: end)
        #expect(newcomers.due == nil && !newcomers.hasHost(node(1), at: end))
    }

    @Test func `news that keeps coming puts off the telling, up to the first one's latest time`() {
        var newcomers = Newcomers()
        let now = Instant.zero + .seconds(1)
        newcomers.welcome(node(1), until: now + .seconds(9), at: now)
        for (number, due) in [25, 45, 65, 75, 75].enumerated() {
            let heard = now + .milliseconds(20) * number
            newcomers.keep(
                goodbye(number), tellAt: heard + .milliseconds(25),
                atLatest: heard + .milliseconds(75))
            #expect(newcomers.due == now + .milliseconds(due))
        }
    }

    @Test func `hosts look after so many newcomers, and with one more all are told by everybody`() {
        var newcomers = Newcomers()
        let (now, end) = (Instant.zero + .seconds(1), Instant.zero + .seconds(9))
        let network = VirtualNetwork(seed: 1, count: GossipConfiguration.newcomersMax + 1)
        for number in 0..<GossipConfiguration.newcomersMax {
            newcomers.came(network.id(number), until: end, at: now)
        }
        #expect(newcomers.hasHost(network.id(0), at: now))
        newcomers.came(network.id(0), until: end, at: now)
        #expect(newcomers.hasHost(network.id(0), at: now), "who comes twice takes one place")
        newcomers.welcome(network.id(GossipConfiguration.newcomersMax), until: end, at: now)
        newcomers.keep(goodbye(1), tellAt: now, atLatest: now)
        #expect(newcomers.due == nil, "one too many is no guest")
        #expect(!newcomers.hasHost(network.id(0), at: now))
        newcomers.came(network.id(0), until: end + .seconds(1), at: end)
        #expect(newcomers.hasHost(network.id(0), at: end), "the others have had their time")
    }

    @Test func `so much news is kept for guests, and not one rumour more`() {
        var newcomers = Newcomers()
        let (now, end) = (Instant.zero + .seconds(1), Instant.zero + .seconds(9))
        newcomers.welcome(node(1), until: end, at: now)
        for number in 0...GossipConfiguration.newsForGuestsMax {
            newcomers.keep(goodbye(number), tellAt: now, atLatest: now)
        }
        let told = newcomers.takeNews(at: now)
        #expect(told.map(\.news.count) == [GossipConfiguration.newsForGuestsMax])
        #expect(told.first?.news.last == goodbye(GossipConfiguration.newsForGuestsMax - 1))
    }
}
