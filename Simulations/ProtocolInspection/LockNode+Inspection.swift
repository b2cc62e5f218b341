package import Model

@testable package import Lock
@testable package import Raft

extension LockNode {
    /// The committed entries after `index` that this node still has, in order.
    package func committedEntries(after index: UInt64) -> [RaftEngine.CommittedEntry] {
        log.engine.committedEntries(after: index)
    }

    /// The node's copy of the lock's table, encoded.
    ///
    /// Equal on all voters that have applied the same entries.
    package var tableBytes: [UInt8] { log.table.encoded }

    /// The voter sets that each need a majority, as this node knows them; two during a change.
    package var voterSets: [[NodeID]] {
        guard isLogMember else { return [] }
        return [log.engine.members.voters, log.engine.members.outgoingVoters].filter { !$0.isEmpty }
    }
}

extension RaftEngine {
    /// One committed entry, with a fingerprint of its content.
    package struct CommittedEntry: Hashable, Sendable {
        /// The entry's index in the log.
        package var index: UInt64
        /// The term of the leader that created the entry.
        package var term: UInt64
        /// A hash of the entry's encoding.
        package var print: UInt64
    }

    /// The committed entries after `index` that are still in the log, in order, including no-ops
    /// and membership changes.
    package func committedEntries(after index: UInt64) -> [CommittedEntry] {
        let first = max(index, firstIndex - 1) + 1
        guard first <= commitIndex else { return [] }
        return (first...commitIndex).compactMap { index in
            log.entry(at: index).map { entry in
                CommittedEntry(index: index, term: entry.term, print: entry.print)
            }
        }
    }

    /// The content of a committed entry; `nil` when it is not committed, or no longer in the log.
    package func committedContent(at index: UInt64) -> RaftEntry.Content? {
        guard index >= firstIndex, index <= commitIndex else { return nil }
        return log.entry(at: index)?.content
    }
}

extension RaftEntry {
    /// FNV-1a over the encoding.
    var print: UInt64 { encoded.fnv1a() }
}
