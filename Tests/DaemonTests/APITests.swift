import StateLiterals
import AsyncHTTPClient
import Cluster
import ControlAPI
import Foundation
import HTTPTypes
import Model
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import Daemon

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct APITests {
    struct Refused: CustomTestStringConvertible, Sendable {
        let method: HTTPMethod
        let path: String
        var body: String?
        var headers: [(String, String)] = []
        let status: Int
        let code: String
        let words: String
        var testDescription: String { "\(method) \(path) \(body ?? "")" }
    }

    /// A well-formed exec session ID.
    private static let someExecSession =
        "1-0123456789abcdef0123456789abcdef-01900000-0000-7000-8000-000000000000.1.2"

    static let refused = [
        Refused(
            method: .POST, path: "/v1/tasks", body: #"{"spec":{"command":["a"]}}"#,
            headers: [(APIPaths.versionHeader, "99.0.0")], status: 400, code: "invalid",
            words: "more than one release apart"),
        Refused(
            method: .GET, path: "/v1/tasks", headers: [(APIPaths.versionHeader, "0.6.0")],
            status: 400, code: "invalid", words: "more than one release apart"),
        Refused(method: .GET, path: "/x", status: 404, code: "not_found", words: "openapi"),
        Refused(method: .GET, path: "/v1/nope", status: 404, code: "not_found", words: "/v1/nope"),
        Refused(
            method: .DELETE, path: "/v1/tasks", status: 405, code: "method_not_allowed",
            words: "GET and POST"),
        Refused(
            method: .PUT, path: "/v1/tasks/1a", status: 405, code: "method_not_allowed",
            words: "GET"),
        Refused(
            method: .GET, path: "/v1/tasks/1a/cancel", status: 405, code: "method_not_allowed",
            words: "POST"),
        Refused(
            method: .POST, path: "/v1/tasks", body: "{", status: 400, code: "invalid",
            words: "not valid JSON"),
        Refused(
            method: .POST, path: "/v1/tasks", body: "{}", status: 400, code: "invalid",
            words: "spec is missing"),
        Refused(
            method: .POST, path: "/v1/tasks", body: #"{"spec":{"command":[1]}}"#, status: 400,
            code: "invalid", words: "spec.command.[0]"),
        Refused(
            method: .POST, path: "/v1/tasks", body: #"{"spec":{"command":[]}}"#, status: 400,
            code: "invalid", words: "program"),
        Refused(
            method: .POST, path: "/v1/tasks",
            body: #"{"spec":{"command":["a"],"memroy":5}}"#, status: 400, code: "invalid",
            words: "spec.memroy"),
        Refused(
            method: .POST, path: "/v1/tasks", body: #"{"spec":{"command":["a"]},"akc":"1"}"#,
            status: 400, code: "invalid", words: "akc"),
        Refused(
            method: .POST, path: "/v1/tasks", body: #"{"spec":{"command":["a"]},"ack":"0"}"#,
            status: 400, code: "invalid", words: "ack"),
        Refused(
            method: .POST, path: "/v1/tasks", body: #"{"spec":{"command":["a"]},"id":"7"}"#,
            status: 400, code: "invalid", words: "id"),
        Refused(
            method: .POST, path: "/v1/tasks",
            body: String(repeating: " ", count: APIPaths.bodySizeBytesMax + 1), status: 413,
            code: "too_large", words: "1 MiB"),
        Refused(
            method: .POST, path: "/v1/tasks/abc/exec", body: #"{"command":["a"]}"#, status: 404,
            code: "not_found", words: "abc"),
        Refused(
            method: .POST, path: "/v1/tasks/abc/exec", body: #"{"command":[]}"#, status: 400,
            code: "invalid", words: "command"),
        Refused(
            method: .POST, path: "/v1/tasks/abc/exec",
            body: #"{"command":["a"],"comand":1}"#, status: 400, code: "invalid",
            words: "comand"),
        Refused(
            method: .POST, path: "/v1/tasks/abc/exec",
            body: #"{"command":["a"],"user":":"}"#, status: 400, code: "invalid", words: "user"),
        Refused(
            method: .POST, path: "/v1/tasks/abc/attach", status: 404, code: "not_found",
            words: "abc"),
        Refused(
            method: .POST, path: "/v1/calls/1-2-3/input?at=0", status: 404, code: "not_found",
            words: "1-2-3"),
        Refused(
            method: .POST, path: "/v1/calls/\(someExecSession)/input", status: 400, code: "invalid",
            words: "at:"),
        Refused(
            method: .POST, path: "/v1/calls/\(someExecSession)/input?at=0&end=soon", status: 400,
            code: "invalid", words: "end:"),
        Refused(
            method: .POST, path: "/v1/calls/\(someExecSession)/input?at=0",
            body: String(repeating: "x", count: ExecSessionCommand.chunkSizeBytesMax + 1),
            status: 400,
            code: "invalid", words: "64 KiB"),
        Refused(
            method: .POST, path: "/v1/tasks",
            body: #"{"spec":{"command":["a"],"stdin":true,"restart":"always"}}"#, status: 400,
            code: "invalid", words: "stdin"),
        Refused(
            method: .GET, path: "/v1/tasks?state=running&state=asleep", status: 400,
            code: "invalid", words: "state: expected one of queued"),
        Refused(
            method: .GET, path: "/v1/tasks/abc", status: 404, code: "not_found", words: "abc"),
        Refused(
            method: .GET, path: "/v1/tasks/abc/logs", status: 404, code: "not_found",
            words: "abc"),
        Refused(
            method: .GET, path: "/v1/tasks/abc/events", status: 404, code: "not_found",
            words: "abc"),
        Refused(
            method: .GET, path: "/v1/tasks/abc?wait=soon", status: 400, code: "invalid",
            words: "wait"),
        Refused(
            method: .POST, path: "/v1/nodes/nobody/forget", status: 404, code: "not_found",
            words: "nobody"),
        Refused(
            method: .POST, path: "/v1/tokens", body: #"{"lifetime_seconds":0}"#, status: 400,
            code: "invalid", words: "365 days"),
        Refused(
            method: .POST, path: "/v1/tokens", body: #"{"lifetime_seconds":60,"uses_max":1}"#,
            status: 400, code: "invalid", words: "unknown field uses_max"),
        Refused(
            method: .GET, path: "/v1/tasks", headers: [("origin", "http://evil.example")],
            status: 403, code: "forbidden", words: "web pages"),
        Refused(
            method: .GET, path: "/v1/tasks", headers: [("host", "evil.example:80")],
            status: 403, code: "forbidden", words: "loopback"),
    ]

    @Test func `an unknown path has a subcode of its own`() async throws {
        try await TestAPI.run { api in
            let path = try await api.ask(.GET, "/v1/nope").error
            #expect(path?.code == "not_found" && path?.subcode == "unknown_path")
            let node = try await api.ask(.POST, "/v1/nodes/nobody/forget").error
            #expect(node?.code == "not_found" && node?.subcode == "not_found")
        }
    }

    @Test func `a refused request gets a status, a code and a message`() async throws {
        try await TestAPI.run { api in
            for row in APITests.refused {
                let answer = try await api.ask(
                    row.method, row.path, row.body, headers: row.headers)
                #expect(answer.status == row.status, "\(row.testDescription.prefix(80))")
                #expect(answer.error?.code == row.code, "\(row.testDescription.prefix(80))")
                #expect(
                    answer.error?.message.contains(row.words) == true,
                    "\(row.testDescription.prefix(80)): \(answer.text.prefix(300))")
                #expect(answer.headers.first(name: "content-type") == "application/json")
                #expect(answer.headers[APIPaths.versionHeader] == [SoftwareVersion.text])
            }
            let wrong = try await api.ask(.DELETE, "/v1/tasks")
            #expect(wrong.headers.first(name: "allow") == "GET, POST")
        }
    }

    @Test func `a task is submitted, listed, explained, watched and canceled`() async throws {
        try await TestAPI.run { api in
            let id = "01a210d7-041f-7055-b9c0-290a894b2396"
            let first = try await api.submit(id)
            #expect(first.status == 201, "\(first.text)")
            #expect(try first.value(SubmitReply.self).copies == 1)
            let again = try await api.submit(id)
            #expect(again.status == 201, "a repetition is harmless")
            let other = try await api.submit(id, command: "false")
            #expect(other.status == 409)
            _ = try await api.submit("01a210d7-041f-7055-b9c0-290a894b2397")
            let ambiguous = try await api.ask(.GET, "/v1/tasks/01a")
            #expect(ambiguous.status == 409)
            #expect(ambiguous.error?.message.contains(id) == true)
            #expect(ambiguous.error?.message.contains("2397") == true)
            let list = try await api.ask(.GET, "/v1/tasks").value([TaskView].self)
            #expect(list.map(\.state) == ["queued", "queued"])
            let why = try await api.ask(.GET, "/v1/tasks/2396/why").value([WhyView].self)
            #expect(why.map(\.node) == ["alone"])

            let events = try await api.stream("/v1/tasks/\(id)/events")
            let canceled = try await api.ask(.POST, "/v1/tasks/2396/cancel")
            #expect(canceled.status == 202, "\(canceled.text)")
            var text = ""
            for try await part in events { text += String(buffer: part) }
            #expect(text.contains(#""state":"queued""#))
            #expect(text.contains(#""state":"canceled""#))
            #expect(!text.contains("2397"))
            let end = try await api.ask(.GET, "/v1/tasks/\(id)?wait=30").value(TaskView.self)
            #expect(end.state == "canceled")
            let twice = try await api.ask(.POST, "/v1/tasks/\(id)/cancel")
            #expect(twice.status == 202, "what was wished for is so")
            let logs = try await api.ask(.GET, "/v1/tasks/\(id)/logs?follow=true")
            #expect(logs.status == 200 && logs.text.isEmpty)
            let none = try await api.ask(.GET, "/v1/tasks/\(id)/logs?follow=true&attempt=1")
            #expect(none.status == 404)
            #expect(none.error?.message.contains("attempt 1") == true, "\(none.text)")
        }
    }

    @Test func `tasks are found by name, and show no secrets`() async throws {
        try await TestAPI.run { api in
            func submit(_ name: String, _ label: String) async throws -> String {
                var spec = SpecView(command: ["true"])
                (spec.name, spec.labels, spec.environment) = (name, [label], ["KEY=secret"])
                let data = try JSONEncoder().encode(SubmitRequest(spec: spec))
                let answer = try await api.ask(
                    .POST, "/v1/tasks", String(decoding: data, as: UTF8.self))
                return try answer.value(SubmitReply.self).task.id
            }
            let first = try await submit("nightly", "team=a b")
            let second = try await submit("nightly", "team=c")
            let third = try await submit("weekly", "team=c")
            for (query, found) in [
                ("name=nightly", [first, second]),
                ("name=nightly&name=weekly", [first, second, third]),
                ("label=team%3Da%20b", [first]), ("label=team", [first, second, third]),
                ("name=nightly&label=team%3Dc", [second]), ("name=none", []),
            ] {
                let list = try await api.ask(.GET, "/v1/tasks?\(query)").value([TaskView].self)
                // The list is sorted by ID, and IDs from the same millisecond are in random order.
                #expect(list.map(\.id) == found.sorted(), "\(query)")
                #expect(list.allSatisfy { $0.spec == nil })
            }
            let answer = try await api.ask(.GET, "/v1/tasks/\(first)")
            #expect(!answer.text.contains("secret"))
            let spec = try #require(try answer.value(TaskView.self).spec)
            #expect(spec.environment == ["KEY"] && spec.labels == ["team=a b"] && spec.cpus == 0.1)
        }
    }

    @Test func `a long list comes whole, as an array and as lines`() async throws {
        try await TestAPI.run { api in
            // Make the list one task longer than a page, and too large for a single write.
            let command = String(repeating: "x", count: 1 << 10)
            for _ in 0...Node.listedMax { _ = try await api.submit(command: command) }
            let list = try await api.ask(.GET, "/v1/tasks").value([TaskView].self)
            let ids = list.map(\.id)
            #expect(ids.count == Node.listedMax + 1)
            #expect(ids == Set(ids).sorted())
            let answer = try await api.ask(
                .GET, "/v1/tasks?state=lost&state=queued", headers: [("accept", APIPaths.frames)])
            var lines = FrameLines<TaskView>()
            #expect(try lines.take(answer.text.utf8).map(\.id) == ids)
            #expect(try await api.ask(.GET, "/v1/tasks?state=lost").text == "[]\n")
        }
    }

    @Test func `a task's end is reported even if its change event was dropped`()
        async throws
    {
        try await TestAPI.run { api in
            let text = "01a210d7-041f-7055-b9c0-290a894b2396"
            let id = try #require(TaskID(text))
            _ = try await api.submit(text)
            // Give the reader a separate feed, so that it gets only a keep-alive and no change
            // events.
            let loop = MultiThreadedEventLoopGroup.singleton.next()
            let feed = ChangeFeed(loop: loop)
            let reader = try await loop.submit { try EventReader(feed, on: loop, after: nil) }.get()
            var states: [String] = []
            try await EventController.follow(id, reader, api.driver, isResumed: false) { event in
                guard case .task(let task) = event.content else { return }
                states.append(task.state.rawValue)
                guard states.count == 1 else { return }
                _ = try await api.ask(.POST, "/v1/tasks/\(text)/cancel")
                _ = try await api.driver.task(id, waitAtMost: .seconds(60)) { $0.isFinal }
                try await loop.submit { feed.keepAlive() }.get()
            }
            #expect(states == ["queued", "canceled"])
        }
    }

    @Test func `a wait during shutdown does not report the task as missing`()
        async throws
    {
        try await TestAPI.run { api in
            let text = "01a210d7-041f-7055-b9c0-290a894b2396"
            let id = try #require(TaskID(text))
            _ = try await api.submit(text)
            let (looks, look) = AsyncStream<Void>.makeStream()
            let waiting = Task {
                try await api.driver.task(id, waitAtMost: TaskController.waitMax) { _ in
                    look.yield()
                    return false
                }
            }
            // Wait until the request has checked its condition once, and is therefore pending.
            for await _ in looks { break }
            await api.driver.stop()
            await #expect(throws: CancellationError.self) { try await waiting.value }
            let answer = try await api.ask(.GET, "/v1/tasks/\(text)?wait=60")
            #expect(answer.status == 503 && answer.error?.code == "unavailable", "\(answer.text)")
        }
    }

    @Test func `a disconnected listener is dropped at the next change`() async throws {
        try await TestAPI.run { api in
            for _ in 0..<20 {
                let listening = try await api.stream("/v1/events")
                for try await _ in listening { break }
            }
            for number in 0..<200 {
                _ = try await api.submit(command: "x\(number)")
                let text = try await api.ask(.GET, "/metrics").text
                if text.contains("magpie_event_streams 0\n") { return }
            }
            Issue.record("streams stay open")
        }
    }

    @Test func `the metrics are what Prometheus reads`() async throws {
        try await TestAPI.run { api in
            let answer = try await api.ask(.GET, "/metrics")
            #expect(answer.headers.first(name: "content-type")?.hasPrefix("text/plain") == true)
            var families: Set<Substring> = []
            var current: Substring = ""
            for line in answer.text.split(separator: "\n") {
                if line.hasPrefix("# TYPE ") {
                    current = line.split(separator: " ")[2]
                    #expect(families.insert(current).inserted, "\(current) is torn apart")
                } else if !line.hasPrefix("#") {
                    let name = line.prefix { $0 != "{" && $0 != " " }
                    let suffix = name.trimmingPrefix(current)
                    #expect(["", "_bucket", "_sum", "_count"].contains(suffix), "\(line)")
                    #expect(Double(line.split(separator: " ").last ?? "") != nil, "\(line)")
                }
            }
            #expect(families.isSuperset(of: ["magpie_tasks", "magpie_nodes"]))
        }
    }

    @Test func `the node reports liveness and readiness`() async throws {
        try await TestAPI.run { api in
            #expect(try await api.ask(.GET, "/healthz").text == "ok\n")
            #expect(try await api.ask(.GET, "/readyz").text == "ready\n")
            let nodes = try await api.ask(.GET, "/v1/nodes").value([NodeView].self)
            #expect(nodes.map(\.name) == ["alone"])
            // A node is selected by name, or by an ID prefix of four digits or more.
            let id = try #require(nodes.first?.id)
            for fragment in ["alone", id, String(id.prefix(4)), id.prefix(9).uppercased()] {
                let answer = try await api.ask(.POST, "/v1/nodes/\(fragment)/forget")
                #expect(answer.status == 409, "\(fragment): \(answer.text)")
                #expect(answer.error?.message.contains("alone is alive") == true)
            }
            for fragment in ["alon", String(id.prefix(3))] {
                let answer = try await api.ask(.POST, "/v1/nodes/\(fragment)/forget")
                #expect(answer.status == 404, "\(fragment): \(answer.text)")
            }
            let token = try await api.ask(.POST, "/v1/tokens", #"{"lifetime_seconds":60}"#)
            #expect(try token.value(TokenView.self).token.hasPrefix("mgp1-"))
        }
    }

    @Test(arguments: [TimingProfile.local, .wan])
    func `a leave request is answered before the daemon exits`(
        profile: TimingProfile
    ) async throws {
        try await TestAPI.run(profile: profile) { api in
            let (ends, end) = AsyncStream<Void>.makeStream()
            api.driver.onEnd { [driver = api.driver] in
                // Like the daemon, stop without answering pending requests.
                Task {
                    await driver.stop()
                    end.finish()
                }
            }
            let answer = try await api.ask(.POST, "/v1/leave")
            #expect(answer.status == 202, "\(answer.text)")
            for await _ in ends {}
        }
    }

    @Test func `tokens are listed without their secrets, and revoked by name`() async throws {
        try await TestAPI.run { api in
            let made = try await api.ask(
                .POST, "/v1/tokens", #"{"lifetime_seconds":60,"uses":2}"#
            ).value(TokenView.self)
            let list = try await api.ask(.GET, "/v1/tokens")
            #expect(!list.text.contains("mgp1-"))
            let token = try #require(
                list.value([TokenStatusView].self).first { $0.name == made.name })
            #expect(token.usesMax == 2 && token.uses == 0 && !token.revoked)
            let path = "/v1/tokens/\(made.name)/revoke"
            #expect(try await api.ask(.POST, path).status == 202)
            let after = try await api.ask(.GET, "/v1/tokens").value([TokenStatusView].self)
            #expect(after.first { $0.name == made.name }?.revoked == true)
            #expect(try await api.ask(.POST, "/v1/tokens/zz/revoke").status == 404)
            let none = try await api.ask(
                .POST, "/v1/tokens", #"{"lifetime_seconds":60,"uses":0}"#)
            #expect(none.status == 400)
        }
    }

    @Test(arguments: [
        ("127.0.0.1:8080", true), ("localhost", true), ("[::1]:80", true), ("127.9.9.9", true),
        ("evil.example:80", false), ("", false), ("10.0.0.1:80", false), ("localhost.x:1", false),
    ])
    func `only loopback host names are accepted`(host: String, isOurs: Bool) {
        #expect(BrowserGuard.isLoopback(host) == isOurs)
    }
}

@Suite(.sharesCore, .timeLimit(.minutes(30))) struct PrometheusTextTests {
    @Test func `samples of a family stand together, and labels are escaped`() {
        var text = PrometheusText()
        text.counter("a", "A.", [("x", "1\"\\\n")], 1)
        text.gauge("b", "B.", [], 0.5)
        text.counter("a", "A.", [], 2)
        #expect(
            text.text == """
                # HELP a A.
                # TYPE a counter
                a{x="1\\"\\\\\\n"} 1
                a 2
                # HELP b B.
                # TYPE b gauge
                b 0.5

                """)
    }
}
