import Model
import Testing

@testable import Daemon

@Suite struct MemberNameTests {
    private func id(_ number: UInt64) -> NodeID { NodeID(Wide128(high: 0, low: number)) }

    @Test func `a member is shown by name, or by ID if the name is unclear`() {
        let names = MemberNames([
            (id(1), "a"), (id(2), "b"), (id(3), "b"), (id(4), "x\ny"), (id(5), ""),
        ])
        #expect(names[id(1)] == "a")
        #expect(names[id(2)] == "b (\(id(2)))")
        for number in 4...6 as ClosedRange<UInt64> { #expect(names[id(number)] == "\(id(number))") }
    }
}
