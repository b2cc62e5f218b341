import ControlAPI
import HummingbirdCore
import Model
import NIOCore
import TestSupport
import Testing

@testable import Daemon

/// How requests for a log end when its node stops answering in the middle.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct LogPageTests {
    private struct Gone: Error {}

    /// What a request is given when there is a first line, and then no answer.
    private func read(_ path: String) async throws -> String {
        let place = LogCursor(segment: 0, offset: 9)
        let entry = LogEntry(
            stream: .stdout, time: WallTime(milliseconds: 0), bytes: Array("a\n".utf8))
        let first = LogLook(
            chunk: LogChunk(entries: [entry], next: place, isEnd: false),
            cursor: AttemptCursor(attempt: nil, place: place), hasGap: false)
        var text = ""
        let query = try LogQuery(URI(path).queryParameters)
        try await LogController.show(first, query, isFramed: false) { _, _, _ in
            throw Gone()
        } write: {
            text += String(buffer: $0)
        }
        return text
    }

    @Test func `a part of the output is not taken for all of it`() async throws {
        await #expect(throws: Gone.self) { try await read("/logs") }
    }

    @Test func `a brief reply leaves out what a progress bar has overwritten`() throws {
        let entries = ["a\n", "\r1%", "\r2%", "\r\n", "b"].map {
            LogEntry(stream: .stderr, time: WallTime(milliseconds: 0), bytes: Array($0.utf8))
        }
        let filter = try LogQuery(URI("/logs?brief=true").queryParameters).filter
        #expect(filter.apply(to: entries).kept.flatMap(\.bytes) == Array("a\n\r2%\r\nb".utf8))
    }

    @Test func `output that is missing is told to programs, too`() throws {
        let place = LogCursor(segment: 3, offset: 0)
        var page = LogPage(query: try LogQuery(URI("/logs").queryParameters), isFramed: true)
        for hasGap in [true, false] {
            let look = LogLook(
                chunk: LogChunk(entries: [], next: place, isEnd: false),
                cursor: AttemptCursor(attempt: nil, place: place), hasGap: hasGap)
            let text = String(buffer: try page.buffer(of: look))
            #expect(text.contains("\"hasGap\":true") == hasGap, "\(text)")
        }
    }

    /// What a lost node alone knows: whether the program had written anything that nobody has read.
    @Test func `only output that is known to be missing is said to be`() throws {
        let place = LogCursor(segment: 3, offset: 0)
        var page = LogPage(query: try LogQuery(URI("/logs").queryParameters), isFramed: true)
        for isCertain in [true, false] {
            let look = LogLook(
                chunk: LogChunk(entries: [], next: place, isEnd: false),
                cursor: AttemptCursor(attempt: nil, place: place), hasGap: true,
                isGapCertain: isCertain)
            let text = String(buffer: try page.buffer(of: look))
            #expect(text.contains("some output is missing") == isCertain, "\(text)")
            #expect(text.contains("any later output") != isCertain, "\(text)")
            #expect(text.contains("\"hasGap\":true"), "\(text)")
        }
    }

    @Test(arguments: ["/logs?follow=true&attempt=1", "/logs?follow=true"])
    func `whoever wants one attempt has had enough when that is over`(path: String) throws {
        let place = LogCursor(segment: 0, offset: 9)
        var page = LogPage(query: try LogQuery(URI(path).queryParameters), isFramed: true)
        for isEnd in [false, true] {
            let look = LogLook(
                chunk: LogChunk(entries: [], next: place, isEnd: isEnd),
                cursor: AttemptCursor(attempt: nil, place: place), hasGap: false)
            let text = String(buffer: try page.buffer(of: look))
            #expect(page.isPast == (isEnd && path.contains("attempt")))
            #expect(text.contains("isPast") == page.isPast)
        }
    }

    @Test(arguments: ["", "a"])
    func `a reader hears of a later attempt before that has written anything`(last: String) throws {
        let path = "/logs?follow=true&from=1.7-0-9"
        var page = LogPage(query: try LogQuery(URI(path).queryParameters), isFramed: true)
        let entry = LogEntry(
            stream: .stdout, time: WallTime(milliseconds: 0), bytes: Array(last.utf8))
        for (index, isNew) in [(7, false), (9, true), (9, false)] as [(UInt64, Bool)] {
            let token = FencingToken(generation: 1, index: index)
            let look = LogLook(
                chunk: LogChunk(
                    entries: last.isEmpty ? [] : [entry], next: .beginning, isEnd: false),
                cursor: AttemptCursor(attempt: token, place: .beginning), hasGap: false)
            let text = String(buffer: try page.buffer(of: look))
            #expect(text.contains("\"isNewAttempt\":true") == isNew, "\(text)")
            #expect(text.contains("\"cursor\":\"1.\(index)-0-0\"") == (isNew || !last.isEmpty))
        }
    }

    /// The log of a program that writes three lines whenever somebody looks; two fit a look.
    private final class GrowingLog {
        private(set) var count: Int
        /// How far the looks have gone.
        private(set) var looks = 0

        init(count: Int) {
            self.count = count
        }

        func look(_ start: LogStart) throws -> LogLook {
            looks += 1
            guard looks < 100 else { throw Gone() }
            let begin =
                switch start {
                case .at(let place), .newest(let place): Int(place.offset)
                case .lastLines(let lines, _): max(count - Int(lines), 0)
                }
            count += 3
            let entries = (begin..<min(begin + 2, count)).map { number in
                LogEntry(
                    stream: .stdout, time: WallTime(milliseconds: 0),
                    bytes: Array("\(number)\n".utf8), endOffset: UInt64(number + 1))
            }
            let next = LogCursor(segment: 0, offset: UInt64(begin + entries.count))
            return LogLook(
                chunk: LogChunk(
                    entries: entries, begin: LogCursor(segment: 0, offset: UInt64(begin)),
                    next: next, isEnd: false),
                cursor: AttemptCursor(
                    attempt: FencingToken(generation: 1, index: 7), place: next),
                hasGap: false)
        }
    }

    @Test(arguments: [("/logs", 10...20), ("/logs?tail=1", 1...1), ("/logs?tail=3", 3...3)])
    func `who does not follow gets what there is, however fast more is written`(
        path: String, lines: ClosedRange<Int>
    ) async throws {
        let log = GrowingLog(count: 10)
        let query = try LogQuery(URI(path).queryParameters)
        var text = ""
        try await LogController.show(try log.look(query.start), query, isFramed: false) {
            _, start, _ in
            try log.look(start)
        } write: {
            text += String(buffer: $0)
        }
        let numbers = text.split(separator: "\n").compactMap { Int($0) }
        #expect(lines.contains(numbers.count), "\(numbers)")
        let first = query.start == .at(.beginning) ? 0 : 10 - lines.lowerBound
        #expect(numbers == Array(first..<(first + numbers.count)))
    }

    @Test func `lines that came later are had from the last cursor on`() throws {
        let log = GrowingLog(count: 10)
        let query = try LogQuery(URI("/logs?tail=1").queryParameters)
        var page = LogPage(query: query, isFramed: true)
        let text = String(buffer: try page.buffer(of: try log.look(query.start)))
        #expect(text.contains("\"cursor\":\"1.7-0-10\"") && page.isPast, "\(text)")
    }

    @Test func `who follows hears something of the node though nothing happens`() async throws {
        let place = LogCursor(segment: 0, offset: 9)
        let silent = LogLook(
            chunk: LogChunk(entries: [], next: place, isEnd: false),
            cursor: AttemptCursor(attempt: nil, place: place), hasGap: false)
        var waits: [Duration] = []
        var text = ""
        let query = try LogQuery(URI("/logs?follow=true").queryParameters)
        try await LogController.show(silent, query, isFramed: true) { _, _, wait in
            waits.append(wait)
            guard waits.count < 3 else { throw Gone() }
            return silent
        } write: {
            text += String(buffer: $0)
        }
        #expect(waits == Array(repeating: APIPaths.silenceMax, count: 3))
        #expect(text == "\n\n\n")
    }

    @Test func `who follows comes again where the answer ended`() async throws {
        #expect(try await read("/logs?follow=true") == "a\n")
    }
}
