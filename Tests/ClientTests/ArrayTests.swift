import StateLiterals
import ArgumentParser
import ControlAPI
import FileTrees
import Foundation
import Model
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import ClientFixtures
@testable import Console
@testable import Submission
@testable import Workspace

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct ArrayTests {
    private static let id = "01900000-0000-7000-8000-000000000001"

    private static func lines(_ frames: [some Encodable]) throws -> String {
        try frames.map { try FakeNode.text($0) + "\n" }.joined()
    }

    private static func output(_ member: UInt32, _ text: String, _ stream: String = "stdout")
        -> LogFrame
    {
        var frame = LogFrame(stream: stream, data: Data(text.utf8))
        frame.member = member
        return frame
    }

    private static func end(_ member: UInt32) -> LogFrame {
        var frame = LogFrame()
        (frame.member, frame.memberEnd) = (
            member, MemberEndView(state: "complete", exitCode: 0, reason: "")
        )
        return frame
    }

    private static func end(chunk: Int) -> LogFrame {
        var frame = LogFrame()
        frame.chunkEnd = chunk
        return frame
    }

    private static func chunk(_ number: Int) -> ChunkFrame {
        var chunk = ChunkView(
            number: number, indices: "\(2 * number + 1)-\(2 * number + 2)", state: "complete")
        chunk.hasOutput = true
        return ChunkFrame(chunk: chunk)
    }

    @Test func `output comes once and in order when connections break inside a member`()
        async throws
    {
        let ended = TaskView(id: Self.id, state: "complete", command: ["x"], submitted: "t")
        let start = [Self.output(1, "one\n"), Self.end(1), Self.output(2, "warn\n", "stderr")]
        let rest = [Self.output(2, "two\nmore"), Self.end(2), Self.end(chunk: 0)]
        let later = [Self.end(3), Self.output(4, "four\n"), Self.end(4), Self.end(chunk: 1)]
        let all: [(path: String, body: String)] = [
            ("chunks?follow=true", try Self.lines([Self.chunk(1)])),
            ("chunks?follow=true&skip=1", try Self.lines([Self.chunk(1), Self.chunk(0)])),
            ("chunks/0-1/logs", try Self.lines(start + [Self.output(2, "tw")])),
            ("chunks/0-1/logs", try Self.lines(start + rest + [Self.end(3)])),
            ("chunks/1/logs", try Self.lines(later)),
            ("chunks?follow=true&skip=0-1", try Self.lines([ChunkFrame(end: ended)])),
        ]
        let bodies = all.map(\.body)
        try await FakeNode.run {
            .whole(200, bodies[$1])
        } _: { node, connection in
            var written: [Int32: [UInt8]] = [:]
            var printer = MemberPrinter()
            printer.tag = { "m\($0)" }
            printer.write = { written[$1, default: []] += $0 }
            var output = ArrayOutput(of: Self.id, connection, keepsOrder: true, printer: printer)
            var feed = ChunkFeed(of: Self.id, connection)
            let end = try await feed.follow { try await output.take($0) }
            let texts = written.mapValues { String(decoding: $0, as: UTF8.self) }
            #expect(end == ended)
            #expect(texts == [1: "m1\tone\nm2\ttwo\nm2\tmore\nm4\tfour\n", 2: "m2\twarn\n"])
            let paths = all.map { "\(APIPaths.task(Self.id))/\($0.path)" }
            #expect(node.requests.map(\.path) == paths)
        }
    }

    @Test func `the bar estimates from the first start, counts down, and never wraps`() {
        var progress = ArrayProgress()
        let start = ContinuousClock.now
        let steps: [(seconds: Int, counts: [String: Int], text: String)] = [
            (0, ["queued": 100], "0/100, queued"),
            (500, ["running": 4, "queued": 96], "0/100, 4 running"),
            (
                510, ["complete": 8, "failed": 2, "running": 4],
                "10/100, 2 failed, 4 running, 1:30 left"
            ),
            (
                520, ["complete": 8, "failed": 2, "running": 3],
                "10/100, 2 failed, 3 running, 1:20 left"
            ),
        ]
        for step in steps {
            let now = start + .seconds(step.seconds)
            progress.update(
                ArrayProgressView(members: 100, chunks: 100, counts: step.counts), at: now)
            let fits = (1...200).allSatisfy { progress.text(columns: $0, at: now).count < $0 }
            #expect(
                fits && progress.text(columns: 80, at: now).hasSuffix("] \(step.text)"), "\(step)")
        }
    }

    @Test func `flags that cannot work together are refused by name`() {
        let rows: [(words: String, cause: String)] = [
            ("--chunk 5", "--chunk needs an array"),
            ("--keep-order", "--keep-order needs an array"),
            ("-0 --array 1", "-0 needs entries"), ("--array 9-1", "run: --array: "),
            ("--array 1 --chunk 1025", "run: --chunk: "),
            ("--array 1 --max-parallel 0", "run: --max-parallel: "),
            ("-d --tag --each-line -", "--tag cannot be combined with --detach"),
            ("--after a,", "--after: a task ID is empty"),
            ("--upload-from a:../b", "contains '..'"),
        ]
        for row in rows {
            let words = row.words.fields(separatedBy: " ") + ["true"]
            let failure = #expect(throws: ClientFailure.self) {
                try RunCommand.parse(words).request().checkedSpec()
            }
            let message = failure?.message ?? ""
            #expect(message.contains(row.cause))
        }
    }

    @Test func `streamed lists have the bytes of whole ones`() throws {
        var tasks = (0..<3).map {
            TaskView(id: "\($0)", state: "queued", command: ["é\t\u{9B}/ "], submitted: "t")
        }
        tasks[1].name = "a long name"
        for count in [0, 1, 3] {
            var written: [UInt8] = []
            var writer = ListWriter { written += $0 }
            for task in tasks.prefix(count) { try writer.element(task) }
            try writer.closeArray()
            try writer.flush()
            let whole = try JSONText(of: Array(tasks.prefix(count))).text + "\n"
            #expect(String(decoding: written, as: UTF8.self) == whole)
        }
        let rows = tasks.map { TaskTable.row(of: $0, isWide: true) }
        var table = try SpooledTable(header: TaskTable.header(isWide: true))
        for row in rows { try table.add(row) }
        var lines: [String] = []
        try table.forEachLine { lines.append($0) }
        #expect(lines == TaskTable.lines(of: rows, isWide: true))
    }
}
