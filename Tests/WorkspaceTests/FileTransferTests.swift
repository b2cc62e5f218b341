import StateLiterals
import ControlAPI
import FileTrees
import Foundation
import Model
import TestSupport
import Testing
import TreeFixtures

@testable import APIClient
@testable import ClientFixtures
@testable import Console
@testable import Workspace

/// Uploads and downloads against a fake node with scripted replies.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct FileTransferTests {
    /// A task ID from the year 2100, so the task is newer than any local file; `earlyID` is from
    /// 2025.
    private static let lateID = "03bb2cc3-d800-7000-8000-000000000001"
    private static let earlyID = "01942000-0000-7000-8000-000000000001"

    private static func task(_ id: String = lateID, _ state: String = "complete") -> TaskView {
        TaskView(id: id, state: RunState(state), command: ["./job.sh"], submitted: "t")
    }

    struct Upload: CustomTestStringConvertible, Sendable {
        var isExplicit = false
        /// The route whose first request the fake node refuses, with `status` and `code`.
        let route: String
        let status: Int
        var code = "conflict"
        /// Whether the last submission has files; `nil` if there is none.
        let hasFiles: Bool?
        var testDescription: String { "\(status) at \(route), explicit: \(isExplicit)" }
    }

    private static let uploads: [Upload] = [
        Upload(route: "/v1/blobs/missing", status: 409, hasFiles: false),
        Upload(route: "/v1/blobs", status: 507, hasFiles: false),
        Upload(route: "/v1/tasks", status: 409, hasFiles: false),
        Upload(route: "/v1/trees", status: 409, hasFiles: true),
        Upload(route: "/v1/blobs", status: 503, code: "unavailable", hasFiles: true),
        Upload(route: "/v1/blobs", status: 429, code: "overloaded", hasFiles: true),
        Upload(isExplicit: true, route: "/v1/blobs/missing", status: 409, hasFiles: nil),
        Upload(isExplicit: true, route: "/v1/blobs", status: 507, hasFiles: nil),
    ]

    private static func accept(_ request: FakeNode.Request) throws -> FakeNode.Answer {
        if request.path.hasSuffix("/copies") { return .whole(200, "{\"bytes\":0,\"copies\":2}\n") }
        if request.path == APIPaths.missingBlobs { return .whole(200, request.body) }
        return .whole(201, try FakeNode.text(SubmitReply(task: task(), copies: 2)))
    }

    @Test(arguments: uploads)
    func `a failed upload stops only a run that asked for it`(row: Upload) async throws {
        let folder = try ScratchFolder(["job.sh"])
        var (spec, files) = (SpecView(command: ["./job.sh"]), FileOptions())
        files.here = row.isExplicit
        spec.files = try files.view(for: spec, importsFiles: false)
        let plan = try UploadPlan(files, for: spec, in: folder.path)
        let refusals = DispatchSemaphore(value: 0)
        refusals.signal()
        try await FakeNode.run { request, _ in
            let isRefused =
                request.path == row.route && refusals.wait(timeout: .now()) == .success
            return isRefused ? try FakeNode.refusal(row.status, row.code) : try Self.accept(request)
        } _: { node, connection in
            var submission = FileSubmission(
                SubmitRequest(id: Self.lateID, spec: spec), plan, files, to: BlobAPI(connection))
            do {
                try await submission.upload(caches: nil)
                _ = try await submission.submit()
            } catch let failure as ClientFailure {
                #expect(failure.code == 125)
                #expect(failure.message.contains("this node says"))
            }
            let last = node.requests.last { $0.path == APIPaths.tasks }
            #expect(last?.body.contains(#""program":"job.sh""#) == row.hasFiles)
            var ended = Self.task()
            #expect(submission.explanation(for: ended) == nil)
            (ended.exitCode, ended.causes) = (127, [.programMissing])
            #expect((submission.explanation(for: ended) != nil) == (row.hasFiles == false))
        }
    }

    /// Downloads a task's files `a` and `.git/config` into a folder that has its own `a`.
    private func returned(
        id: String = lateID, patterns: [String] = [], isWanted: Bool = true, isLost: Bool = false
    ) async throws -> (code: Int32?, files: [String: String]) {
        let (tree, blobs) = try ScratchFolder(["a", ".git/config"]).packed()
        let folder = try ScratchFolder()
        try folder.write("mine", to: "a")
        var task = Self.task(id)
        task.outputs = OutputsView(files: TreeView(tree))
        var code: Int32?
        try await FakeNode.run { request, number in
            number == 1 ? .end : try FakeNode.read(request) { isLost ? nil : blobs[$0] }
        } _: { _, connection in
            code = await LocalUser.$current.withValue(LocalUser(variables: [:])) {
                await FileReturn(
                    api: BlobAPI(connection), isWanted: isWanted,
                    plan: .init(path: folder.path, request: .all(patterns: patterns)),
                    catchesSignals: false
                ).run(for: task)
            }
        }
        let (kept, files) = (
            folder.files.filter(Self.isKept), folder.files.filter { !Self.isKept($0) }
        )
        #expect(kept.values.contains("mine") == (files["a"] != "mine"))
        return (code, files)
    }

    private static func isKept(_ file: (key: String, value: String)) -> Bool {
        file.key.hasPrefix(".magpie/replaced/")
    }

    @Test func `files come back without replacing edits or the repository`() async throws {
        #expect(try await returned() == (nil, ["a": "a"]))
        #expect(try await returned(id: Self.earlyID) == (nil, ["a": "mine", "a.task": "a"]))
        #expect(try await returned(patterns: ["*"]) == (nil, ["a": "a"]))
        #expect(try await returned(patterns: [".git"]).files[".git/config"] == ".git/config")
        #expect(try await returned(isWanted: false) == (nil, ["a": "mine"]))
        #expect(try await returned(isLost: true) == (125, ["a": "mine"]))
    }

    @Test(arguments: [
        ("out", "out/a.csv out/b.txt out/sub/c.csv"), ("out/.", "a.csv b.txt sub/c.csv"),
        ("/work/out/a.csv", "a.csv"), ("out/*.csv", "a.csv"), ("out/**/*.csv", "a.csv sub/c.csv"),
        ("x[1]", "x[1]"), ("x[0-9]", "x1"), ("o*/s*", "out/sub/c.csv"), (".git/HEAD", "HEAD"),
        (".*", ""), ("absent", ""),
    ])
    func `cp selects a file, a folder or a glob`(path: String, expected: String) throws {
        let (tree, blobs) = try ScratchFolder([
            "out/a.csv", "out/b.txt", "out/sub/c.csv", "x[1]", "x1", ".git/HEAD",
        ]).packed()
        let manifest = try TreeManifest(root: tree.digest, from: blobs)
        let selection = try FileSelection(.path(path), in: manifest, from: blobs)
        let folder = try ScratchFolder()
        if selection.entryCount > 0 {
            var options = MergeOptions()
            options.scope = selection.scope
            try TreeUnpacker.merge(tree.digest, from: blobs, into: folder.path, options: options)
        }
        #expect(folder.files.keys.sorted().joined(separator: " ") == expected)
        #expect(selection.fileCount == folder.files.count)
    }

    @Test func `cp rescues files that could not be stored`() async throws {
        let tree = try ScratchFolder(["a"]).packed().tree
        var task = Self.task()
        task.spec = SpecView(command: ["sh"])
        task.spec?.files = FilesView()
        task.outputs = OutputsView(error: "disk full")
        try await FakeNode.run { _, number in
            number == 0
                ? .whole(200, try FakeNode.text(TreeView(tree)))
                : try FakeNode.refusal(404, "not_found")
        } _: { _, connection in
            let found = try await TaskResults(of: task, .init(path: "a"), BlobAPI(connection))
            #expect(found.parts.map(\.files) == [TreeView(tree)])
            let failure = await #expect(throws: ClientFailure.self) {
                try await TaskResults(of: task, .init(path: "b"), BlobAPI(connection))
            }
            #expect(failure?.message.contains("disk full") == true)
        }
    }

    @Test func `cp reads the outputs of a task that ends during the snapshot`() async throws {
        let tree = try ScratchFolder(["a"]).packed().tree
        var running = Self.task(Self.lateID, "running")
        running.spec = SpecView(command: ["sh"])
        running.spec?.files = FilesView()
        var ended = running
        (ended.state, ended.outputs) = ("failed", OutputsView(files: TreeView(tree)))
        try await FakeNode.run { [running, ended] request, number in
            request.path.hasSuffix("/snapshot")
                ? try FakeNode.refusal(409, "conflict")
                : .whole(200, try FakeNode.text(number < 2 ? running : ended))
        } _: { _, connection in
            let api = BlobAPI(connection)
            let found = try await TaskResults(of: running, .init(path: "a"), api)
            #expect(found.parts.map(\.files) == [TreeView(tree)] && found.task.isTerminal)
            ended.outputs?.lost = true
            running.state = "queued"
            for (task, problem) in [(ended, "lost its files"), (running, "has not started")] {
                let failure = await #expect(throws: ClientFailure.self) {
                    try await TaskResults(of: task, .init(), api)
                }
                #expect(failure?.message.contains(problem) == true)
            }
        }
    }
}
