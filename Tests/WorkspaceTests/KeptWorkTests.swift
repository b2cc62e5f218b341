import StateLiterals
import ControlAPI
import FileTrees
import Model
import TestSupport
import Testing
import TreeFixtures

@testable import APIClient
@testable import ClientFixtures
@testable import Console
@testable import Workspace

/// Which stored tree (outputs or checkpoint) a downloaded file comes from, and the hints about
/// other trees.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct KeptWorkTests: SavedWork {
    private typealias Files = [String: String]

    let blobs = MemoryBlobs()

    private func ranks(_ files: [Files]) throws -> [RankView] {
        try files.enumerated().map { number, files in
            var rank = RankView(rank: number, state: "complete")
            rank.outputs = OutputsView(files: try tree(files))
            return rank
        }
    }

    private func serve(_ body: (BlobAPI) async throws -> Void) async throws {
        try await FakeNode.run { [blobs] request, _ in
            try FakeNode.read(request) { blobs[$0] }
        } _: { _, connection in
            try await body(BlobAPI(connection))
        }
    }

    /// The files that an attached run downloads.
    private func returned(_ task: TaskView) async throws -> Files {
        let folder = try ScratchFolder()
        try await serve { api in
            let files = FileReturn(
                api: api, isWanted: true,
                plan: .init(path: folder.path), catchesSignals: false)
            let code = await LocalUser.$current.withValue(LocalUser(variables: [:])) {
                await files.run(for: task)
            }
            // Two ranks' versions of one file fail the run.
            #expect(code == (folder.files.keys.contains { $0.contains(".task-") } ? 125 : nil))
        }
        return folder.files
    }

    private func findings(_ task: TaskView) async throws -> [StoppedAttempts.Finding] {
        var found: [StoppedAttempts.Finding] = []
        try await serve {
            found = await StoppedAttempts(api: $0, task: task, waitMax: .seconds(100)).findings()
        }
        return found
    }

    // MARK: Ranks

    @Test func `the checkpoint folders of several ranks come from rank 0's merged ones`()
        async throws
    {
        let merged = ["ckpt/0": "new", "out/1": "new"]
        var task = task("complete", try checkpoint(merged, of: ["ckpt", "out"]))
        task.ranks = try ranks([merged, ["ckpt/0": "stale", "out/half": "", "own": "1"]])
        #expect(try await returned(task) == ["ckpt/0": "new", "out/1": "new", "own": "1"])

        var (partial, unstored, old) = (task, task, task)
        partial.checkpointRemark = CheckpointWarningView(cause: "rank_zero_only", message: "")
        unstored.checkpointWarning = CheckpointWarningView(cause: "no_space", message: "")
        old.setAside = nil
        for task in [partial, unstored, old] {
            #expect(try await returned(task)["out/half"] == "")
        }
    }

    @Test func `for the whole work folder, only the last attempt's final checkpoint counts`()
        async throws
    {
        var task = task("complete", try checkpoint(["state": "new"], of: ["."]))
        task.ranks = try ranks([["state": "new"], ["state": "stale", "own": "1"]])
        #expect(try await returned(task) == ["state": "new", "own": "1"])
        var (periodic, earlier) = (task, task)
        periodic.checkpoint?.final = false
        earlier.checkpoint?.token = "1.1"
        for task in [periodic, earlier] {
            #expect(try await returned(task)["state.task-1"] == "stale")
        }
    }

    @Test func `markers of deleted inputs are not downloaded`() async throws {
        let changes = try checkpoint(["state": "1", ".magpie/deleted/input": ""], of: ["."])
        #expect(try await returned(task("lost", changes)) == ["state": "1"])
    }

    // MARK: Stopped attempts

    @Test func `a stopped attempt is reported only for files that the outputs lack`()
        async throws
    {
        var task = task("complete", try checkpoint(["ckpt/2": "2"]))
        let outputs = ["ckpt/2": "2", "frames/2": "2", "same": "s", "grown": "ab", "rows": "2"]
        task.outputs = OutputsView(files: try tree(outputs))
        var first = ["ckpt/1": "1", "same": "s", "grown": "a"]
        task.attempts[0].outputs = [OutputsView(files: try tree(first))]
        task.attempts[1].outputs = task.allOutputs
        #expect(try await findings(task).isEmpty)

        first.merge(["frames/0": "0", "frames/1": "1", "rows": "1"]) { $1 }
        task.attempts[0].outputs = [OutputsView(), OutputsView(files: try tree(first))]
        let text =
            "the outputs lack what attempt 1 wrote outside the checkpoint: 'frames/0' and 1 more, "
            + "and its version of 'rows'"
        #expect(try await findings(task) == [.init(text: text, attempt: 1)])
    }

    @Test func `a file too large to compare counts as different`() throws {
        let limit = Int(TreeManifest.comparedSizeBytesMax)
        let earlier = try tree(["log": "a"]).tree().digest
        for size in [limit, limit + 1] {
            let later = try tree(["log": String(repeating: "a", count: size)]).tree().digest
            let found = try TreeManifest(root: earlier, from: blobs)
                .files(missingFrom: [later], where: { _ in true }, sourceOf: { _ in blobs })
            #expect(found.absent.isEmpty && found.different.count == size - limit)
        }
    }

    @Test
    func `beside a checkpoint of all files, ignored ones are missing and deleted ones are not`()
        async throws
    {
        var task = task("complete", try checkpoint(["saves/2": "2", "state": "2"], of: ["."]))
        task.outputs = OutputsView(
            files: try tree(["saves/2": "2", "state": "2", "frames/2": "2"]))
        let first = ["saves/1": "1", "state": "1", "scratch": "1", "frames/1": "1"]
        task.attempts[0].outputs = [OutputsView(files: try tree(first))]
        #expect(try await findings(task).map { $0.text.hasSuffix(": 'frames/1'") } == [true])
    }

    @Test func `files that are gone are named if their attempt's progress was kept`() async throws {
        var task = task("complete", try checkpoint(["ckpt/2": "2"]))
        task.attempts[0].outputs = [OutputsView(lost: true)]
        #expect(try await findings(task).map(\.attempt) == [nil])
        task.attempts[1].began = AttemptStartView(checkpoint: nil)
        #expect(try await findings(task).isEmpty)
        let digest = "sha256:" + String(repeating: "0", count: 64)
        task.attempts[0].outputs = [
            .init(files: TreeView(digest: digest, sizeBytes: 1, entries: 1))
        ]
        #expect(try await findings(task).map { $0.text.contains("was not compared") } == [true])
    }
}
