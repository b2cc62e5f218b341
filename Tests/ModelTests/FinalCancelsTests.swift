import Model
import Testing

@Suite struct FinalCancelsTests {
    @Test func `the cancels in a reason have fixed bytes`() {
        let cancels = FinalCancels(from: 4, [4..<6, 10..<11])
        let stored = "stopped\0k4:0:2:4:1"
        #expect(OutcomeReason("stopped", cancels: cancels).bytes == Array(stored.utf8))
        #expect(OutcomeReason(stored: stored).cancels == cancels)
        #expect((0..<12).filter(cancels.excludes) == [6, 7, 8, 9, 11])
    }

    @Test(arguments: ["", "4:1", "-1", "4:x:1", "4::1", "2000001"])
    func `a malformed field is skipped`(field: String) {
        #expect(OutcomeReason(stored: "\0k" + field).cancels == nil)
    }

    /// The encoding takes four bytes for the first chunk number, and four for each range.
    @Test(arguments: [0, 1])
    func `ranges that do not fit are left out`(extra: Int) {
        let count = FinalCancels.sizeBytesMax / 4 - 1
        let ranges = (0..<count + extra).map { 1_000 + 2 * $0..<1_001 + 2 * $0 }
        let text = String(repeating: "x", count: 140)
        let reason = OutcomeReason(text, cancels: FinalCancels(from: 1_000, ranges))
        #expect(reason.text == text && reason.cancels?.chunks == Array(ranges.prefix(count)))
    }

    @Test(arguments: [0, 1])
    func `no more cancels count than an array can have failures`(extra: Int) {
        let count = ArraySpec.failureLimits.upperBound + extra
        #expect(FinalCancels(from: 0, [0..<count]).chunks.count == 1 - extra)
    }
}
