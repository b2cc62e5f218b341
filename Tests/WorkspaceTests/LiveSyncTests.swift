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
@testable import Workspace

/// What live sync brings home, and the fallback on older clusters.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct LiveSyncTests {
    private static let id = "019b0000-0000-7000-8000-000000000001"
    private static let task = TaskView(id: id, state: "running", command: ["sh"], submitted: "t")

    /// Runs `body` with a `LiveSync` and one checkpoint for each of `texts`, whose file `nb`
    /// contains that text.
    private func withLiveSync(
        saving texts: [String],
        _ body: (LiveSync, ScratchFolder, [CheckpointView]) async throws -> Void
    ) async throws {
        let home = try ScratchFolder()
        let trees = try texts.map { text in
            let work = try ScratchFolder()
            try work.write(text, to: "nb")
            return try work.packed()
        }
        let views = trees.enumerated().map { index, packed in
            CheckpointView(
                folder: ".", files: TreeView(packed.0), time: "2027-01-01T10:00:0\(index).000Z",
                final: false)
        }
        try await FakeNode.run { request, _ in
            try FakeNode.read(request) { digest in trees.compactMap { $0.1[digest] }.first }
        } _: { _, connection in
            let ending = FileReturn(
                api: BlobAPI(connection), isWanted: true, plan: .init(path: home.path),
                catchesSignals: false)
            let liveSync = LocalUser.$current.withValue(LocalUser(variables: [:])) {
                LiveSync(of: Self.task, ending: ending)
            }
            try await body(liveSync, home, views)
        }
    }

    @Test(arguments: [false, true])
    func `an attempt from an older checkpoint does not replace newer synced files`(isBehind: Bool)
        async throws
    {
        try await withLiveSync(saving: ["old", "new", "next"]) { liveSync, home, saves in
            var task = Self.task
            task.checkpoint = saves[1]
            #expect(await liveSync.update(to: task) == nil)
            task = Self.task.synced(
                resumingFrom: saves[isBehind ? 0 : 1].time, caveat: "unconfirmed")
            task.checkpoint = saves[2]
            #expect(await liveSync.update(to: task) == nil)
            #expect(home.files == (isBehind ? ["nb": "new", "nb.task": "next"] : ["nb": "next"]))
        }
    }

    @Test(arguments: ["edit", "removal"])
    func `the last download keeps an edit at home, and brings what is missing`(change: String)
        async throws
    {
        try await withLiveSync(saving: ["saved", "saved"]) { liveSync, home, saves in
            var task = Self.task
            task.checkpoint = saves[0]
            #expect(await liveSync.update(to: task) == nil)
            try FileManager.default.removeItem(atPath: "\(home.path)/nb")
            if change == "edit" { try home.write("mine", to: "nb") }
            (task.state, task.outputs) = ("complete", OutputsView(files: saves[1].files))
            #expect(await liveSync.ending.run(for: task) == nil)
            #expect(home.files == ["nb": change == "edit" ? "mine" : "saved"])
        }
    }
}
