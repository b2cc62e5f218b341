import Gossip
import Model
import NodeInspection
import TestSupport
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

/// A joiner becomes a member at once, but its join request is answered only when the membership is
/// on its disk.
@Suite struct JoinTests {
    @Test func `a join is confirmed only once it is on disk`() throws {
        var pair = try JoiningPair()
        #expect(pair.nodes.allSatisfy { $0.isMember && $0.membership.memberCount == 2 })
        #expect(pair.answer == nil)
        pair.answerDisk(failure: nil)
        guard case .joined? = pair.answer else {
            Issue.record("it heard \(String(describing: pair.answer))")
            return
        }
        #expect(pair.stopReason == nil)
    }

    @Test func `a node that cannot persist its join stops writing and exits`() throws {
        var pair = try JoiningPair()
        pair.answerDisk(failure: "no space left")
        guard case .refused(let refusal)? = pair.answer else {
            Issue.record("it heard \(String(describing: pair.answer))")
            return
        }
        #expect(refusal.code == .storage)
        #expect(pair.stopReason != nil)
        // The joiner writes nothing more, even as time passes and the bootstrap node sends
        // messages.
        #expect(pair.unwritten.isEmpty)
        pair.run(for: .seconds(30))
        #expect(pair.unwritten.isEmpty)
    }

    @Test(.slow, arguments: [false, true])
    func `output is copied once a peer can store it, however late`(hasEnded: Bool) throws {
        let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63))
        var pair = try JoiningPair(task: task, hasEnded: hasEnded)
        #expect(pair.nodes[0].task(task)?.state == (hasEnded ? .complete : .running))
        #expect(pair.logsRead.isEmpty)
        pair.run(for: .seconds(5))
        #expect(pair.logsRead.map(\.task) == [task])
    }

    @Test func `a non-voter names the nodes on which the lock can be recovered`() throws {
        var pair = try JoiningPair()
        pair.answerDisk(failure: nil)
        pair.run(for: .seconds(10))
        pair.ask(.recoverLock)
        guard case .refused(let refusal)? = pair.answer else {
            Issue.record("it heard \(String(describing: pair.answer))")
            return
        }
        #expect(refusal.message.hasSuffix("run the recovery on one of the voters: node0"))
    }

    @Test(arguments: [false, true])
    func `the only voter is not evicted where nobody else can vote`(isPermanentNonVoter: Bool)
        throws
    {
        var pair = try JoiningPair.working(isSecondPermanentNonVoter: isPermanentNonVoter)
        pair.ask(.evict(pair.nodes[0].id, isCascading: false))
        var refusal: String?
        if case .refused(let refused)? = pair.answer { refusal = refused.message }
        let isRefused = refusal?.hasPrefix("node node0 is the lock's only voter") == true
        #expect(isRefused == isPermanentNonVoter)
        // Unless the second node is a permanent non-voter, the reply to the eviction waits until
        // that node has become a voter.
        #expect((pair.answer == nil) != isPermanentNonVoter)
    }

    @Test func `a bootstrap node that cannot persist its cluster exits`() throws {
        let now = Instant(nanoseconds: 1_000_000_000)
        var node = try JoiningPair.node(0, .bootstrap(nonce: 3), at: now)
        var tickets: [PersistTicket] = []
        node.handle(.wallClock(WallTime(milliseconds: 1_000)), at: now) { effect in
            if case .persist(_, let ticket) = effect { tickets.append(ticket) }
        }
        var endings = 0
        for ticket in tickets {
            node.handle(.persistFailed(ticket, reason: "no space left"), at: now) { effect in
                if case .stop = effect { endings += 1 }
            }
        }
        #expect(endings == 1)
    }

    @Test(arguments: 1...8)
    func `a bootstrap node that dies between its first writes still has a lock`(
        writeCount: Int
    ) throws {
        var rig = try NodeRig(writesMax: writeCount)
        rig.run(for: .seconds(1))
        try rig.restart(finding: [])
        rig.run(for: .seconds(10))
        #expect(rig.node.hasLease)
    }
}
