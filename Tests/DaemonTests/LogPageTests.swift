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

    /// The response to a request when the node returns one line and then stops answering.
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

    @Test func `partial output is not reported as complete`() async throws {
        await #expect(throws: Gone.self) { try await read("/logs") }
    }

    @Test func `a brief reply leaves out what a progress bar has overwritten`() throws {
        let entries = ["a\n", "\r1%", "\r2%", "\r\n", "b"].map {
            LogEntry(stream: .stderr, time: WallTime(milliseconds: 0), bytes: Array($0.utf8))
        }
        let filter = try LogQuery(URI("/logs?brief=true").queryParameters).filter
        #expect(filter.apply(to: entries).kept.flatMap(\.bytes) == Array("a\n\r2%\r\nb".utf8))
    }

    @Test func `a gap in the output is flagged in JSON too`() throws {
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

    /// When a task's node is lost, the other nodes cannot know whether the program wrote more
    /// output.
    @Test func `output is called missing only when that is certain`() throws {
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
    func `a request for one attempt ends with that attempt`(path: String) throws {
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
    func `a reader learns of a later attempt before it has output`(last: String) throws {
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

    /// The cursor names no attempt while the next one has no log yet.
    @Test(
        arguments: [([9], false), ([5, 9], false), ([7], true), ([8], true)] as [([UInt64], Bool)])
    func `a task runs again only if its program had started`(started: [UInt64], isNew: Bool) throws
    {
        let query = try LogQuery(URI("/logs?follow=true").queryParameters)
        var (page, text) = (LogPage(query: query, isFramed: true), "")
        let token = { (index: UInt64) in FencingToken(generation: 1, index: index) }
        for attempt in [token(7), nil, token(9)] {
            let look = LogLook(
                chunk: LogChunk(entries: [], next: .beginning, isEnd: false),
                cursor: AttemptCursor(attempt: attempt, place: .beginning), hasGap: false,
                started: started.map(token))
            text += String(buffer: try page.buffer(of: look))
        }
        #expect(text.contains("isNewAttempt") == isNew)
    }

    /// A log that grows by three lines on each read, while a read returns only two.
    private final class GrowingLog {
        private(set) var count: Int
        /// The number of reads so far.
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
    func `a read without follow ends, however fast the log grows`(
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

    @Test func `later lines are available from the last cursor`() throws {
        let log = GrowingLog(count: 10)
        let query = try LogQuery(URI("/logs?tail=1").queryParameters)
        var page = LogPage(query: query, isFramed: true)
        let text = String(buffer: try page.buffer(of: try log.look(query.start)))
        #expect(text.contains("\"cursor\":\"1.7-0-10\"") && page.isPast, "\(text)")
    }

    @Test func `a follower gets keep-alives while nothing happens`() async throws {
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

    @Test func `a follower's reply ends cleanly, so that it can resume`() async throws {
        #expect(try await read("/logs?follow=true") == "a\n")
    }
}
