import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

private func node(_ number: Int) -> NodeID { NodeID(Wide128(high: 0, low: UInt64(number))) }

@Suite struct ReplayWindowLawTests {
    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `a window agrees with a set that forgets nothing`(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let floor = random.next() % 3_000
        var window = ReplayWindow(above: floor)
        var seen: Set<UInt64> = []
        var highest = floor
        for _ in 0..<3_000 {
            let back = random.next() % (ReplayWindow.width + 200)
            let counter = highest + random.next() % 40 - min(back, highest)
            let isOld = highest >= ReplayWindow.width && counter <= highest - ReplayWindow.width
            let isNew = counter > floor && !isOld && !seen.contains(counter)
            #expect(window.accepts(counter) == isNew, "\(counter) under \(highest)")
            guard isNew else { continue }
            window.insert(counter)
            seen.insert(counter)
            highest = max(highest, counter)
        }
    }

    @Test func `counters up to the replay floor count as seen`() {
        let window = ReplayWindow(above: 10)
        #expect(!window.accepts(10))
        #expect(window.accepts(11))
        #expect(!ReplayWindow(above: .max).accepts(.max))
    }
}

@Suite struct PeerInstanceTests {
    private func packet(_ size: Int) -> Packet {
        Packet(
            bytes: [UInt8](repeating: 0, count: size), source: VirtualNetwork.address(1),
            channel: .datagram)
    }

    @Test func `each channel has its own window`() {
        var instance = PeerSession()
        _ = instance.settle(BootID(1), above: 0)
        instance.take(5_000, via: .datagram)
        let isStreamFresh = instance.admits(BootID(1), 1, via: .stream, at: .zero)
        let isDatagramFresh = instance.admits(BootID(1), 1, via: .datagram, at: .zero)
        #expect(isStreamFresh)
        #expect(!isDatagramFresh)
    }

    @Test func `a former boot ID stays former, and its packets are rate limited`() {
        var instance = PeerSession()
        _ = instance.settle(BootID(1), above: 0)
        _ = instance.settle(BootID(2), above: 0)
        #expect(instance.isRetired(BootID(1)) && !instance.isRetired(BootID(2)))
        let looks = (1...100 as ClosedRange<UInt64>).filter {
            instance.admits(BootID(1), $0, via: .datagram, at: .zero)
        }
        #expect(looks.count == PeerSession.formerPerSecondMax)
        // Found with `simulate run --nodes 3 --faults clone,…`: a node's replaced process kept
        // running, and its stream frames used up the rate limit, so its datagrams were never read.
        var other = instance
        let later = Instant.zero + .seconds(2)
        for counter in 1...100 as ClosedRange<UInt64> {
            let isLookedAt = other.admits(BootID(1), counter, via: .stream, at: later)
            #expect(!isLookedAt)
        }
        let isDatagramLookedAt = other.admits(BootID(1), 101, via: .datagram, at: later)
        #expect(isDatagramLookedAt)
    }

    @Test func `former boot IDs are remembered up to the bound`() {
        var instance = PeerSession()
        for boot in 0...PeerSession.retiredMax {
            _ = instance.settle(BootID(UInt64(boot)), above: 0)
        }
        #expect(instance.retired.count == PeerSession.retiredMax)
        #expect(instance.isRetired(BootID(0)))
        _ = instance.settle(BootID(99), above: 0)
        #expect(instance.retired.count == PeerSession.retiredMax)
        #expect(!instance.isRetired(BootID(0)) && instance.isRetired(BootID(1)))
    }

    @Test func `unproven boot IDs are challenged at intervals, up to the bound`() {
        var instance = PeerSession()
        let first = instance.asks(BootID(1), via: .datagram, at: .zero)
        let early = instance.asks(BootID(1), via: .datagram, at: .zero + .milliseconds(99))
        let again = instance.asks(
            BootID(1), via: .datagram, at: .zero + PeerSession.challengeInterval)
        #expect(first && !early && again)
        for boot in 2...9 as ClosedRange<UInt64> {
            _ = instance.asks(BootID(boot), via: .datagram, at: .zero + .seconds(Int64(boot)))
        }
        #expect(instance.pending.count == PeerSession.pendingMax)
        #expect(instance.pending.map(\.boot.value) == [6, 7, 8, 9])
    }

