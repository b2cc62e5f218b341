@testable package import CRDT

extension DotSet {
    /// Whether every dot of this set is in `other`.
    package func isSubset(of other: DotSet) -> Bool {
        subtracting(other, limit: 1).isEmpty
    }
}

extension RangedMap {
    /// Traps if the value's parts are inconsistent.
    package func checkInvariants() {
        precondition(chunks.map(\.keys.count).reduce(0, +) == count, "the count is wrong")
        precondition(chunks.map { $0.keys[0] } == firstKeys, "the first keys are wrong")
        for chunk in chunks {
            precondition(chunk.keys.count == chunk.values.count, "keys and values differ")
            precondition(chunk.keys.count <= chunkCountMax, "a chunk is too long")
            precondition(chunk.sum == chunk.values.reduce(0) { $0 &+ $1.fingerprint })
        }
        let keys = chunks.flatMap(\.keys)
        precondition(zip(keys, keys.dropFirst()).allSatisfy { $0 < $1 }, "the keys do not rise")
        precondition(fingerprint == chunks.reduce(0) { $0 &+ $1.sum })
    }
}
