import CRDT

/// The table revision of each recent change to an array or a result page.
///
/// A chunk is collected once every peer has the change that folded it. The array record's revision
/// is no substitute, since every later change raises it.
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
