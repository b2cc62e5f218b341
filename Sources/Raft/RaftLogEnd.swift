/// The term and index of a log's last entry; a larger value means a more up-to-date log.
///
/// Source: paper §5.4.1. Terms are compared first, since a longer log of an earlier term may lack
/// entries committed since.
package struct RaftLogEnd: Hashable, Sendable {
    /// The term of the log's last entry.
    package var term: UInt64
    /// The index of the log's last entry.
    package var index: UInt64

    /// Makes a log end from the last entry's term and index.
    package init(term: UInt64, index: UInt64) {
        self.term = term
        self.index = index
    }
}

extension RaftLogEnd: Comparable {
    /// Compares terms first, then indices.
    package static func < (left: RaftLogEnd, right: RaftLogEnd) -> Bool {
        (left.term, left.index) < (right.term, right.index)
    }
}
