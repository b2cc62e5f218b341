import Cron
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

/// Tests schedule requests on a node that has just thawed, and whose clock readings are stale.
@Suite struct ScheduleThawTests {
    enum Stale: CaseIterable {
        case ownClock, peerClocks
    }

    private static let mutations = [nil, NodeMutation.trustsOldClockReadings]

    /// Thaws node 0 at second 1 of minute 2, and sends it `request` along with stale clock readings
    /// from minute 1.
    private func thaw(_ cluster: FileCluster, _ stale: Stale, asking request: ScheduleRequest) {
        cluster.jump(to: 1, second: 59, wait: 2)
        let old = cluster.wallTime(of: 0) + .seconds(-2)
        switch stale {
        case .ownClock: cluster.tell(0, .wallClock(old))
        case .peerClocks:
            let answer = ClockMessage.answer(old, sent: cluster.now + .seconds(-2))
            cluster.drive(0) { node, _ in
                for peer in node.content.peers {
                    _ = node.clock.received(answer.encoded, from: peer, at: cluster.now)
                }
            }
        }
        let id = cluster.ask(0, .schedule(request))
        // Another stale clock reading is queued behind the request, and the next fresh one comes
        // late.
        if stale == .ownClock { cluster.tell(0, .wallClock(old)) }
        cluster.run(for: stale == .ownClock ? .milliseconds(500) : .microseconds(1))
        cluster.tell(0, .wallClock(cluster.wallTime(of: 0)))
        cluster.run(for: .seconds(10))
        #expect(cluster.replies[id] != nil && cluster.replies[id]?.refusal == nil)
    }

    /// A cluster with a yearly schedule that is not due, but makes the nodes compare their clocks.
    private func cluster(_ count: Int, _ mutation: NodeMutation?) throws -> FileCluster {
        let cluster = try FileCluster(count, mutation: mutation)
        var other = FileCluster.scheduled("@yearly")
        other.name = "other"
        try #require(cluster.add(other, as: FileCluster.task(2))?.copies == count)
        return cluster
    }

    @Test(arguments: [(1, Stale.ownClock), (3, .ownClock), (3, .peerClocks)], mutations)
    func `a thawed node starts no run that was due before the schedule was added`(
        row: (Int, Stale), mutation: NodeMutation?
    ) throws {
        let (nodeCount, stale) = row
        let cluster = try cluster(nodeCount, mutation)
        let spec = FileCluster.scheduled("*/2 * * * *", .allow)
        thaw(
            cluster, stale,
            asking: .add(spec, id: FileCluster.schedule, ack: .majority, zone: .utc))
        cluster.jump(to: 4, wait: 25)
        #expect(cluster.startedMinutes == (mutation == nil ? [4] : [2, 4]))
    }

    @Test(arguments: [1, 3], mutations)
    func `a thawed node starts no run that was due during the pause`(
        nodeCount: Int, mutation: NodeMutation?
    ) throws {
        let cluster = try cluster(nodeCount, mutation)
        cluster.add(FileCluster.scheduled("*/2 * * * *", .allow))
        _ = cluster.reply(0, schedule: .pause(FileCluster.schedule))
        thaw(cluster, .ownClock, asking: .resume(FileCluster.schedule))
        cluster.jump(to: 4, wait: 25)
        #expect(cluster.startedMinutes == (mutation == nil ? [4] : [2, 4]))
    }

    @Test func `a request is refused if the clocks cannot be read anew`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.add(FileCluster.scheduled())
        _ = cluster.reply(0, schedule: .pause(FileCluster.schedule))
        var losses = 3
        cluster.loses = { _, _, packet in
            guard packet.contains("clock"), losses > 0 else { return false }
            losses -= 1
            return true
        }
        #expect(cluster.reply(0, schedule: .resume(FileCluster.schedule))?.refusal == nil)
        _ = cluster.reply(0, schedule: .pause(FileCluster.schedule))
        losses = .max
        let refusal = cluster.reply(0, schedule: .resume(FileCluster.schedule))?.refusal
        #expect(refusal?.code == .unavailable)
    }
}
