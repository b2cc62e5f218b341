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
import TestSupport
import Testing
import TreeFixtures

@testable import Daemon

/// What each role may do on every route, and that users can't bypass those rules.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct AccessTableTests {
    /// The callers and their roles; in the routes, `{id}` always refers to something that alice
    /// owns.
    private static let callers: [(name: String, role: APIRole)] = [
        ("reader", .read), ("bob", .user), ("alice", .user), ("ci", .submit), ("boss", .admin),
    ]

    /// The node admin, who comes through the user socket.
    private static let founder = "founder"

    /// Who is admitted to each route; everybody else must get 403.
    private static let table: [(admitted: String, routes: [String])] = [
        (
            "reader bob alice ci boss founder",
            [
                "GET /healthz", "GET /readyz", "GET /openapi.json", "GET /v1/access",
                "GET /v1/nodes", "GET /v1/events", "GET /v1/tasks", "GET /v1/tasks/{id}",
                "GET /v1/tasks/{id}/why", "GET /v1/tasks/{id}/events", "GET /v1/images",
                "GET /v1/images/lookup", "GET /v1/usage", "GET /v1/cron", "GET /v1/schedules",
                "GET /v1/schedules/{id}", "GET /v1/schedules/{id}/runs",
                "GET /v1/tasks/{id}/dependents",
                "GET /v1/health", "GET /v1/nodes/{id}/drain", "GET /v1/limits", "GET /v1/data",
            ]
        ),
        (
            "reader bob alice ci boss founder",
            [
                "GET /", "GET /v1/overview", "GET /v1/history", "GET /v1/timeline",
                "GET /v1/shares", "GET /v1/tasks/{id}/members", "GET /v1/nodes/{id}/history",
            ]
        ),
        ("reader alice ci boss", ["GET /v1/trees/{id}/entries", "GET /v1/trees/{id}/file"]),
        (
            "reader alice ci boss",
            [
                "GET /v1/tasks/{id}/logs", "GET /v1/tasks/{id}/stats", "GET /v1/tasks/{id}/chunks",
                "GET /v1/tasks/{id}/chunks/{numbers}/logs", "GET /v1/blobs/{id}",
                "POST /v1/blobs/read",
                "GET /v1/tasks/{id}/history", "GET /v1/tasks/{id}/rows",
            ]
        ),
        (
            "bob alice ci boss founder",
            [
                "POST /v1/tasks", "POST /v1/tasks/cancel", "POST /v1/tasks/update",
                "POST /v1/blobs/missing",
                "PUT /v1/blobs/{id}", "POST /v1/blobs", "POST /v1/trees", "POST /v1/schedules",
                "GET /v1/notify", "PUT /v1/notify", "DELETE /v1/notify", "POST /v1/notify/test",
            ]
        ),
        (
            "alice ci boss",
            [
                "POST /v1/tasks/{id}/retry",
                "POST /v1/tasks/{id}/exec", "POST /v1/tasks/{id}/attach",
                "POST /v1/tasks/{id}/forward", "POST /v1/tasks/{id}/fetched",
                "POST /v1/tasks/{id}/discard",
                "POST /v1/tasks/{id}/signal", "POST /v1/tasks/{id}/snapshot",
                "POST /v1/calls/{id}/input", "POST /v1/calls/{id}/resize",
                "POST /v1/trees/{id}/copies", "POST /v1/images", "POST /v1/images/pull",
                "POST /v1/schedules/{id}/runs",
            ]
        ),
        (
            "alice ci boss founder",
            [
                "POST /v1/tasks/{id}/cancel", "POST /v1/tasks/{id}/update",
                "POST /v1/schedules/{id}/pause", "POST /v1/schedules/{id}/resume",
                "DELETE /v1/schedules/{id}",
            ]
        ),
        (
            "boss founder",
            [
                "POST /v1/nodes/{id}/forget", "POST /v1/nodes/{id}/evict",
                "POST /v1/nodes/{id}/drain", "POST /v1/nodes/{id}/resume",
                "POST /v1/nodes/{id}/accept", "POST /v1/limits/change",
            ]
        ),
        (
            "alice boss",
            [
                "DELETE /v1/images", "PUT /v1/data/{id}", "POST /v1/data/{id}/check",
                "DELETE /v1/data/{id}",
            ]
        ),
        ("reader ci boss", ["GET /metrics"]),
        (
            "boss",
            [
                "POST /v1/images/prune",
                "GET /v1/tokens", "POST /v1/tokens", "POST /v1/tokens/{id}/revoke",
                "GET /v1/api-tokens", "POST /v1/api-tokens", "POST /v1/api-tokens/{id}/revoke",
                "POST /v1/leave", "POST /v1/lock/recover", "POST /v1/key/rotate",
            ]
        ),
    ]

    /// A node, and a token for each caller.
    private struct Team {
        let api: TestAPI
        var tokens: [String: String] = [:]

        init(_ api: TestAPI) throws {
            self.api = api
            for (name, role) in callers {
                tokens[name] = try api.tokens.make(role, name: name, lifetime: .seconds(7_200)).text
            }
        }

        /// Sends `METHOD PATH`, and returns once the response has begun.
        func send(_ name: String, _ line: String, _ body: [UInt8]) async throws
            -> HTTPClientResponse
        {
            let words = line.split(separator: " ").map(String.init)
            var request = HTTPClientRequest(
                url: (name == founder ? api.adminBase : api.base) + words[1])
            request.method = HTTPMethod(rawValue: words[0])
            request.headers.add(name: "authorization", value: "Bearer \(tokens[name] ?? "")")
            if words[0] != "GET" { request.body = .bytes(body) }
            return try await api.http.execute(request, timeout: .minutes(5))
        }

        func ask(_ name: String, _ line: String, _ body: String = "{}") async throws
            -> TestAPI.Answer
        {
            let response = try await send(name, line, Array(body.utf8))
            return TestAPI.Answer(
                status: Int(response.status.code), headers: response.headers,
                text: String(buffer: try await response.body.collect(upTo: 1 << 20)))
        }

        func submit(_ name: String, _ fields: String = #""name":"job""#, id: String? = nil)
            async throws -> TestAPI.Answer
        {
            let chosen = id.map { #""id":"\#($0)","# } ?? ""
            return try await ask(
                name, "POST /v1/tasks", #"{\#(chosen)"spec":{"command":["true"],\#(fields)}}"#)
        }

        /// Adds the schedule `yearly` as user `name`, unless it exists; returns the HTTP status.
        func schedule(_ name: String, priority: Int = 0) async throws -> Int {
            let spec = #"{"name":"yearly","command":["true"],"priority":\#(priority)}"#
            return try await ask(name, "POST /v1/schedules", #"{"cron":"@yearly","spec":\#(spec)}"#)
                .status
        }

        /// Submits a task and cancels it, so that no request waits for it.
        func ended(_ name: String, _ fields: String) async throws -> String {
            let id = try await submit(name, fields).value(SubmitReply.self).task.id
            #expect(try await ask(name, "POST /v1/tasks/\(id)/cancel").status == 202)
            _ = try await ask(name, "GET /v1/tasks/\(id)?wait=30")
            return id
        }

        /// Uploads a tree of one file as user `name`; returns the tree's digest and JSON, and the
        /// digest of the blob that holds `text`.
        func upload(_ name: String, _ text: String) async throws -> (
            tree: BlobDigest, json: String, data: BlobDigest
        ) {
            let file = FileManager.default.temporaryDirectory.path + "/magpie-file-\(UUID())"
            try Data(text.utf8).write(to: URL(fileURLWithPath: file))
            defer { try? FileManager.default.removeItem(atPath: file) }
            let blobs = MemoryBlobs()
            let tree = try TreePacker.pack(
                [PackSource(path: file, destination: try TreePath("f"))], into: blobs
            ).tree
            for digest in blobs.digests {
                #expect(
                    try await send(name, "PUT /v1/blobs/\(digest)", blobs[digest] ?? []).status
                        == .noContent)
            }
            let json = String(decoding: try JSONEncoder().encode(TreeView(tree)), as: UTF8.self)
            #expect(try await ask(name, "POST /v1/trees", json).status == 201)
            var data = tree.digest
            try TreeManifest(root: tree.digest, from: blobs).forEachDataBlob(from: blobs) {
                data = $0
            }
            return (tree.digest, json, data)
        }
    }

    @Test func `every route admits the callers in its row, and refuses the others`() async throws {
        let listed = Self.table.flatMap(\.routes).sorted()
        #expect(listed == APIRoute.all.map { "\($0.method) \($0.path)" }.sorted())
        try await TestAPI.run(isSecure: true) { api in
            let team = try Team(api)
            let files = try await team.upload("alice", "secret")
            let task = try await team.ended("alice", #""name":"job""#)
            let array = try await team.ended("alice", #""array":{"indices":"0-1"}"#)
            let session =
                "1-\(String(repeating: "0", count: 32))-\(ContainerID(task: try #require(TaskID(task)), token: FencingToken(generation: 1, index: 1)))"
            let ids = [
                "tasks": [task, String(task.suffix(10)), array, "\(array)_1"], "calls": [session],
                // Use a long token ID: a short prefix could match a caller's own token by chance.
                "schedules": ["yearly"], "data": ["pets"], "api-tokens": ["ffffffffffff"],
                "blobs": ["\(files.data)?tree=\(files.tree)"], "trees": ["\(files.tree)"],
            ]
            for (admitted, route) in Self.table.flatMap({ row in
                row.routes.map { (row.admitted, $0) }
            }) {
                let kind = String(route.split(separator: "/").dropFirst(2).first ?? "")
                for name in Self.callers.map(\.name) + [Self.founder] {
                    let isAdmitted = admitted.split(separator: " ").contains(name[...])
                    // Skip `leave` and `recover` for callers who are allowed them: they would stop
                    // the node.
                    if isAdmitted, route.hasSuffix("/leave") || route.hasSuffix("/recover") {
                        continue
                    }
                    if kind == "images" { try await Self.nameImage(api) }
                    if kind == "schedules" { _ = try await team.schedule("alice") }
                    if kind == "data" {
                        let own = try await team.upload("alice", "shared")
                        #expect(
                            try await team.ask("alice", "PUT /v1/data/pets", own.json).status == 200
                        )
                        // A `PUT` reaches the check of the data set's owner only if its body refers
                        // to a stored tree.
                        if route.hasPrefix("PUT") {
                            let status = try await team.ask(name, "PUT /v1/data/pets", own.json)
                                .status
                            #expect(status == (isAdmitted ? 200 : 403), "\(route) as \(name)")
                            continue
                        }
                    }
                    for id in route.contains("{id}") ? ids[kind] ?? ["ff"] : [""] {
                        let line = route.replacing("{id}", with: id).replacing(
                            "{numbers}", with: "0")
                        let body =
                            route.hasSuffix("/pull")
                            ? #"{"reference":"tool","credentials":"bad"}"# : "{}"
                        let status = try await team.send(
                            name, line + (kind == "images" ? "?name=tool" : ""),
                            route == "POST /v1/blobs/read"
                                ? TreeBlob(files.data, of: files.tree).bytes : Array(body.utf8)
                        ).status
                        #expect(
                            (status == .forbidden) != isAdmitted && status != .unauthorized,
                            "\(line) as \(name): \(status)")
                    }
                }
            }
        }
    }

    private static func nameImage(_ api: TestAPI) async throws {
        let alice = CatalogAuthor(name: "alice", isRestricted: false)
        let (name, digest) = (try #require(ImageName("tool")), ImageDigest(of: [1]))
        _ = try await api.driver.request(.nameImage(name, digest, sizeBytes: 1, by: alice))
    }

    @Test func `a digest does not open another user's files`() async throws {
        try await TestAPI.run(isSecure: true) { api in
            let team = try Team(api)
            let (hers, his) = (
                try await team.upload("alice", "secret"), try await team.upload("bob", "own")
            )
            let inputs = #""files":{"inputs":\#(hers.json)}"#
            let task = try await team.submit("alice", inputs).value(SubmitReply.self).task.id
            let imports = #""files":{},"dependencies":[{"task":"\#(task)","upload":""}]"#
            let list = #"{"digests":["\#(hers.data)"]}"#
            #expect(
                try await team.ask("alice", "POST /v1/blobs/missing", list).value(BlobList.self)
                    .digests == [])
            #expect(
                try await team.ask("bob", "POST /v1/blobs/missing", list).value(BlobList.self)
                    .digests.count == 1)
            #expect(
                try await team.ask("bob", "GET /v1/blobs/\(his.data)?tree=\(his.tree)").status
                    == 200)
            #expect(
                try await team.ask("bob", "GET /v1/blobs/\(hers.data)?tree=\(his.tree)").status
                    == 404)
            let both = [hers.data, his.data].flatMap { TreeBlob($0, of: his.tree).bytes }
            let read = String(
                buffer: try await team.send("bob", "POST /v1/blobs/read", both).body.collect(
                    upTo: 1 << 20))
            #expect(read.contains("own") && !read.contains("secret"))
            #expect(try await team.ask("bob", "POST /v1/trees", hers.json).status == 409)
            let entries = #""array":{"indices":"1","entries":\#(hers.json)}"#
            let software = #""software":{"folders":[{"path":"/a","tree":\#(hers.json)}]}"#
            for fields in [inputs, imports, entries, software] {
                #expect(try await team.submit("bob", fields).status == 403, "\(fields)")
            }
            #expect(try await team.submit("alice", imports).status == 201)
            #expect(
                try await team.submit("bob", #""dependencies":[{"task":"\#(task)"}]"#).status == 201
            )
        }
    }

    @Test func `a user sees another's task only as a line in the queue, and cancels only its own`()
        async throws
    {
        try await TestAPI.run(isSecure: true) { api in
            let team = try Team(api)
            let fields = #""name":"job","environment":["KEY=secret"]"#
            let hers = try await team.submit("alice", fields).value(SubmitReply.self).task
            let his = try await team.submit("bob").value(SubmitReply.self).task
            #expect([hers.submitter, his.submitter] == ["alice", "bob"])
            for (name, role) in Self.callers {
                let view = try await team.ask(name, "GET /v1/tasks/\(hers.id)").value(TaskView.self)
                #expect((view.spec == nil) == (name == "bob"), "\(name)")
                let access = try await team.ask(name, "GET /v1/access").value(AccessView.self)
                #expect(access.name == name && access.role == role)
            }
            // If bob reuses alice's task ID, the reply must not reveal whether he guessed her
            // task's environment variables.
            let guess = try await team.submit("bob", fields, id: hers.id)
            #expect(
                try await guess.text == team.submit("bob", id: hers.id).text && guess.status == 409)
            for name in ["alice", "ci"] {
                let again = try await team.submit(name, fields, id: hers.id).value(SubmitReply.self)
                #expect(again.task.submitter == "alice")
            }
            #expect(
                try await team.submit("bob", id: "01900000-0000-8000-8000-000000000000").status
                    == 400)
            #expect(try await team.submit("bob", #""submitter":"alice""#).status == 400)
            #expect(
                try await team.ask("bob", "POST /v1/tasks/cancel", #"{"submitter":"alice"}"#).status
                    == 403)
            let canceled = try await team.ask("bob", "POST /v1/tasks/cancel", #"{"names":["job"]}"#)
                .text
            #expect(canceled.contains(his.id) && !canceled.contains(hers.id))
        }
    }

    @Test func `another user sees a task's program, and none of its arguments`() async throws {
        try await TestAPI.run(isSecure: true) { api in
            let team = try Team(api)
            try await Self.nameImage(api)
            func submit(_ name: String, _ fields: String) async throws -> String {
                try await team.ask(name, "POST /v1/tasks", #"{"spec":{\#(fields)}}"#)
                    .value(SubmitReply.self).task.id
            }
            let command = #""command":["etl","--db=hunter2"]"#
            let parent = try await submit("alice", command)
            let after = #""dependencies":[{"task":"\#(parent)","condition":"any"}]"#
            let child = try await submit("bob", #""command":["true"],\#(after)"#)
            let array = try await submit("alice", #"\#(command),"array":{"indices":"1"},\#(after)"#)
            for (fields, program) in [
                (#""command":["etl --db hunter2"]"#, "etl"), (#""command":["A=hunter2"]"#, "A"),
                (#""command":["hunter2"],"image":"tool""#, "tool:latest"),
                (#""command":["hunter2"],"image":"tool","entrypoint":["sql","hunter2"]"#, "sql"),
            ] {
                let id = try await submit("alice", fields)
                let view = try await team.ask("bob", "GET /v1/tasks/\(id)").value(TaskView.self)
                #expect(view.command == [program])
            }
            let schedule = #"{"cron":"@yearly","spec":{"name":"load",\#(command)}}"#
            #expect(try await team.ask("alice", "POST /v1/schedules", schedule).status == 201)
            #expect(try await team.ask("alice", "POST /v1/schedules/load/runs").status == 201)
            for id in [parent, array] {
                _ = try await team.ask("alice", "POST /v1/tasks/\(id)/cancel")
                _ = try await team.ask("alice", "GET /v1/tasks/\(id)?wait=30")
            }
            let paths =
                [parent, "\(parent)/events", "\(parent)/dependents", "\(array)_1", array].map {
                    "tasks/\($0)"
                } + ["tasks", "schedules", "schedules/load", "schedules/load/runs"]
            for name in Self.callers.map(\.name) + [Self.founder] {
                let isOther = ["bob", Self.founder].contains(name)
                for path in paths + ["tasks/\(child)"] {
                    let text = try await team.ask(name, "GET /v1/\(path)").text
                    #expect(text.contains("etl"), "\(path) as \(name)")
                    #expect(text.contains("hunter2") != isOther, "\(path) as \(name)")
                }
                // With `stale`, callers could get each other's results.
                let search = "GET /v1/tasks?stale=true&limit=99&search="
                #expect(try await team.ask(name, search + "hunt").text.contains(parent) != isOther)
                #expect(try await team.ask(name, search + "etl").text.contains(parent))
            }
        }
    }

    @Test func `a node admin runs the queue, and sees nobody's variables`() async throws {
        try await TestAPI.run(isSecure: true) { api in
            let team = try Team(api)
            // Only the names of variables are ever shown.
            let fields = #""name":"job","environment":["secret=1"]"#
            let id = try await team.submit("alice", fields).value(SubmitReply.self).task.id
            let schedule = #"{"cron":"@yearly","spec":{"command":["true"],\#(fields)}}"#
            #expect(try await team.ask("alice", "POST /v1/schedules", schedule).status == 201)
            #expect(try await team.ask("alice", "GET /v1/tasks/\(id)").text.contains("secret"))
            for (line, body) in [
                ("GET /v1/tasks/\(id)", ""), ("GET /v1/tasks", ""), ("GET /v1/schedules/job", ""),
                ("POST /v1/tasks/\(id)/update", #"{"priority":5}"#),
                ("POST /v1/tasks/update", #"{"ids":["\#(id)"],"update":{"priority":5}}"#),
                ("POST /v1/schedules/job/pause", "{}"), ("DELETE /v1/schedules/job", "{}"),
                ("POST /v1/tasks/cancel", #"{"submitter":"alice"}"#),
            ] {
                let answer = try await team.ask(Self.founder, line, body)
                #expect(answer.status == 200 && !answer.text.contains("secret"), "\(line)")
            }
            let task = try await team.ask("alice", "GET /v1/tasks/\(id)?wait=30").value(
                TaskView.self)
            #expect(task.state == .canceled && task.spec?.priority == 5)
            // A node admin's own tasks get no more than a user's.
            #expect(try await team.submit(Self.founder, #""cap_add":["SYS_ADMIN"]"#).status == 403)
        }
    }

    @Test func `an admin's retry records whose account the task uses`() async throws {
        try await TestAPI.run(isSecure: true) { api in
            var team = try Team(api)
            team.tokens["daemon"] = try api.tokens.make(
                .user, name: "daemon", lifetime: .seconds(7_200)
            ).text
            let id = try await team.ended("daemon", #""volumes":["/data:/data"]"#)
            let reply = try await team.ask("boss", "POST /v1/tasks/\(id)/retry").value(
                SubmitReply.self)
            let retry = try #require(TaskID(reply.task.id))
            let spec = try await api.driver.read { $0.spec(of: retry) }
            #expect(
                spec?.submitter == "boss" && spec?.namedUser == NamedUser(id: 1, name: "daemon"))
        }
    }

    @Test func `only its owner gives a retry other files, and only their own`() async throws {
        try await TestAPI.run(isSecure: true) { api in
            let team = try Team(api)
            let route = "POST /v1/tasks/\(try await team.ended("alice", #""files":{}"#))/retry"
            let (hers, his) = (
                try await team.upload("alice", "a"), try await team.upload("bob", "b")
            )
            for (name, tree, status) in [
                ("alice", his, 403), ("ci", hers, 403), ("boss", hers, 403), ("alice", hers, 201),
            ] {
                let body = #"{"current":{"files":{"inputs":\#(tree.json)}}}"#
                #expect(try await team.ask(name, route, body).status == status, "\(name)")
            }
            #expect(try await team.ask("ci", route, #"{"parents":{}}"#).status == 403)
        }
    }

    @Test func `only admins go above priority 0, and a user token needs an account for volumes`()
        async throws
    {
        try await TestAPI.run(isSecure: true) { api in
            var team = try Team(api)
            let urgent = try await team.ended("boss", #""priority":1"#)
            for name in ["alice", "ci"] {
                #expect(try await team.submit(name, #""priority":1"#).status == 403)
                #expect(try await team.submit(name, #""priority":-1"#).status == 201)
            }
            #expect(try await team.ask("ci", "POST /v1/tasks/\(urgent)/retry").status == 403)
            #expect(try await team.schedule("ci", priority: 1) == 403)
            #expect(try await team.schedule("boss", priority: 1) == 201)
            #expect(try await team.ask("ci", "POST /v1/schedules/yearly/runs").status == 403)
            #expect(try await team.submit("bob", #""cap_add":["SYS_ADMIN"]"#).status == 403)
            let volume = #""volumes":["/data:/data"]"#
            for (name, status) in [("no-such-account", 403), ("root", 403), ("nobody", 201)] {
                team.tokens[name] = try api.tokens.make(
                    .user, name: name, lifetime: .seconds(7_200)
                )
                .text
                #expect(try await team.submit(name, volume).status == status, "\(name)")
            }
        }
    }

    @Test func `a user's oldest uploads are forgotten, unless they are used`() {
        let files = UserFiles(capacity: 2)
        let digests = (0..<4).map { BlobDigest(hashing: [$0]) }
        for digest in digests {
            files.add(.blob, digest, for: "alice")
            #expect(files.has(.blob, digests[0], for: "alice"))
        }
        #expect(!files.has(.blob, digests[1], for: "alice"))
        #expect(
            !files.has(.tree, digests[0], for: "alice") && !files.has(.blob, digests[0], for: "bob")
        )
    }
}
