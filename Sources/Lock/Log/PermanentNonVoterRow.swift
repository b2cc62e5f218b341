import Model

/// The disk marker of a node that has lost its Raft state and must never vote again.
///
/// It holds in later generations too: the node no longer knows in which one it voted.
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
