import ArgumentParser
import ControlAPI
import Foundation
import Testing

@testable import APIClient
@testable import Client
@testable import Console

@Suite struct LogOptionTests {
    @Test func `options become parameters of the request`() throws {
        let words = [
            "--tail", "5", "--since", "1970-01-01T00:00:01Z", "-t", "--stderr", "-f",
            "--attempt", "2", "abc",
        ]
        func path(_ words: [String]) throws -> String {
            try LogsCommand.parse(words).selection().path(of: "a", follows: true, from: nil)
        }
        let all = "/v1/tasks/a/logs?follow=true"
        let query = "&tail=5&attempt=2&stream=stderr&timestamps=true&since=1970-01-01T00:00:01.000Z"
        #expect(try path(words) == all + query)
        #expect(try path(["-n", "all", "--stdout", "--stderr", "a"]) == all)
    }

    @Test(arguments: [
        ["--tail", "-1"], ["--tail", "x"], ["--since", "soon"], ["--until", "?"],
        ["--attempt", "x"],
    ])
    func `bad selections are refused before anything is sent`(words: [String]) throws {
        #expect(throws: (any Error).self) { try LogsCommand.parse(words + ["abc"]).selection() }
    }
}

@Suite struct LastLinesTests {
    /// In the arguments, a piece of output that begins with `!` is written to standard error.
    @Test(
        arguments: [
            (["!\r1%", "!\r2", "!%", "Error\n"], ["2%", "Error"]),
            (["Err", "!\r1%", "or\n", "!\r2%\r"], ["Error", "2%"]),
            (["a\r", "\nb\r\r\n\n", "\r1%\r  \r", "Error"], ["a", "b", "Error"]),
        ] as [([String], [String])])
    func `a progress bar shows its last state, and overwrites nothing of another stream`(
        pieces: [String], texts: [String]
    ) {
        var lines = LastLines()
        for piece in pieces {
            let stream = piece.hasPrefix("!") ? "stderr" : "stdout"
            lines.take(LogFrame(stream: stream, data: Data(piece.trimmingPrefix("!").utf8)))
        }
        #expect(lines.texts == texts)
    }

    @Test func `lines are bounded in length and in number`() {
        var lines = LastLines()
        let edge = String(repeating: "x", count: BriefLine.edgeSizeBytes - 1)
        let others = Array(repeating: "\ny", count: LastLines.countMax - 1).joined()
        for piece in ["gone\n<", edge, edge, edge, edge, ">", others] {
            lines.take(LogFrame(stream: "stdout", data: Data(piece.utf8)))
        }
        #expect(lines.texts.count == LastLines.countMax && lines.texts[0] == "<\(edge)…\(edge)>")
    }
}

@Suite struct LineStampTests {
    private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

    @Test func `a line's parts are joined, and streams do not interleave`() {
        var stamps = LineTimestamper()
        let first = stamps.take("half ".utf8, isError: false, time: "T1")
        let second = stamps.take("bad\n".utf8, isError: true, time: "T2")
        let third = stamps.take("line\nnext".utf8, isError: false, time: "T3")
        #expect([first, second, third].map(text) == ["", "T2 bad\n", "T1 half line\n"])
        let rest = stamps.finish()
        #expect(rest.map { text($0.bytes) } == ["T3 next"])
        let nothing = stamps.finish()
        #expect(nothing.isEmpty)
    }

    @Test func `a line without end is shown in parts`() {
        var stamps = LineTimestamper()
        let long = Array(repeating: UInt8(65), count: LineTimestamper.lineSizeBytesMax + 10)
        let shown = stamps.take(long, isError: false, time: "T")
        #expect(shown.count == LineTimestamper.lineSizeBytesMax + 1)
        #expect(shown.last == 10)
    }
}
