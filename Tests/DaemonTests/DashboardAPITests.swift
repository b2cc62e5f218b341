import AsyncHTTPClient
import Cluster
import ControlAPI
import FileTrees
import Foundation
import HTTPTypes
import Model
import NIOCore
import NIOHTTP1
import Runner
import Synchronization
import TestSupport
import Testing
import TreeFixtures

@testable import Daemon

/// The dashboard's page, its API routes, and its protection against cross-site requests.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct DashboardAPITests {
    /// Checks that the API's schema has all of a reply's keys, and returns the reply.
    @discardableResult
    private func described(_ object: Any?, as name: String) throws -> [String: Any] {
        let fields = try #require(object as? [String: Any])
        expectEqual(try Set(fields.keys).subtracting(APIDescriptionTests().schema(name)), [])
        return fields
    }

    private func object(_ path: String, _ api: TestAPI) async throws -> Any {
        try JSONSerialization.jsonObject(with: Data(try await api.ask(.GET, path).text.utf8))
    }

    @Test func `the page needs no token, and nothing else may run in a browser`() async throws {
        try await TestAPI.run(isSecure: true) { api in
            for path in ["/"] + DashboardFile.routes.map(\.path) {
                let page = try await api.ask(.GET, path)
                let tag = page.headers.first(name: "etag") ?? ""
                let policy = page.headers["content-security-policy"].joined()
                expectEqual(page.status, 200)
                #expect(policy.contains("script-src 'self';") && !policy.contains("unsafe"))
                #expect(page.headers["content-type"] != ["application/octet-stream"], "\(path)")
                let again = try await api.ask(.GET, path, headers: [("if-none-match", tag)])
                expectEqual(again.status, 304)
            }
            for path in ["/", "/v1/overview", "/openapi.json", "/no/such/path"] {
                let answer = try await api.ask(
                    .GET, path, headers: [("origin", "http://a.example")])
                let policy = answer.headers["content-security-policy"].joined()
                expectEqual(policy.contains("sandbox"), path != "/")
                expectEqual(answer.headers["x-content-type-options"], ["nosniff"])
                expectEqual(answer.headers["access-control-allow-origin"], [])
            }
        }
    }

    @Test func `a listener without tokens admits programs and its own page only`() throws {
        let own = "localhost:81"
        let rows: [(path: String, host: String, origin: String?, site: String?, admitted: Bool)] = [
            ("/v1/x", own, nil, nil, true), ("/v1/x", own, "http://\(own)", "same-origin", true),
            ("/v1/x", own, "http://localhost:82", nil, false), ("/v1/x", own, "null", nil, false),
            ("/v1/x", own, nil, "same-site", false), ("/v1/x", own, nil, "cross-site", false),
            ("/", own, nil, "cross-site", true), ("/v1/x", own, nil, "none", true),
            ("/v1/x", "a.example:81", "http://a.example:81", nil, false),
        ]
        for row in rows {
            var head = HTTPRequest(
                method: .get, scheme: "http", authority: row.host, path: row.path)
            head.headerFields[.origin] = row.origin
            head.headerFields[try #require(HTTPField.Name("sec-fetch-site"))] = row.site
            for listener in [APIListener.socket, .openLoopback] {
                #expect(BrowserGuard.admits(head, on: listener) == row.admitted, "\(row)")
            }
        }
    }

    @Test func `tasks are searched, paged and counted, and bad input is named`() async throws {
        try await TestAPI.run { api in
            var ids: [String] = []
            for number in 0..<5 {
                ids.append(try await api.submit(script: "a+b \(number)") { $0.name = "job" })
            }
            let array = try await api.submit(script: "x") {
                $0.array = ArrayView(indices: "10-100:10")
            }
            var (listed, cursor) = ([String](), Optional(""))
            while let before = cursor, listed.count < 9 {
                let page = try await api.ask(
                    .GET, "/v1/tasks?limit=2&order=newest&stale=true&search=JOB+a%2Bb\(before)")
                let tasks = try page.value([TaskView].self)
                expectEqual(page.headers[TaskWindow.omittedHeader], ["\(5 - tasks.count)"])
                listed += tasks.map(\.id)
                cursor = page.headers.first(name: TaskWindow.nextHeader).map { "&before=\($0)" }
            }
            expectEqual(listed, ids.sorted(by: >))
            let overview = try await api.ask(.GET, APIPaths.overview).value(OverviewView.self)
            expectEqual([overview.queued, overview.tasks["queued"]], [15, 6])
            expectEqual(overview.nodes.map(\.used), [AmountView(.zero)])
            let shares = try await api.ask(.GET, APIPaths.shares).value([ShareView].self)
            expectEqual(shares.map(\.queued), [15])
            let map = try described(
                await object("\(APIPaths.members(array))?cells=2&from=1&to=8", api), as: "MemberMap"
            )
            expectEqual([map["first"], map["last"]] as? [[Int]], [[20, 60], [50, 80]])
            expectEqual(map["counts"] as? [String: [Int]], ["queued": [4, 3]])
            try described(await object(APIPaths.overview, api), as: "Overview")
            try described(await object(APIPaths.timeline, api), as: "Timeline")
            let history = try described(await object(APIPaths.history, api), as: "QueueHistory")
            try described((history["samples"] as? [Any])?.first, as: "QueueSample")
            let why = try await api.ask(.GET, APIPaths.task(listed[0]) + "/why?stale=true")
            // IDs created in the same millisecond have no fixed order, so the array may count as
            // older than this task.
            let ahead = array < listed[0] ? "14 older" : "4 older"
            expectEqual(try why.value([WhyView].self).first?.ahead?.hasPrefix(ahead), true)
            let refused = [
                ("/v1/tasks?before=1", "whole task ID"), ("/v1/tasks?kind=x", "array or task"),
                ("/v1/tasks?search=" + String(repeating: "a+", count: 17), "at most 16 words"),
                ("/v1/history?range=25h", "up to 24h"), ("/v1/timeline?limit=10001", "1 to 10000"),
                ("/v1/timeline?since=1m&until=2m", "period is empty"),
                ("\(APIPaths.members(array))?from=10", "0 to 9"),
                ("\(APIPaths.members(array))?from=3&to=3", "4 to 10"),
            ]
            for (path, words) in refused {
                try await api.expectRefusal(.GET, path, nil, 400, words)
            }
            try await api.expectRefusal(.GET, APIPaths.members(ids[0]), nil, 409, "not an array")
        }
    }

    @Test func `use over time is described, and a parent is named`() async throws {
        try await TestAPI.run { api in
            let name = try await api.ask(.GET, APIPaths.overview).value(OverviewView.self).node
            let reply = try described(
                await object("/v1/nodes/\(name)/history?range=6h", api), as: "UseHistory")
            let series = try described((reply["series"] as? [Any])?.first, as: "UseSeries")
            let sample = try described((series["samples"] as? [Any])?.first, as: "UseSample")
            expectEqual(sample["memory"] as? Int, 0)

            let parent = try await api.submit(script: "x") {
                ($0.name, $0.array) = ("prepare", ArrayView(indices: "1-2"))
            }
            let id = try await api.submit(script: "y") {
                $0.dependencies = [DependencyView(task: parent)]
            }
            let child = try await api.task(id)
            expectEqual(child.dependencies?.map { [$0.name, $0.command] }, [["prepare", nil]])
            expectEqual(child.waitsFor, "the task waits for task \(parent) (prepare) to succeed")
            for waiting in [id, "\(parent)_1"] {
                let none = try described(
                    await object(APIPaths.task(waiting) + "/history", api), as: "UseHistory")
                expectEqual((none["series"] as? [Any])?.count, 0)
            }
            let refused = [
                (APIPaths.task(parent) + "/history", 409, "name a member"),
                (APIPaths.task(id) + "/history?range=61d", 400, "up to 60d"),
                ("/v1/nodes/nobody/history", 404, "no node nobody"),
            ]
            for (path, status, words) in refused {
                try await api.expectRefusal(.GET, path, nil, status, words)
            }
        }
    }

    @Test func `a tree is listed by folder, and its HTML is only ever a download`() async throws {
        let folder = FileManager.default.temporaryDirectory.path + "/magpie-tree-\(UUID())"
        try FileManager.default.createDirectory(
            atPath: folder + "/sub", withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try Data("<script>".utf8).write(to: URL(fileURLWithPath: folder + "/a \"b.html"))
        let blobs = MemoryBlobs()
        let source = PackSource(path: folder, destination: try TreePath("out"))
        let tree = try TreePacker.pack([source], into: blobs).tree
        try await TestAPI.run { api in
            let (store, base) = (api.driver.blobs.store, "/v1/trees/\(tree.digest)")
            for digest in blobs.digests { try await store.put(blobs[digest] ?? [], as: digest) }
            try await store.commit(tree) { _ in true }
            var (paths, cursor) = ([String?](), Optional(""))
            while let after = cursor, paths.count < 9 {
                let page = try described(
                    await object("\(base)/entries?path=out&limit=1\(after)", api), as: "Folder")
                let entry = try described((page["entries"] as? [Any])?.first, as: "FolderEntry")
                paths.append(entry["path"] as? String)
                cursor = (page["next"] as? String).map { "&after=\($0)" }
            }
            expectEqual(paths, ["out/a \"b.html", "out/sub"])
            let file = try await api.ask(.GET, "\(base)/file?path=out/a+%22b.html")
            expectEqual(file.text, "<script>")
            expectEqual(file.headers["content-type"], ["application/octet-stream"])
            #expect(file.headers["content-disposition"].joined().hasPrefix("attachment; "))
            try await api.expectRefusal(.GET, "\(base)/file?path=out", nil, 409, "is a folder")
            try await api.expectRefusal(.GET, "\(base)/file?path=x", nil, 404, "no file x")
            try await api.expectRefusal(.GET, "\(base)/entries?path=../x", nil, 400, "'..'")
        }
    }

    @Test func `the history is bounded, keeps peaks, and follows a clock that is set back`() {
        let history = QueueHistory()
        func time(_ seconds: Int) -> WallTime { WallTime(milliseconds: Int64(seconds) * 1_000) }
        for second in stride(from: 0, through: 3_600, by: 2) {
            history.record(QueueLength(queued: second == 62 ? 9 : 1, running: 0), at: time(second))
        }
        let fine = history.view(ofLast: 960, at: time(3_600))
        expectEqual(
            [fine.intervalSeconds, fine.samples.count], [2, TimeSeries<QueueLength>.samplesMax])
        let coarse = history.view(ofLast: 3_600, at: time(3_600))
        expectEqual(coarse.samples.prefix(4).map(\.queued), [1, 1, 9, 1])
        history.record(QueueLength(queued: 5, running: 0), at: time(200))
        expectEqual(history.view(ofLast: 86_400, at: time(200)).samples.map(\.queued), [9, 5])
    }

    @Test func `equal queries share one computation, up to a number of queries`() async throws {
        let results = SharedResults<Int, Int>(lifetimeMin: .seconds(120))
        let count = Atomic(0)
        let keys = 0...SharedResults<Int, Int>.countMax
        for key in Array(keys) + keys {
            _ = try await results.value(for: key) { count.add(1, ordering: .relaxed).newValue }
        }
        expectEqual(count.load(ordering: .relaxed), keys.count + 1)
    }
}
