import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Lock
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Every delay that orders the nodes grows with the steal factor.
@Suite struct StealFactorTests {
    private let core = Resources(cpuMillis: 1_000, memoryBytes: 1)
    private let ring = CandidateRing(
        of: NodeID(Wide128(high: 0, low: 0)),
        among: (1..<1_000).map { NodeID(Wide128(high: 0, low: $0)) })

    private func policy(_ factor: Int) -> StealPolicy {
        var policy = StealPolicy.proportional()
        policy.factor = factor
        return policy
    }

    @Test(arguments: StealPolicy.all.map(\.name))
    func `slope, jitter and rank delay grow alike`(name: String) throws {
        let usual = try #require(StealPolicy.named(name))
        var slow = usual
        slow.factor = 4
        for (load, lag) in [(0.9, 0.0), (0.1, 0.25), (0.5, 3.5)] {
            var (one, other) = (SeededGenerator(seed: 1), SeededGenerator(seed: 1))
            let offer = StealOffer(load: load, lag: lag, taskCount: 1)
            let wait = slow.wait(for: offer, using: &one)
            #expect(wait == usual.wait(for: offer, using: &other) * 4)
            #expect(slow.shortestWait(lag: lag) == usual.shortestWait(lag: lag) * 4)
        }
    }

    @Test func `contention follows the factor`() {
        var shares = ClusterShares()
        for _ in 0..<25 { shares.claimed(core, by: QueueKey(), at: .zero) }
        let both = [1, 8].map { Contention(policy($0), ring, shares, at: .zero) }
        #expect(both[1].overdueAfter == both[0].overdueAfter * 8)
        let early = both.map { contention in
            (0..<1_000).count {
                contention.admits(
                    place: $0, waited: .zero, earlyFraction: 1, displacesLarger: false)
            }
        }
        // Eight times as many claims are under way, so an eighth as many nodes may skip their delay.
        #expect(abs(early[0] - 200) <= 1 && abs(early[1] - 25) <= 1)
    }

    @Test func `the shortest wait, which leftover room gets, follows the factor`() throws {
        let task = FileCluster.task(1)
        let waits = try [1, 8].map { factor in
            var stealer = Stealer(policy: .proportional(), capacity: core + core, ring: ring)
            stealer.setFactor(factor)
            stealer.reserve(core)
            let (random, now) = (SeededGenerator(seed: 1), Instant.zero + .seconds(10))
            stealer.offer(FileCluster.task(2), resources: core + core, at: .zero, generator: random)
            stealer.offer(
                task, resources: core, key: QueueKey(submitter: "ben"), at: now, generator: random)
            let begun = stealer.beginPass(mayAsk: true, at: now)
            var pass = try #require(begun)
            let choice = stealer.next(of: &pass, at: now)
            #expect(pass.hasLeftoverRoom && choice == nil)
            let wait = try #require(stealer.nextPass) - now
            #expect(abs((wait - stealer.rankDelay(for: task)).nanoseconds) < 2)
            return wait
        }
        #expect(abs(waits[1] / waits[0] - 8) < 0.001)
    }

    @Test func `the factor reaches limits and why`() throws {
        let cluster = try FileCluster(3)
        let now = cluster.now
        try cluster.node(1) { $0.lock.pace.receive(8, until: now + .seconds(5)) }
        cluster.tell(1, .housekeeping)
        // No claim is committed, so the task stays queued.
        for index in [0, 2] { cluster[index].isDiskStuck = true }
        _ = cluster.ask(1, .submit(FileCluster.plain(), id: FileCluster.task(1), ack: .copies(1)))
        let factors = try cluster.node(1) { [$0.stealFactor, $0.dispatcher.ledger.policy.factor] }
        #expect(factors == [8, 8])
        let task = FileCluster.task(1)
        let reasons = try cluster.node(1) { $0.why(task, at: now) }.map(\.reason)
        #expect(reasons.contains { $0.contains("nodes wait 8 times as long") }, "\(reasons)")
    }
}
