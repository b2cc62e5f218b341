import StateLiterals
import ArgumentParser
import ControlAPI
import FileTrees
import Foundation
import Model
import Synchronization
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import ClientFixtures
@testable import Console
@testable import Submission
@testable import Workspace

/// Tests uploading installed folders to a fake node, and how the client displays them.
@Suite(
    .sharesCore, .enabled(if: !FakeHome.python.isEmpty, "needs /usr/bin/python3"),
    .timeLimit(.minutes(30)))
struct SoftwareUploadTests {
    @Test
    func `an unchanged folder costs two requests, and is sent again when the node has lost it`()
        async throws
    {
        let home = try FakeHome()
        // A fake Python that logs each bytecode compilation, and creates the bytecode folder.
        try home.write(
            "base/bin/python3",
            "#!/bin/sh\n[ $1 = -I ] || exit; echo >>~/starts; /bin/mkdir -p \"$7\"")
        try home.write("base/conda-meta/history")
        let plan = try await home.software("--with ~/base true")
        let caches = UploadCacheFolder(["HOME": home.path])
        try await eventually("the files have settled") {
            try SourceSurvey(plan.folders[0].sources).fingerprint != nil
        }
        let isLost = Mutex(false)
        try await FakeNode.run { request, _ in
            if request.path.hasSuffix("/copies") {
                return .whole(200, "{\"bytes\":0,\"copies\":1}\n")
            }
            let isRefused = isLost.withLock { isLost in
                defer { isLost = false }
                return isLost
            }
            if isRefused { return try FakeNode.refusal(409, "conflict") }
            return .whole(200, request.path == APIPaths.missingBlobs ? request.body : "{}")
        } _: { node, connection in
            let upload = SoftwareUpload(
                api: BlobAPI(connection), plan: plan, caches: caches, ack: nil,
                notices: UploadNotices(for: SpecView(command: [])))
            func starts() -> Int? { LocalPath("\(home.path)/starts").content()?.count }
            let first = try await upload.run()
            let count = node.requests.count
            try home.write("base/bin/__pycache__/a.pyc")
            #expect(try await upload.run() == first)
            #expect(node.requests.count == count + 2 && starts() == 1)
            isLost.withLock { $0 = true }
            #expect(try await upload.run() == first)
            #expect(node.requests[count...].contains { $0.path == APIPaths.blobs })
            try home.write("base/conda-meta/history", "y")
            #expect(try await upload.run() != first)
        }
    }

    @Test(arguments: [SoftwareCache.countMax, SoftwareCache.countMax + 1])
    func `the number of caches is bounded`(count: Int) throws {
        let folder = try ScratchFolder((0..<count).map { "\($0)/tree" })
        SoftwareCache.prune(in: folder.path)
        #expect(folder.files.count == SoftwareCache.countMax)
    }

    @Test func `status shows the folders without their digests, and the options that send them`()
        async throws
    {
        let home = try FakeHome()
        try home.python(in: "base")
        try home.write("tool/run")
        try home.venv("project/.venv", on: "~/base/bin/python3")
        let plan = try await home.software("--here --with-env --with ~/tool true")
        let tree = FileTree(digest: BlobDigest(hashing: []), sizeBytes: 2_048, entryCount: 3)
        var request = SpecView(command: ["true"])
        request.software = plan.view(with: [tree, tree, tree])
        let spec = try request.spec()
        #expect(spec.files != nil)
        #expect(try TaskSpec(decoding: spec.encoded) == spec)
        var task = TaskView(id: "t", state: "queued", command: ["true"], submitted: "t")
        task.spec = SpecView(spec)
        #expect(try !FakeNode.text(task).contains("sha256"))
        let lines = home.shown(StatusPage(task: task, now: .now).linesForPipe)
        #expect(lines.contains("client run --with ~/project/.venv --with ~/tool true"))
        let sent = lines.filter { $0.hasPrefix("Also sent:") && $0.hasSuffix("in 3 entries") }
        #expect(sent.map { $0.split(separator: " ")[2] } == ["/work/.venv,", "~/tool,", "~/base,"])
    }

    @Test(arguments: [("/a", "/a"), ("/a", "/a/b"), ("/a/b", "/a"), ("/a", "/ab")])
    func `no folder or link lies in another`(folder: String, link: String) {
        var software = TaskSoftware()
        let tree = FileTree(digest: BlobDigest(hashing: []), sizeBytes: 0, entryCount: 1)
        software.folders = [.init(path: folder, tree: tree)]
        software.links = [.init(path: link, target: "/work")]
        #expect(((try? SoftwareView(software).software()) == software) == (link == "/ab"))
    }
}
