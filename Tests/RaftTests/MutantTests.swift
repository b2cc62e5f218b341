import Model
import Testing

@testable import Raft

/// Switches on each known Raft bug in turn, and checks that the transcript for the broken rule
/// catches it.
@Suite struct MutantTests {
    /// How a mutation is detected in a transcript (a scripted Raft test with its expected output).
    enum Trace {
        /// A safety property from figure 3 of the Raft paper, or a durability rule, is violated.
        case violation
        /// The output differs from the transcript: progress or stability is lost, but not safety.
        case otherwise
    }

    static let traces: [RaftMutation: (transcript: String, trace: Trace)] = [
        .votesWithoutLogCheck: ("vote-restriction", .violation),
        .votesTwice: ("vote-once", .violation),
        .votesBeforeDisk: ("vote-once", .violation),
        .leadsOnUnwrittenVote: ("sole-voter", .violation),
        .skipsPreVote: ("pre-vote", .otherwise),
        .countsStalePreVotes: ("stale-pre-vote", .otherwise),
        .disturbsLeaders: ("pre-vote", .otherwise),
        .leadsWithoutQuorum: ("check-quorum", .otherwise),
        .restsThroughDoubts: ("missed-leader", .otherwise),
        .commitsOldTerms: ("figure-8", .violation),
        .countsUnpersisted: ("asynchronous-disk", .violation),
        .answersBeforeDisk: ("asynchronous-disk", .violation),
        .truncatesAlways: ("stale-append", .violation),
        .keepsLostMembers: ("lost-change", .otherwise),
        .keepsLogBehindSnapshot: ("snapshot-conflict", .otherwise),
        .forgetsRestartedReceivers: ("snapshot-parts", .otherwise),
        .overlapsChanges: ("overlapping-change", .otherwise),
        .skipsJoint: ("joint-majorities", .otherwise),
        .countsJointAsOne: ("joint-majorities", .violation),
        .leavesTooEarly: ("abandoned-change", .otherwise),
        .promotesAtOnce: ("learner-promotion", .otherwise),
        .readsUnconfirmed: ("read-index", .violation),
        .readsWithOldRound: ("read-index", .violation),
        .readsBeforeOwnEntry: ("read-new-leader", .violation),
        .transfersTooEarly: ("transfer-lagging", .otherwise),
    ]

    @Test(arguments: RaftMutation.allCases)
    func `each known bug is caught`(mutation: RaftMutation) throws {
        switch mutation {
        // A transcript would miss this bug, since all leaders in a transcript send identical
        // snapshots.
        case .mixesSnapshots: #expect(SnapshotTests.mixesParts(mutation: mutation))
        // No transcript exposes this bug, which needs an append that leaves stale entries at the
        // end of a follower's log. Magpie's leader never sends such an append.
        case .answersLastIndex: #expect(MutantTests.heard(mutation).acknowledged == 4)
        case .commitsUnchecked: #expect(MutantTests.heard(mutation).committed == 4)
        default: try playTranscript(with: mutation)
        }
    }

    @Test func `only what was compared with the leader's log is acknowledged and committed`() {
        let (acknowledged, committed) = MutantTests.heard(nil)
        #expect(acknowledged == 2)
        #expect(committed == 2)
    }

    /// The log indices that a follower acknowledges and commits after an empty append.
    ///
    /// The follower's log matches the leader's only up to index 2, and the leader has committed
    /// index 4.
    private static func heard(
        _ mutation: RaftMutation?
    ) -> (acknowledged: UInt64?, committed: UInt64?) {
        let bench = RaftBench(seed: 1, mutation: mutation)
        bench.bootstrap([1, 2, 3])
        bench.tick(1)
        bench.exchange([1, 2, 3])
        for context in 1...2 as ClosedRange<UInt64> {
            bench.step(1, .propose([1], context: context))
        }
        bench.wires = []
        let append = RaftMessage.Content.append(
            previousIndex: 2, previousTerm: 2, entries: [], commit: 4, round: 1)
        bench.step(1, .received(RaftMessage(term: 3, append), from: RaftBench.id(2)))
        guard case .appendReply(let acknowledged, _)? = bench.wires.last?.message.content else {
            return (nil, nil)
        }
        return (acknowledged, bench.engines[1]?.commitIndex)
    }

    private func playTranscript(with mutation: RaftMutation) throws {
        let (name, trace) = try #require(MutantTests.traces[mutation])
        let text = try TranscriptTests.text(of: name + ".txt")
        let (played, violations) = try Transcript.play(text, mutation: mutation)
        switch trace {
        case .violation: #expect(!violations.isEmpty, "\(name) breaks nothing")
        case .otherwise: #expect(played != text, "\(name) plays as it is written")
        }
    }
}