    @Test func `a bounded number of packets is held until their boot ID is proven`() {
        var instance = PeerSession()
        _ = instance.asks(BootID(1), via: .datagram, at: .zero)
        for _ in 0..<PeerSession.heldMax {
            let isHeld = instance.hold(packet(10), of: BootID(1))
            #expect(isHeld)
        }
        let isOneTooMany = instance.hold(packet(10), of: BootID(1))
        #expect(!isOneTooMany)
        let ofAnother = instance.hold(packet(10), of: BootID(2))
        #expect(!ofAnother)
        let held = instance.settle(BootID(1), above: 0)
        #expect(held.count == PeerSession.heldMax)

        _ = instance.asks(BootID(3), via: .datagram, at: .zero)
        let isLargest = instance.hold(packet(PeerSession.heldSizeBytesMax), of: BootID(3))
        let isOneByteMore = instance.hold(packet(1), of: BootID(3))
        #expect(isLargest && !isOneByteMore)
    }
}

@Suite struct CounterMarksTests {
    @Test func `the replay floor is one to two intervals old`() {
        var marks = CounterMarks(at: .zero)
        var counters: [Instant: UInt64] = [.zero: 0]
        var now = Instant.zero
        var random = SeededGenerator(seed: 4)
        for counter in 1...400 as ClosedRange<UInt64> {
            now = now + random.duration(upTo: .milliseconds(40))
            marks.note(counter - 1, at: now)
            counters[now] = counter
            let floor = marks.floor(at: now, counter: counter)
            let newest = counters.filter { $0.key <= now - .seconds(1) }.values.max() ?? 0
            let oldest = counters.filter { $0.key <= now - .milliseconds(2_100) }.values.max() ?? 0
            #expect(floor <= max(newest, 0) && floor >= oldest)
        }
    }

    @Test func `after a long silence the floor covers all earlier packets`() {
        var marks = CounterMarks(at: .zero)
        marks.note(0, at: .zero + .milliseconds(1_100))
        #expect(marks.floor(at: .zero + .seconds(3_600), counter: 50) == 50)
    }
}

@Suite struct SuspicionTimingTests {
    private struct Row {
        var needed: Int
        var confirmations: Int
        /// The expected suspicion timeout, on a scale from 0 (the longest) to 100 (the shortest).
        var hundredths: Int
    }

    private static let rows = [
        Row(needed: 0, confirmations: 0, hundredths: 100),
        Row(needed: 1, confirmations: 0, hundredths: 0),
        Row(needed: 1, confirmations: 1, hundredths: 100),
        Row(needed: 2, confirmations: 0, hundredths: 0),
        Row(needed: 2, confirmations: 1, hundredths: 63),
        Row(needed: 2, confirmations: 2, hundredths: 100),
        Row(needed: 3, confirmations: 1, hundredths: 50),
        Row(needed: 3, confirmations: 2, hundredths: 79),
        Row(needed: 3, confirmations: 3, hundredths: 100),
        Row(needed: 3, confirmations: 9, hundredths: 100),
    ]

    @Test(arguments: rows.indices)
    func `confirmations shorten the wait logarithmically`(index: Int) {
        let row = SuspicionTimingTests.rows[index]
        let suspicion = Suspicion(
            started: .zero, shortest: .seconds(1), longest: .seconds(101),
            confirmationsNeeded: row.needed)
        let wait = (suspicion.deadline(accusers: 1 + row.confirmations) - .zero).seconds
        #expect(Int((101 - wait).rounded()) == row.hundredths)
    }

    private struct Size {
        var count: Int
        var shortestMillis: Int64
        var needed: Int
    }

    private static let sizes = [
        Size(count: 2, shortestMillis: 3_150, needed: 0),
        Size(count: 3, shortestMillis: 3_150, needed: 1),
        Size(count: 4, shortestMillis: 3_150, needed: 2),
        Size(count: 10, shortestMillis: 3_150, needed: 2),
        Size(count: 100, shortestMillis: 6_300, needed: 2),
        Size(count: 1_000, shortestMillis: 9_450, needed: 2),
    ]

    @Test(arguments: sizes.indices)
    func `the suspicion timeout grows with the size of the cluster`(index: Int) throws {
        let size = SuspicionTimingTests.sizes[index]
        let network = VirtualNetwork(seed: 1, count: 1)
        try network.bootstrap()
        let membership = try #require(network.machines[0].membership)
        let suspicion = SuspicionRules.suspicion(among: size.count, context: membership.context)
        let shortest = suspicion.shortest.nanoseconds / 1_000_000
        #expect(abs(shortest - size.shortestMillis) <= 1)
        #expect(suspicion.longest == suspicion.shortest * 6.0)
        #expect(suspicion.confirmationsNeeded == size.needed)
    }

