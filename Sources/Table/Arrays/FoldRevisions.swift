import CRDT

/// At which revision the table took in each recent change of an array or a result page.
///
/// A peer that lacks a change of a task is known to have all that came before that task's latest
/// change, apart from the task itself. That is not enough for a chunk, which goes once an earlier
/// change of its array is stable while later ones keep coming.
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

    /// A revision that is not after the one at which a change was taken in.
    subscript(dot: Dot) -> UInt64 { revisions[dot] ?? FoldRevisions.earliest }
}
