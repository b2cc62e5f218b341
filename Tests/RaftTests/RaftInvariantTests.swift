import Model
import Testing

@testable import Raft

/// Tests Raft's invariants by corrupting a node's in-memory state as a bug would, each time in a
/// separate process.
@Suite struct RaftInvariantTests {
    /// A sole voter that has committed its first two entries.
    private static func leader() -> RaftEngine {
        let id = RaftBench.id(1)
        var engine = RaftEngine(
            id: id, configuration: .init(profile: .local), restored: .empty, seed: 1, at: .zero)
        for event in [
            RaftEvent.bootstrap(voters: [id]), .persisted(.init(1)), .persisted(.init(2)),
        ] {
            engine.handle(event, at: .zero) { _ in }
        }
        return engine
    }

    private func message(of result: ExitTest.Result?) -> String {
        String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    }

    @Test func `a commit index past the log stops the node, and the message has the numbers`() async
    {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var engine = RaftInvariantTests.leader()
            engine.commitIndex = 77
            engine.handle(.deadlineReached, at: .zero) { _ in }
        }
        #expect(message(of: result).contains("snapshot <= applied <= commit <= last"))
        #expect(message(of: result).contains("commitIndex: 77, lastIndex: 2"))
    }

    @Test func `a term that falls stops the node`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var engine = RaftInvariantTests.leader()
            let before = engine.marks
            engine.enter(term: 0, at: .zero) { _ in }
            engine.checkInvariants(since: before)
        }
        #expect(message(of: result).contains("the term never falls"))
    }

    @Test func `a disk whose term is older than its log does not stop the node`() {
        let id = RaftBench.id(1)
        let entry = RaftEntry(term: 9, content: .members(RaftMembers(voters: [id])))
        var engine = RaftEngine(
            id: id, configuration: .init(profile: .local),
            restored: RaftImage(hardState: .initial, snapshot: .none, entries: [entry]), seed: 1,
            at: .zero)
        for event in [RaftEvent.deadlineReached, .persisted(.init(1)), .persisted(.init(2))] {
            engine.handle(event, at: .zero + .seconds(60)) { _ in }
        }
        #expect(engine.role == .leader && engine.commitIndex == 2)
    }
}