    @Test func `a local stall extends the suspicion's deadline`() {
        var suspicion = Suspicion(
            started: .zero, shortest: .seconds(1), longest: .seconds(2),
            confirmationsNeeded: 0)
        suspicion.standstill += .seconds(30)
        #expect(suspicion.deadline(accusers: 1) == .zero + .seconds(31))
    }
}

@Suite struct LocalHealthTests {
    @Test func `failures stretch timeouts and successes shrink them, within bounds`() {
        var health = LocalHealth(scoreMax: 3)
        #expect(health.stretch == 1)
        health.improve()
        #expect(health.score == 0)
        health.probeFailed(nacksExpected: 3, nacks: 3)
        #expect(health.score == 0)
        health.probeFailed(nacksExpected: 3, nacks: 1)
        #expect(health.score == 2)
        health.improve()
        health.probeFailed(nacksExpected: 0, nacks: 0)
        #expect(health.score == 2)
        health.wasSuspected()
        health.wasSuspected()
        #expect(health.score == 3)
        #expect(health.stretch == 4)
        health.probeFailed(nacksExpected: 3, nacks: 3)
        #expect(health.score == 2)
        var still = LocalHealth(scoreMax: 8)
        still.stoodStill(forIntervals: 2.5)
        #expect(still.score == 3)
        still.stoodStill(forIntervals: .infinity)
        #expect(still.score == 8)
    }
}

@Suite struct LimitTests {
    @Test func `a rate limit is used up, and refills`() {
        var limit = RateLimit(perSecond: 10, at: .zero)
        #expect((0..<20).count { _ in limit.admits(at: .zero) } == 10)
        let later = Instant.zero + .milliseconds(500)
        #expect(!limit.isFull(at: later))
        #expect((0..<20).count { _ in limit.admits(at: later) } == 5)
        #expect(limit.isFull(at: later + .seconds(1)))
    }

    @Test func `sources are tracked up to the bound, and idle ones are evicted`() {
        func address(_ number: Int) -> PeerAddress {
            PeerAddress(ip: [9, 9, UInt8(number / 256), UInt8(number % 256)], port: 1)
        }
        var limiter = SourceLimiter(at: .zero, packetsPerSecondMax: 2, sourcesMax: 3)
        for number in 0..<3 {
            #expect((0..<5).count { _ in limiter.admits(address(number), at: .zero) } == 2)
        }
        // Once `sourcesMax` sources are tracked, all further sources share one rate limit.
        #expect((3..<9).count { limiter.admits(address($0), at: .zero) } == 2)
        #expect(limiter.count == 3)
        // The limiter forgets its tracked sources once they are idle.
        let later = Instant.zero + .seconds(2)
        #expect((0..<5).count { _ in limiter.admits(address(100), at: later) } == 2)
        #expect(limiter.count == 1)
    }
}

@Suite struct ProbesTests {
    private func probe(_ number: Int, _ reason: Probe.Reason = .round) -> Probe {
        Probe(
            target: node(number), number: UInt64(number), reason: reason,
            helpAt: .zero + .milliseconds(Int64(number)), endsAt: .zero + .seconds(1))
    }

    @Test func `extra probes are bounded, and scheduled probes do not count`() {
        var probes = Probes()
        for number in 1..<Probes.activeMax { probes.begin(probe(number, .suspicion)) }
        #expect(probes.hasRoom)
        probes.begin(probe(499, .round))
        probes.begin(probe(500, .reconnection))
        #expect(probes.hasRoom)
        probes.begin(probe(Probes.activeMax, .streamEnd))
        #expect(!probes.hasRoom)
        probes.end(1)
        #expect(probes.hasRoom)
        #expect(!probes.isProbing(node(1)) && probes.isProbing(node(2)))
        probes.abandon()
        #expect(probes.isEmpty && probes.hasRoom)
    }

    @Test func `only helpers that were asked count, and each once`() {
        var probes = Probes()
        probes.begin(probe(1))
        probes.askedForHelp(1, helpers: [node(2), node(3)])
        probes.nacked(1, by: node(2))
        probes.nacked(1, by: node(2))
        probes.nacked(1, by: node(9))
        probes.nacked(8, by: node(3))
        #expect(probes[1]?.nacks == 1)
        #expect(probes[1]?.nacksExpected == 2)
    }

