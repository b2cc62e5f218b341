import Model
import Testing

@testable import Runner

/// Checks that an array's chunks start numbering their processes at widely spaced IDs, for any
/// number of chunks.
@Suite struct FirstProcessIDTests {
    @Test(arguments: [2, 3, 100, 1_000, 5_000])
    func `chunks are at least half as far apart as they could be`(count: Int) {
        var generator = SeededGenerator(seed: UInt64(count))
        let array = TaskID(at: WallTime(milliseconds: 1), using: &generator)
        let starts = (0..<count).map { number in
            let own = TaskID(at: WallTime(milliseconds: 2), using: &generator)
            let chunk = ChunkSpec(array: array, number: number, indices: MemberIndices(rising: [1]))
            return FirstProcessID(of: own, chunk: chunk).fraction
        }.sorted()
        let gaps = zip(starts, starts.dropFirst() + [starts[0]]).map { $1 &- $0 }
        #expect(gaps.allSatisfy { $0 >= UInt32.max / UInt32(2 * count) })
    }
}
