import Model
import Testing

@Suite struct MemberIndicesTests {
    @Test func `a set behaves as the list of its indices, however it was built`() throws {
        var random = SeededGenerator(seed: 1)
        for _ in 0..<300 {
            var (indices, list, next) = (MemberIndices(), [UInt32](), UInt32(0))
            for _ in 0..<Int.random(in: 1...6, using: &random) {
                let first = next + .random(in: 0...2, using: &random)
                let last = first + .random(in: 0...7, using: &random)
                let step = Int.random(in: 1...3, using: &random)
                indices.append(first...last, step: UInt32(step))
                list += stride(from: first, through: last, by: step)
                next = last + 1
            }
            let cut = Int.random(in: 0...list.count, using: &random)
            var joined = indices.part(0..<cut)
            #expect(Array(joined) == Array(list[..<cut]))
            joined.append(contentsOf: indices.part(cut..<list.count + 5))
            let decoded = try MemberIndices(decoding: indices.encoded)
            #expect([MemberIndices(rising: list), joined, decoded].allSatisfy { $0 == indices })
            #expect((0...next).map(indices.position) == (0...next).map(list.firstIndex))
        }
    }

    @Test func `indices are written as ranges`() {
        #expect("\(MemberIndices(rising: [1, 7, 8, 9, 20, 30, 40]))" == "1,7-9,20-40:10")
        #expect("\(MemberIndices(.max - 1 ... .max))" == "4294967294-4294967295")
    }

    @Test func `failed members survive a reason that is full`() {
        var outputs = AttemptOutputs(failure: String(repeating: "x", count: 160))
        outputs.failedMembers = MemberBitmap([0, 5, 6, 1_023])
        let reason = OutcomeReason(String(repeating: "y", count: 600), outputs: outputs)
        let read = TaskOutcome(kind: .failed, reason: reason).reason.outputs
        #expect(read == outputs)
        #expect(
            (0..<1_024).filter { read.failedMembers?.contains($0) == true } == [0, 5, 6, 1_023])
    }
}
