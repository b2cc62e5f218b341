import Model

/// Marks on disk a node that has lost its promises as a voter and must never vote again.
///
/// This also holds in later generations: the node no longer knows which one the promises were for.
enum PermanentNonVoterRow {
    static let key: [UInt8] = [9]

    /// Deletes what is left of the log and writes the mark in its place.
    static var writes: [DurableWrite] {
        [
            .deleteRange(.raftState, from: [], to: nil),
            .deleteRange(.raftLog, from: [], to: nil),
            .deleteRange(.session, from: [], to: nil),
            .put(.session, key: key, value: [1]),
        ]
    }
}
