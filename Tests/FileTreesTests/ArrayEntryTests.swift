import Model
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct ArrayEntryTests {
    /// The test entry for an array index.
    ///
    /// Some entries are empty, and those near index 2,000 are so long that their page spans several
    /// blobs.
    private func entry(_ index: UInt32) -> [UInt8] {
        if index.isMultiple(of: 7) { return [] }
        let isLong = (2_000..<2_030).contains(index)
        let padding = [UInt8](repeating: 0xFF, count: isLong ? ArrayEntries.sizeBytesMax - 4 : 1)
        return Array("\(index)".utf8) + padding
    }

    @Test func `any members' entries round-trip, and a cached page needs no blob`() throws {
        let (store, reader) = (TestStore(), ArrayEntryReader())
        let packer = ArrayEntryPacker(into: store)
        for index in UInt32(1)...12_000 { try packer.add(entry(index)) }
        let tree = try packer.finish().digest
        let sets = [
            MemberIndices(1...3), MemberIndices(1_020...1_030), MemberIndices(1_990...2_060),
            MemberIndices(5...12_000, step: 1_500), MemberIndices(11_990...12_000),
        ]
        for indices in sets {
            var entries: [[UInt8]] = []
            try reader.read(indices, in: tree, from: store) { entries.append($1) }
            let isExact = entries == indices.map(entry)
            #expect(isExact, "\(indices)")
        }
        #expect(try reader.entry(11_900, in: tree, from: MemoryBlobs()) == entry(11_900))
        for index: UInt32 in [0, 12_001, 50_000, .max] {
            #expect(failure { try reader.entry(index, in: tree, from: store) } == .invalidPath)
        }
    }

    @Test func `an entry that no program could be given is refused`() {
        let packer = ArrayEntryPacker(into: MemoryBlobs())
        let long = [UInt8](repeating: 1, count: ArrayEntries.sizeBytesMax + 1)
        #expect(failure { try packer.add(long) } == .limit)
        #expect(failure { try packer.add([1, 0]) } == .invalidPath)
        #expect(packer.count == 0)
    }
}
