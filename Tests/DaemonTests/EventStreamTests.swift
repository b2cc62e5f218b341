import AsyncHTTPClient
import Cluster
import ControlAPI
import Foundation
import Model
import NIOCore
import NIOEmbedded
import NIOHTTP1
import TestSupport
import Testing

@testable import Daemon

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct EventStreamTests {
    /// Reads events until the stream ends or `last` arrives; returns the state of each task event
    /// and the reason of each gap event.
    private static func read(
        _ path: String, after id: String?, until last: String? = nil, _ api: TestAPI
    ) async throws -> (events: [String], lastID: String?) {
        var request = HTTPClientRequest(url: api.base + path)
        if let id { request.headers.add(name: "Last-Event-ID", value: id) }
        var (lines, events) = (EventLines(), [String]())
        for try await piece in try await api.http.execute(request, timeout: .minutes(5)).body {
            for event in try lines.take(piece.readableBytesView) where event.name != "node" {
                let data = try JSONDecoder().decode(JSONValue.self, from: event.data)
                let word = data[event.name == "gap" ? "reason" : "state"].string
                if word != events.last { events.append(word) }
            }
            if let last, lines.lastID != nil, last.isEmpty || events.contains(last) { break }
        }
        return (events, lines.lastID)
    }

    @Test func `a stream resumes after its last event, or announces a gap`() async throws {
        try await TestAPI.run { api in
            let unseen = try await api.driver.newestEventID()
            _ = try await api.submit()
            let start = try await Self.read(APIPaths.events, after: nil, until: "", api).lastID
            let task = try await api.submit().value(SubmitReply.self).task.id
            let own = APIPaths.task(task) + "/events"
            let queued = try await Self.read(own, after: nil, until: "queued", api).lastID
            _ = try await api.ask(.POST, APIPaths.task(task) + "/cancel")
            let end = try await Self.read(own, after: queued, api).lastID
            let node = unseen.prefix(8)
            let cases: [(path: String, after: String?, events: [String])] = [
                (APIPaths.events, start, ["queued", "canceled"]),
                (APIPaths.events, unseen, ["overrun", "queued", "canceled"]),
                (APIPaths.events, "\(node)-0-1", ["restart"]),
                (APIPaths.events, "zzzzzzzz-0-1", ["other_node"]),
                (APIPaths.events, "\(unseen)99999", ["unknown_id"]),
                (own, start, ["queued", "canceled"]), (own, end, ["canceled"]),
                (own, unseen, ["overrun", "canceled"]), (own, "x", ["unknown_id", "canceled"]),
            ]
            for (path, id, expected) in cases {
                let last = path == own ? nil : expected.last
                let events = try await Self.read(path, after: id, until: last, api).events
                #expect(events == expected, "\(path) after \(id ?? "")")
            }
        }
    }

    @Test(arguments: [0, 1, EventBuffer.countMax + 5])
    func `a slow reader gets every kept event in order, and a gap for the others`(lost: Int) {
        var buffer = EventBuffer()
        let total = EventBuffer.countMax + lost
        for number in 1...total { buffer.append(.gap(EventGap(reason: "\(number)", message: ""))) }
        var (position, seen) = (UInt64(0), [String]())
        while position < total {
            for event in buffer.read(after: &position) {
                if case .gap(let gap) = event.content { seen.append(gap.reason) }
            }
        }
        let isExpected = seen == (lost > 0 ? ["overrun"] : []) + (lost + 1...total).map { "\($0)" }
        #expect(isExpected, "\(seen.prefix(3))")
    }

    @Test func `changes are kept for a while after the last stream, and then cost nothing`() throws
    {
        let loop = EmbeddedEventLoop()
        let feed = ChangeFeed(loop: loop)
        _ = try feed.addFollower()
        loop.run()
        var describedCount = 0
        for _ in 0..<ChangeFeed.lingerCountMax + 5 {
            feed.publish {
                describedCount += 1
                return .keepAlive
            }
            feed.keepAlive()
        }
        #expect(describedCount == ChangeFeed.lingerCountMax)
    }
}
