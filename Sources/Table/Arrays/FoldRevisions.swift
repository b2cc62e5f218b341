import CRDT

/// The table revision at which each recent change of an array or a result page was applied.
///
/// A record's own revision only dates its latest change. That is too coarse to tell what a peer
/// has: a chunk is collected once an earlier change of its array is stable, even while later
/// changes keep coming.
struct FoldRevisions: Sendable {
    private var revisions: [Dot: UInt64] = [:]

    /// The first revision that a table can have.
    static let earliest: UInt64 = 1

    mutating func insert(_ dot: Dot, at revision: UInt64) { revisions[dot] = revision }

    mutating func remove(_ dot: Dot) {
        if !revisions.isEmpty { revisions[dot] = nil }
    }

    /// Forgets the changes that every peer has.
    mutating func forget(upTo stable: UInt64) {
        if !revisions.isEmpty { revisions = revisions.filter { $0.value > stable } }
    }

    /// A lower bound on the revision at which a change was applied.
    subscript(dot: Dot) -> UInt64 { revisions[dot] ?? FoldRevisions.earliest }
}
