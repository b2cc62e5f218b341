import ControlAPI
import Testing

struct RankLinesTests {
    private func merged(_ writes: [(rank: Int, text: String)]) -> String {
        var lines = RankLines()
        let shown = writes.flatMap { lines.take(Array($1.utf8), of: $0, prefix: "\($0):") }
        return String(decoding: shown + lines.finish(), as: UTF8.self)
    }

    @Test func `no line has output of two ranks`() {
        #expect(merged([(0, "a"), (1, "b\nc"), (0, "a\n\nd")]) == "1:b\n0:aa\n0:\n0:d\n1:c")
        #expect(merged([(0, "a\r"), (1, "b\n"), (0, "\n")]) == "1:b\n0:a\r\n")
    }

    @Test func `a progress bar does not wait for the end of its line`() {
        #expect(merged([(0, "\r1%"), (0, "\r2%"), (1, "b\n")]) == "0:\r1%\r2%\n1:b\n")
    }

    @Test func `a line is held up to the limit, and one rank's bytes pass unchanged`() {
        var lines = RankLines()
        let long = [UInt8](repeating: 0xFF, count: RankLines.heldSizeBytesMax)
        #expect(lines.take(long, of: 3).isEmpty)
        #expect(lines.take([0], of: 3) == long + [0])
        #expect(lines.take([1], of: 3).isEmpty)
        #expect(lines.finish() == [1])
    }

    @Test func `a prompt is shown at once, and the next attempt begins a new line`() {
        var lines = RankLines()
        #expect(lines.take([62], of: 0, isUrgent: true) == [62])
        #expect(lines.finish(endsLine: true) == [10])
    }
}