    @Test func `a suspect is queued once, and not while it is probed`() {
        var probes = Probes()
        probes.begin(probe(1))
        for number in [1, 2, 3, 2] { probes.enqueue(node(number)) }
        #expect(probes.waiting == [node(2), node(3)])
        #expect(probes.dequeue() == node(2))
    }

    @Test func `a probe is due to ask helpers, then to time out; reconnections ask none`() {
        var probes = Probes()
        probes.begin(probe(5))
        probes.begin(probe(6, .reconnection))
        #expect(probes.nextDue == .zero + .milliseconds(5))
        #expect(probes.due(at: .zero + .milliseconds(5)).map(\.number) == [5])
        probes.askedForHelp(5, helpers: [])
        #expect(probes.due(at: .zero + .milliseconds(900)).isEmpty)
        #expect(probes.due(at: .zero + .seconds(1)).map(\.number) == [5, 6])
    }
}

@Suite struct RelaysTests {
    private func relay(_ number: UInt64, origin: Int = 1) -> Relays.Relay {
        Relays.Relay(
            origin: node(origin), number: number, target: node(50),
            nackAt: .zero + .milliseconds(300), endsAt: .zero + .seconds(1))
    }

    @Test func `relayed probes are bounded per member and in total`() {
        var relays = Relays()
        for number in 0..<UInt64(Relays.perOriginMax) {
            let isTaken = relays.begin(relay(number))
            #expect(isTaken)
        }
        let isOnePast = relays.begin(relay(999))
        #expect(!isOnePast)
        var origin = 2
        while relays.count < Relays.activeMax {
            let number = UInt64(relays.count % Relays.perOriginMax)
            if !relays.begin(relay(number, origin: origin)) { origin += 1 }
        }
        let isOnePastAll = relays.begin(relay(1, origin: 9_999))
        #expect(!isOnePastAll)
        #expect(relays.count == Relays.activeMax)
        let silent = relays.expire(at: .zero + .seconds(1))
        #expect(silent.count == Relays.activeMax)
        #expect(relays.count == 0)
        let isTakenAgain = relays.begin(relay(1))
        #expect(isTakenAgain)
    }

    @Test func `an answer is passed on once, and only the target's`() {
        var relays = Relays()
        _ = relays.begin(relay(7))
        let isTwice = relays.begin(relay(7))
        #expect(!isTwice)
        #expect(relays.answered(7, for: node(1), by: node(51)) == nil)
        #expect(relays.answered(7, for: node(2), by: node(50)) == nil)
        #expect(relays.answered(7, for: node(1), by: node(50)) != nil)
        #expect(relays.answered(7, for: node(1), by: node(50)) == nil)
    }

    @Test func `the origin gets one nack, and may still get an answer`() {
        var relays = Relays()
        _ = relays.begin(relay(7))
        let none = relays.expire(at: .zero + .milliseconds(299))
        let first = relays.expire(at: .zero + .milliseconds(300))
        let second = relays.expire(at: .zero + .milliseconds(301))
        #expect(none.isEmpty && first.count == 1 && second.isEmpty)
        #expect(relays.answered(7, for: node(1), by: node(50)) != nil)
    }
}

@Suite struct NodeMapTests {
    @Test(.slow, arguments: [1, 2, 3] as [UInt64])
    func `a map agrees with a dictionary, and is in order`(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var map = NodeMap<Int>()
        var known: [NodeID: Int] = [:]
        for step in 0..<2_000 {
            // IDs repeat, so that values are replaced and removed.
            let node = NodeID(Wide128(high: (random.next() % 97) << 55, low: random.next() % 5))
            let value = step % 3 == 0 ? nil : step
            map[node] = value
            known[node] = value
            #expect(map[node] == value)
            #expect(map.count == known.count)
            guard step % 100 == 0 else { continue }
            let sorted = known.sorted { $0.key < $1.key }
            #expect(map.nodes == sorted.map(\.key))
            #expect(map.values == sorted.map(\.value))
            for rank in sorted.indices { #expect(map.node(at: rank) == sorted[rank].key) }
        }
        #expect(known.count > 128, "the map must have been spread")
    }

    @Test func `changing a map does not change its copy`() {
        var map = NodeMap<Int>()
        for number in 0..<100 as Range<UInt64> {
            map[NodeID(Wide128(high: number << 56, low: number))] = 1
        }
        let copy = map
        let node = NodeID(Wide128(high: 7 << 56, low: 7))
        map[node] = 2
        #expect(copy[node] == 1)
        #expect(map[node] == 2)
    }
}
