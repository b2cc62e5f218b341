import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Comparing wall clocks, and the delayed starts that depend on it.
@Suite struct ClockTests {
    private static let noon = WallTime(milliseconds: 1_800_000_000_000)
    private static func node(_ number: Int) -> NodeID {
        NodeID(Wide128(high: 0, low: UInt64(number)))
    }

    /// A test case that gives how many seconds each peer's clock is ahead of node 0's, or `nil` if
    /// the peer does not answer.
    struct Vote: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var peers: [Int?]
        var deadVoters = 0
        /// How far the agreed time lags the node's clock, in seconds; `nil` if none is agreed.
        var lag: Int?
    }

    @Test(arguments: [
        Vote(testDescription: "alone", peers: [], lag: 0),
        Vote(testDescription: "two go by the slower clock", peers: [-10], lag: 10),
        Vote(testDescription: "two differ", peers: [11]),
        Vote(testDescription: "a peer is far ahead", peers: [3_600, -1], lag: 1),
        Vote(testDescription: "a peer is far behind", peers: [-3_600, 1], lag: 0),
        Vote(testDescription: "it is a little ahead", peers: [-8, -9], lag: 8),
        Vote(testDescription: "it is far ahead", peers: [-60, -60]),
        Vote(testDescription: "it is far behind", peers: [60, 60]),
        Vote(testDescription: "nobody answers", peers: [nil, nil]),
        Vote(testDescription: "it is cut off", peers: [], deadVoters: 2),
        Vote(testDescription: "two are cut off", peers: [0, nil], deadVoters: 2),
        Vote(testDescription: "two of five are dead", peers: [0, 0], deadVoters: 2, lag: 0),
        Vote(testDescription: "three of seven are wrong", peers: [99, 99, 99, 0, 0, 0], lag: 0),
    ])
    func `a time is reached when most clocks agree and have passed it`(vote: Vote) {
        let peers = vote.peers.indices.map { Self.node($0 + 1) }
        let dead = (0..<vote.deadVoters).map { Self.node($0 + 100) }
        let panel = ClockPanel(
            of: Self.node(0), reachable: peers,
            voters: [Self.node(0)] + Array(peers.prefix(2)) + dead,
            hasOtherMembers: !(peers + dead).isEmpty)
        var readings = ClockReadings()
        readings.use(panel, at: .zero)
        for case (let peer, let lead?) in zip(peers, vote.peers) {
            readings.record(Self.noon + .seconds(lead), of: peer, asked: .zero, at: .zero)
        }
        func lag(after age: Duration) -> Duration? {
            let own = Self.noon + age
            guard case .agreed(let time) = readings.verdict(on: own, at: .zero + age) else {
                return nil
            }
            return own - time
        }
        #expect(lag(after: ClockReadings.lifetime) == vote.lag.map { .seconds($0) })
        readings.use(panel, at: .zero + .seconds(30))
        #expect(
            lag(after: ClockReadings.lifetime + .seconds(1))
                == (peers.isEmpty ? lag(after: .seconds(30)) : nil))
    }

    @Test func `each of a thousand nodes asks six peers, and is asked by six`() {
        let all = (0..<1_000).map(Self.node)
        var asked: [NodeID: Int] = [:]
        for node in all {
            let panel = ClockPanel(
                of: node, reachable: all.filter { $0 != node }, voters: [node],
                hasOtherMembers: true)
            for peer in panel.peers { asked[peer, default: 0] += 1 }
        }
        #expect(asked.count == all.count && Set(asked.values) == [ClockPanel.peersMax])
    }

    @Test func `a node with a wrong clock starts nothing, reports it, and stops no other`() throws {
        let cluster = try FileCluster(3)
        cluster.submit(1, cluster.delayed(by: 60, on: 2))
        cluster.submit(2, cluster.delayed(by: 60, on: 0))
        cluster.run(for: .seconds(5))
        cluster.setClock(of: 2, ahead: 3_600)
        cluster.run(for: .seconds(54))
        #expect(cluster.starts.isEmpty)
        cluster.run(for: .seconds(2))
        #expect(cluster.hasStarted(2) && !cluster.hasStarted(1))
        let problem = "its clock is 3600 s ahead of those of 2 other nodes"
        #expect(cluster.machines.map { $0.warnings.count { $0.contains(problem) } } == [0, 0, 1])
        let reason = try cluster.node(2) { $0.why(FileCluster.task(1), at: cluster.now) }[0].reason
        #expect(reason.contains("waits until 1970-01-01T00:01:") && reason.contains(problem))
        cluster.setClock(of: 2, ahead: 0)
        cluster.run(for: .seconds(2))
        #expect(cluster.hasStarted(1))
    }

    @Test(arguments: [0, 3_600])
    func `the only voter of two goes on alone, unless its clock jumps`(jump: Int) throws {
        let cluster = try FileCluster(2)
        cluster.submit(1, cluster.delayed(by: 200, on: 0))
        cluster.run(for: .seconds(1))
        cluster.stop(1)
        cluster.run(for: .seconds(100))
        cluster.setClock(of: 0, ahead: jump)
        cluster.run(for: .seconds(101))
        #expect(cluster.hasStarted(1) == (jump == 0))
        #expect(cluster[0].warnings.contains { $0.contains("restart the daemon") } == (jump != 0))
    }

    @Test func `the only voter goes by its own clock if it has no reading of its peer's`() throws {
        let cluster = try FileCluster(2)
        cluster.stop(1)
        cluster.run(for: .seconds(30))
        cluster.setClock(of: 0, ahead: 3_600)
        cluster.submit(1, cluster.delayed(by: 600, on: 0))
        cluster.run(for: .seconds(10))
        #expect(cluster.hasStarted(1))
    }

    @Test func `a restarted only voter waits a minute for two peers that could outvote it`() throws
    {
        let cluster = try FileCluster(2)
        cluster.stop(1)
        cluster.run(for: .seconds(30))
        try cluster.add()
        cluster.stop(2)
        cluster.submit(1, cluster.delayed(by: 600, on: 0))
        try cluster.start(0)
        cluster.setClock(of: 0, ahead: 3_600)
        cluster.run(for: ClockReadings.lifetime - .seconds(1))
        #expect(!cluster.hasStarted(1))
        cluster.run(for: ClockAgreement.pollInterval * 2)
        #expect(cluster.hasStarted(1))
    }

    @Test func `clocks are compared only while a task waits, and a cancel ends the wait`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        var count = 0
        cluster.loses = { _, _, packet in
            if packet.contains("clock") { count += 1 }
            return false
        }
        cluster.run(for: .seconds(20))
        #expect(count == 0)
        var array = FileCluster.array(3, on: 1)
        array.notBefore = cluster.delayed(by: 600, on: 1).notBefore
        cluster.submit(1, array)
        cluster.submit(2, cluster.delayed(by: 600, on: 1))
        cluster.run(for: ClockAgreement.pollInterval * 1.5)
        // Expect two clock polls, in each of which three nodes exchange a request and a reply with
        // two peers.
        #expect(count == 2 * 3 * 2 * 2)
        for number: UInt64 in [1, 2] { _ = cluster.reply(0, .cancel(FileCluster.task(number))) }
        cluster.run(for: .seconds(10))
        count = 0
        cluster.run(for: .seconds(40))
        #expect([cluster.state(1), cluster.state(2)] == [.canceled, .canceled])
        #expect(count == 0 && cluster.starts.isEmpty)
        #expect(try cluster.node(0) { $0.dispatcher.gate.delays.count } == 0)
    }

    @Test func `more tasks than one event releases are all released, also after a restart`() throws
    {
        let cluster = try FileCluster(1)
        let spec = cluster.delayed(by: 30, on: 9)
        let last = UInt64(4 * WorkBudget.sliceSize + 1)
        cluster.insert(1...last, at: 0) { _ in spec }
        try cluster.start(0)
        func heldCount() throws -> Int {
            try cluster.node(0) { node in
                node.table.records.count(where: node.dispatcher.gate.holdsBack)
            }
        }
        cluster.run(for: .seconds(29))
        #expect(try heldCount() == last)
        cluster.run(for: .seconds(2))
        #expect(try heldCount() == 0)
    }
}

extension FileCluster {
    private var trueTime: WallTime { WallTime(milliseconds: now.nanoseconds / 1_000_000) }

    fileprivate func delayed(by seconds: Int, on node: Int) -> TaskSpec {
        var spec = FileCluster.plain(on: node)
        spec.notBefore = trueTime + .seconds(seconds)
        return spec
    }

    fileprivate func setClock(of node: Int, ahead seconds: Int) {
        tell(node, .wallClock(trueTime + .seconds(seconds)))
    }
}
